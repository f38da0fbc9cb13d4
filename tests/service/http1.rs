//! What is special about HTTP/1.1 connections, byte by byte. `connections` tests what both
//! protocols have in common.

use crate::connections::start_server;
use crate::system::advance_clock;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

async fn send(stream: &mut TcpStream, text: &str) {
    stream.write_all(text.as_bytes()).await.unwrap();
}

/// Reads one response with a content-length.
async fn read_response(stream: &mut TcpStream) -> String {
    let mut bytes = Vec::new();
    loop {
        let text = String::from_utf8_lossy(&bytes).into_owned();
        if let Some((head, body)) = text.split_once("\r\n\r\n") {
            let length = head
                .lines()
                .find_map(|line| line.strip_prefix("content-length: "));
            if body.len() >= length.map_or(0, |length| length.parse().unwrap()) {
                return text;
            }
        }
        let mut part = [0; 4096];
        let read = timeout(Duration::from_secs(20), stream.read(&mut part))
            .await
            .expect("no response within 20 seconds")
            .unwrap();
        assert_ne!(read, 0, "closed after {text:?}");
        bytes.extend_from_slice(&part[..read]);
    }
}

const GET: &str = "GET /applications HTTP/1.1\r\nhost: localhost\r\n\r\n";

fn post(path: &str, length: usize) -> String {
    format!(
        "POST {path} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: {length}\r\n\r\n"
    )
}

#[tokio::test]
async fn after_a_stop_the_next_response_closes_a_keep_alive_connection() {
    let server = start_server(10).await;
    let mut stream = server.connect().await;
    send(&mut stream, GET).await;
    let first = read_response(&mut stream).await;
    assert!(!first.contains("connection: close"), "{first}");
    server.stop.cancel();
    server.wait_until_it_refuses_connections().await;
    send(&mut stream, GET).await;
    let last = read_response(&mut stream).await;
    assert!(last.starts_with("HTTP/1.1 200"), "{last}");
    assert!(last.contains("connection: close"), "{last}");
    server.serving.await.unwrap();
}

async fn expect_closed(stream: &mut TcpStream) {
    let mut rest = Vec::new();
    let closed = timeout(Duration::from_secs(10), stream.read_to_end(&mut rest)).await;
    assert!(closed.is_ok(), "the connection is still open");
}

#[tokio::test]
async fn an_empty_chunked_body_counts_as_no_body() {
    let server = start_server(1).await;
    let application = server.system.create_application().await;
    let mut stream = server.connect().await;
    let head = format!("POST {application}/chats HTTP/1.1\r\nhost: localhost\r\n");
    send(
        &mut stream,
        &format!("{head}transfer-encoding: chunked\r\n\r\n0\r\n\r\n"),
    )
    .await;
    assert!(read_response(&mut stream).await.starts_with("HTTP/1.1 201"));
}

#[tokio::test]
async fn a_body_that_is_too_large_is_refused_while_it_is_being_sent() {
    let server = start_server(10).await;
    let mut stream = server.connect().await;
    let body = "x".repeat(1024 * 1024);
    let beginning = post("/applications", body.len()) + &body[..1_000];
    send(&mut stream, &beginning).await;
    // Connections are served in order, so the server has the beginning when it answers a later one.
    let mut probe = server.connect().await;
    send(&mut probe, GET).await;
    read_response(&mut probe).await;
    advance_clock(Duration::from_secs(2)).await;
    send(&mut stream, &body[1_000..]).await;
    let response = read_response(&mut stream).await;
    assert!(response.starts_with("HTTP/1.1 413"), "{response}");
    assert!(!response.contains("connection: close"), "{response}");
}

/// Panics if the response lets the client send another request, but the server does not answer that
/// one.
async fn expect_usable_or_announced(stream: &mut TcpStream, response: &str) {
    if response.contains("\r\nconnection: close\r\n") {
        return expect_closed(stream).await;
    }
    send(stream, GET).await;
    let next = read_response(stream).await;
    assert!(next.starts_with("HTTP/1.1 200"), "{next} after {response}");
}

#[tokio::test]
async fn a_response_that_is_ready_before_the_body_leaves_the_connection_usable_or_says_that_it_does_not()
 {
    let server = start_server(10).await;
    let chunked = |head: String| head.replace("content-length: 2", "transfer-encoding: chunked");
    let large = "x".repeat(300_000);
    for (status, head, body) in [
        (404, post("/applications/none/chats", 2), "{}"),
        (404, post("/nothing", 2), "{}"),
        (404, chunked(post("/nothing", 2)), "2\r\n{}\r\n0\r\n\r\n"),
        (405, post("/chats", 2), "{}"),
        (
            403,
            post("/applications", 2).replace("localhost", "example.com"),
            "{}",
        ),
        (400, post("/applications?colour=red", 2), "{}"),
        (400, chunked(post("/applications", 2)), "not a chunk\r\n"),
        (413, post("/applications", large.len()), &large),
        (200, post("/applications", 2).replace("POST", "GET"), "{}"),
        // hyper refuses this head by itself.
        (400, post("/applications", 2).replace(": 2", ": two"), ""),
    ] {
        let mut stream = server.connect().await;
        send(&mut stream, &head).await;
        // A client that is slower than the server. The test also passes if the response comes
        // later.
        let _ = timeout(Duration::from_millis(50), stream.peek(&mut [0])).await;
        // This fails if the server has closed the connection.
        let _ = stream.write_all(body.as_bytes()).await;
        let response = read_response(&mut stream).await;
        assert!(
            response.starts_with(&format!("HTTP/1.1 {status}")),
            "{head}{response}"
        );
        expect_usable_or_announced(&mut stream, &response).await;
    }
}

#[tokio::test]
async fn a_refusal_closes_the_connection_if_the_body_does_not_come() {
    let server = start_server(10).await;
    let head = post("/nothing", 2);
    let waits = head.replace("host:", "expect: 100-continue\r\nhost:");
    for head in [waits, head] {
        let mut stream = server.connect().await;
        send(&mut stream, &head).await;
        let response = read_response(&mut stream).await;
        assert!(response.starts_with("HTTP/1.1 404"), "{response}");
        assert!(response.contains("connection: close"), "{response}");
    }
}

#[tokio::test]
async fn a_slow_body_gets_a_timeout_response_and_a_slow_head_a_disconnect() {
    let server = start_server(10).await;
    let started = Instant::now();
    let mut slow_body = server.connect().await;
    send(&mut slow_body, &post("/applications", 100)).await;
    send(&mut slow_body, "{").await;
    let mut slow_head = server.connect().await;
    send(&mut slow_head, "GET /applications HTTP/1.1\r\nhost: local").await;
    let mut one_letter = server.connect().await;
    send(&mut one_letter, "P").await;
    let mut slow_second_head = server.connect().await;
    send(&mut slow_second_head, GET).await;
    read_response(&mut slow_second_head).await;
    send(&mut slow_second_head, &GET[..10]).await;
    let mut silent = server.connect().await;
    let mut idle = server.connect().await;
    send(&mut idle, GET).await;
    read_response(&mut idle).await;

    // The timeout for a body and for a head is ten seconds. A further byte does not extend it.
    advance_clock(Duration::from_secs(5)).await;
    send(&mut slow_body, " ").await;
    let mut probe = server.connect().await;
    send(&mut probe, GET).await;
    read_response(&mut probe).await;
    advance_clock(Duration::from_secs(5)).await;
    let timed_out = read_response(&mut slow_body).await;
    assert!(
        timed_out.starts_with("HTTP/1.1 408")
            && timed_out.contains("connection: close")
            && timed_out.contains("urn:chatsystem:problem:body-timeout"),
        "{timed_out}"
    );
    for stream in &mut [slow_body, slow_head, one_letter, slow_second_head] {
        let read = timeout(Duration::from_secs(10), stream.read_u8()).await;
        assert!(matches!(read, Ok(Err(_))), "it is not closed: {read:?}");
    }
    assert!(started.elapsed() < Duration::from_secs(15));
    // Proxies keep idle connections for minutes, and HTTP clients open some in advance. Both may
    // send a request at any time.
    for stream in [&mut idle, &mut silent] {
        send(stream, GET).await;
        assert!(read_response(stream).await.starts_with("HTTP/1.1 200"));
    }
}

//! Tests of `process::serve`, over real sockets on loopback.

use crate::system::{System, advance_clock, start_system};
use axum::body::Body;
use bytes::Bytes;
use futures::stream;
use http::Request;
use process::ServeLimits;
use std::collections::VecDeque;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

struct TestServer {
    address: SocketAddr,
    stop: CancellationToken,
    serving: JoinHandle<()>,
    system: System,
}

async fn start_server(max_connections: u32) -> TestServer {
    start_server_with(ServeLimits::connections(max_connections)).await
}

async fn start_server_with(limits: ServeLimits) -> TestServer {
    let system = start_system().await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let stop = CancellationToken::new();
    let serving = tokio::spawn(process::serve(
        listener,
        system.router.clone(),
        limits,
        stop.clone(),
    ));
    TestServer {
        address,
        stop,
        serving,
        system,
    }
}

impl TestServer {
    async fn connect(&self) -> TcpStream {
        TcpStream::connect(self.address).await.unwrap()
    }

    async fn wait_until_it_refuses_connections(&self) {
        while TcpStream::connect(self.address).await.is_ok() {
            tokio::task::yield_now().await;
        }
    }
}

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
async fn a_connection_serves_several_requests() {
    let server = start_server(10).await;
    let mut stream = server.connect().await;
    for _ in 0..3 {
        send(&mut stream, GET).await;
        assert!(read_response(&mut stream).await.starts_with("HTTP/1.1 200"));
    }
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

#[tokio::test]
async fn http_2_is_served_on_the_same_port() {
    let server = start_server(10).await;
    let mut stream = server.connect().await;
    // The connection preface and an empty SETTINGS frame (RFC 9113, 3.4); the server replies with
    // its own SETTINGS.
    stream
        .write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0")
        .await
        .unwrap();
    let mut head = [0; 9];
    timeout(Duration::from_secs(10), stream.read_exact(&mut head))
        .await
        .unwrap()
        .unwrap();
    assert_eq!(head[3], 4, "a SETTINGS frame");
}

#[tokio::test]
async fn at_the_limit_a_new_connection_replaces_the_longest_idle_one_and_never_a_busy_one() {
    let server = start_server(3).await;
    let mut busy = server.connect().await;
    send(&mut busy, &post("/applications", 12)).await;
    let mut idle = VecDeque::new();
    for _ in 0..5 {
        let mut next = server.connect().await;
        send(&mut next, GET).await;
        assert!(read_response(&mut next).await.starts_with("HTTP/1.1 200"));
        idle.push_back(next);
        if idle.len() > 2 {
            expect_closed(&mut idle.pop_front().unwrap()).await;
        }
    }
    for stream in &mut idle {
        send(stream, GET).await;
        assert!(read_response(stream).await.starts_with("HTTP/1.1 200"));
    }
    send(&mut busy, "{\"name\":\"a\"}").await;
    assert!(read_response(&mut busy).await.starts_with("HTTP/1.1 201"));
}

#[tokio::test]
async fn at_the_limit_a_connection_without_requests_is_closed_for_a_new_one() {
    let server = start_server(1).await;
    let mut silent = server.connect().await;
    let mut next = server.connect().await;
    send(&mut next, GET).await;
    assert!(read_response(&mut next).await.starts_with("HTTP/1.1 200"));
    expect_closed(&mut silent).await;
}

/// A client that speaks HTTP/2 and has sent `GET /applications`.
async fn http2_client(server: &TestServer) -> TcpStream {
    let mut stream = server.connect().await;
    let request = [
        // The connection preface and an empty SETTINGS frame (RFC 9113, 3.4).
        &b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0"[..],
        // HEADERS that end stream 1: GET, http, and the path and the authority as literals (RFC
        // 7541, 6).
        b"\0\0\x1c\x01\x05\0\0\0\x01\x82\x86\x04\x0d/applications\x01\x09localhost",
    ]
    .concat();
    stream.write_all(&request).await.unwrap();
    let mut received = Vec::new();
    let responded = timeout(Duration::from_secs(10), async {
        while !String::from_utf8_lossy(&received).contains("\"total_pages\"") {
            assert_ne!(stream.read_buf(&mut received).await.unwrap(), 0, "closed");
        }
    });
    let responded = responded.await;
    assert!(
        responded.is_ok(),
        "{:?}",
        String::from_utf8_lossy(&received)
    );
    stream
}

async fn expect_closed(stream: &mut TcpStream) {
    let mut rest = Vec::new();
    let closed = timeout(Duration::from_secs(10), stream.read_to_end(&mut rest)).await;
    assert!(closed.is_ok(), "the connection is still open");
}

#[tokio::test]
async fn at_the_limit_an_idle_http_2_connection_is_closed_for_a_new_one() {
    let server = start_server(1).await;
    let mut idle = http2_client(&server).await;
    http2_client(&server).await;
    expect_closed(&mut idle).await;
}

#[tokio::test]
async fn idle_connections_are_closed_after_the_idle_timeout() {
    let server = start_server_with(ServeLimits {
        idle_timeout: Duration::from_secs(1),
        ..ServeLimits::connections(10)
    })
    .await;
    let mut silent = server.connect().await;
    let mut http1 = server.connect().await;
    send(&mut http1, GET).await;
    read_response(&mut http1).await;
    let mut http2 = http2_client(&server).await;
    for stream in [&mut silent, &mut http1, &mut http2] {
        expect_closed(stream).await;
    }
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
async fn slow_bodies_do_not_count_as_concurrent_requests() {
    let system = start_system().await;
    // More than the limit of concurrent requests.
    let slow = (0..600).map(|_| {
        let body = Body::from_stream(stream::pending::<Result<Bytes, Infallible>>());
        let request = Request::post("/applications")
            .header("host", "localhost")
            .header("content-type", "application/json");
        tokio::spawn(system.router.clone().oneshot(request.body(body).unwrap()))
    });
    let slow: Vec<_> = slow.collect();
    for _ in 0..slow.len() {
        system.get("/applications").await.expect(200);
    }
    for request in slow {
        assert!(!request.is_finished());
        request.abort();
    }
}

#[tokio::test]
async fn a_client_that_does_not_read_responses_is_disconnected() {
    let server = start_server_with(ServeLimits {
        write_timeout: Duration::from_millis(100),
        ..ServeLimits::connections(1)
    })
    .await;
    let mut client = server.connect().await;
    // The responses fill the buffers of both sockets, and the requests those of the other
    // direction.
    let requests = GET.replace("/applications", "/openapi.json").repeat(100);
    while client.write_all(requests.as_bytes()).await.is_ok() {}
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

#[tokio::test]
async fn a_stop_finishes_requests_in_flight_and_accepts_no_connections() {
    let server = start_server(10).await;
    let mut silent = server.connect().await;
    let mut idle = server.connect().await;
    send(&mut idle, GET).await;
    read_response(&mut idle).await;
    let mut busy = server.connect().await;
    let body = "{\"name\":\"a\"}";
    send(&mut busy, &post("/applications", body.len())).await;
    send(&mut busy, &body[..5]).await;
    // Connections are accepted in order, so a response to a later one shows that the server has
    // accepted `busy`.
    let mut probe = server.connect().await;
    send(&mut probe, GET).await;
    read_response(&mut probe).await;

    server.stop.cancel();
    expect_closed(&mut silent).await;
    expect_closed(&mut idle).await;
    assert!(
        TcpStream::connect(server.address).await.is_err(),
        "the listener is still open"
    );
    send(&mut busy, &body[5..]).await;
    assert!(read_response(&mut busy).await.starts_with("HTTP/1.1 201"));
    timeout(Duration::from_secs(5), server.serving)
        .await
        .expect("the server did not stop after its last request")
        .unwrap();
    assert_eq!(
        server.system.get("/applications").await.body["meta"]["total"],
        1
    );
}

#[tokio::test]
async fn a_stop_aborts_a_request_that_does_not_finish() {
    let server = start_server(10).await;
    let mut incomplete = server.connect().await;
    send(&mut incomplete, &post("/applications", 100)).await;
    send(&mut incomplete, "{").await;
    let mut probe = server.connect().await;
    send(&mut probe, GET).await;
    read_response(&mut probe).await;
    let stopped = Instant::now();
    server.stop.cancel();
    while !server.serving.is_finished() {
        let is_in_time = stopped.elapsed() < Duration::from_secs(9);
        assert!(is_in_time, "the server did not stop within 9 seconds");
        advance_clock(Duration::from_millis(100)).await;
    }
    server.serving.await.unwrap();
}

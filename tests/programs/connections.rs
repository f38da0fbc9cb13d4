//! Writes raw bytes to connections. The server answers or disconnects clients whose requests are too large, too slow or
//! malformed, so no client can keep a connection forever.

use serde_json::json;
use std::time::Duration;
use testkit::client::Client;
use testkit::program::Program;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, interval, timeout};

/// The server's timeouts for headers and bodies are shorter. The rest is a reserve for a busy machine.
const CLOSED_WITHIN: Duration = Duration::from_secs(15);
const HEAD: &str =
    "POST /applications HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n";

#[tokio::test]
async fn slow_clients_are_disconnected() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(&dir.path().join("data")).await;
    let address = program.addresses.api_host();
    let response_after = async |sent: &str| response_to(address, sent.as_bytes()).await;
    let cut_body = format!("{HEAD}Content-Length: 100\r\n\r\n{{\"na");
    let (one_letter, half_a_head, half_a_second_head, half_a_body, slow_body) = tokio::join!(
        response_after("P"),
        response_after("GET /applications HTTP/1.1\r\nHost: loc"),
        send_half_a_second_head(address),
        response_after(&cut_body),
        send_body_slowly(address),
    );
    assert_eq!([one_letter, half_a_head], ["", ""]);
    assert!(!half_a_second_head.contains("HTTP/1.1"));
    assert_eq!(statuses(&half_a_body), ["408"]);
    assert_eq!(statuses(&slow_body), ["408"]);
    program.stop().await;
}

/// Sends these bytes and then nothing more. Returns everything that is received until the connection is closed.
async fn response_to(address: &str, sent: &[u8]) -> String {
    let mut stream = TcpStream::connect(address).await.expect("it listens");
    stream.write_all(sent).await.expect("it reads");
    read_until_closed(&mut stream).await
}

/// Returns everything that is received after the start of the first response.
async fn send_half_a_second_head(address: &str) -> String {
    let mut stream = TcpStream::connect(address).await.expect("it listens");
    let get = b"GET /applications HTTP/1.1\r\nHost: localhost\r\n\r\n";
    stream.write_all(get).await.expect("it reads");
    let mut start = [0; 12];
    stream.read_exact(&mut start).await.expect("a response");
    assert_eq!(&start, b"HTTP/1.1 200");
    stream.write_all(&get[..10]).await.expect("it reads");
    read_until_closed(&mut stream).await
}

/// Sends a body one byte at a time, without end. Returns the response. Panics unless the server closes the connection.
async fn send_body_slowly(address: &str) -> String {
    let mut stream = TcpStream::connect(address).await.expect("it listens");
    let head = format!("{HEAD}Content-Length: 100000\r\n\r\n");
    stream.write_all(head.as_bytes()).await.expect("it reads");
    let (mut read, mut write) = stream.split();
    let mut response = Vec::new();
    let mut ticks = interval(Duration::from_millis(200));
    let deadline = Instant::now() + CLOSED_WITHIN;
    let end = loop {
        tokio::select! {
            end = read.read_buf(&mut response) => match end {
                Ok(0) | Err(_) => break true,
                Ok(_) => {}
            },
            // Writing fails once the server has closed the connection. Only its response counts.
            _ = ticks.tick() => drop(write.write_all(b" ").await),
            () = tokio::time::sleep_until(deadline) => break false,
        }
    };
    assert!(end, "the connection is still open after {CLOSED_WITHIN:?}");
    String::from_utf8_lossy(&response).into_owned()
}

#[tokio::test]
async fn invalid_and_oversized_requests_are_refused_and_later_ones_are_served() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(&dir.path().join("data")).await;
    let address = program.addresses.api_host();
    let get = "GET /applications HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n";
    let many: String = (0..500).map(|n| format!("X-{n}: a\r\n")).collect();
    let large = format!("X: {}\r\n", "a".repeat(100_000));
    let close = format!("{HEAD}Connection: close\r\n");
    for (sent, status) in [
        (format!("{get}\r\n"), "200"),
        (format!("{get}{many}\r\n"), "431"),
        (format!("{get}{large}\r\n"), "431"),
        ("\u{16}\u{3}\u{1}\u{2} this is TLS".to_owned(), "400"),
        (get.replace("localhost", "evil.example") + "\r\n", "403"),
        (get.replace("/applications", "/none") + "\r\n", "404"),
        (get.replace("GET", "BREW") + "\r\n", "405"),
        (
            format!("{close}Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"),
            "400",
        ),
        (
            close.replace("application/json", "text/plain") + "Content-Length: 1\r\n\r\n1",
            "415",
        ),
        (format!("{close}Content-Length: 2\r\n\r\n[]"), "400"),
        (
            format!(
                "{close}Content-Length: 262145\r\n\r\n{}",
                " ".repeat(262_145)
            ),
            "413",
        ),
    ] {
        let mut stream = TcpStream::connect(address).await.expect("it listens");
        // The server may answer and close the connection before everything is sent.
        stream.write_all(sent.as_bytes()).await.ok();
        let response = read_until_closed(&mut stream).await;
        let shown: String = sent.chars().take(200).collect();
        assert_eq!(statuses(&response), [status], "{shown}: {response}");
    }
    let client = Client::new(&program.addresses).await;
    client
        .post("/apps", json!({ "name": "still here" }))
        .await
        .expect(201);
    let all = client.get("/apps").await.expect(200);
    assert_eq!(
        all.body["meta"]["total"], 1,
        "a refused request created an application"
    );
    program.stop().await;
}

#[tokio::test]
async fn a_connection_beyond_the_limit_replaces_the_longest_idle_one() {
    let dir = tempfile::tempdir().unwrap();
    let settings = [("CHAT_MAX_CONNECTIONS", "3")];
    let program = Program::start_with(&dir.path().join("data"), &settings).await;
    let address = program.addresses.api_host();
    let request = b"GET /applications HTTP/1.1\r\nHost: localhost\r\n\r\n";
    let mut connections = Vec::new();
    for _ in 0..3 {
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(request).await.unwrap();
        let mut first = [0; 12];
        stream.read_exact(&mut first).await.unwrap();
        assert_eq!(&first, b"HTTP/1.1 200");
        connections.push(stream);
    }
    let mut next = TcpStream::connect(address).await.unwrap();
    next.write_all(request).await.unwrap();
    let mut first = [0; 12];
    let read = timeout(CLOSED_WITHIN, next.read_exact(&mut first)).await;
    read.expect("the connection is served").unwrap();
    assert_eq!(&first, b"HTTP/1.1 200");
    let mut open = 0;
    for mut stream in connections {
        stream.write_all(request).await.ok();
        let response = timeout(CLOSED_WITHIN, async {
            // The rest of the first response, then the second one.
            let mut text = Vec::new();
            while !String::from_utf8_lossy(&text).contains("HTTP/1.1 200") {
                match stream.read_buf(&mut text).await {
                    Ok(0) | Err(_) => return false,
                    Ok(_) => {}
                }
            }
            true
        });
        open += u32::from(
            response
                .await
                .expect("a response or the end of the connection"),
        );
    }
    assert_eq!(open, 2, "exactly one connection must be closed");
    drop(next);
    program.stop().await;
}

/// Returns everything that is received until the server closes the connection. Panics if it stays open.
async fn read_until_closed(stream: &mut TcpStream) -> String {
    let mut response = Vec::new();
    let end = timeout(CLOSED_WITHIN, stream.read_to_end(&mut response)).await;
    let shown = String::from_utf8_lossy(&response).into_owned();
    // Only a timeout is an error here: a reset ends the connection as well.
    assert!(
        end.is_ok(),
        "the connection is still open after {CLOSED_WITHIN:?}: {shown}"
    );
    shown
}

fn statuses(response: &str) -> Vec<&str> {
    let heads = response.split("HTTP/1.1 ").skip(1);
    heads
        .map(|head| head.split(' ').next().unwrap_or_default())
        .collect()
}

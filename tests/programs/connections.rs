//! Writes raw bytes to connections of the program. It refuses requests that are too large or
//! malformed, and keeps to its limit of connections.

use serde_json::json;
use std::time::Duration;
use testkit::client::Client;
use testkit::program::Program;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// Far shorter than the timeout for idle connections, and long enough for a busy machine.
const CLOSED_WITHIN: Duration = Duration::from_secs(15);
const HEAD: &str =
    "POST /applications HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n";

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
async fn the_setting_limits_the_number_of_connections() {
    let dir = tempfile::tempdir().unwrap();
    let settings = [("CHAT_MAX_CONNECTIONS", "1")];
    let program = Program::start_with(&dir.path().join("data"), &settings).await;
    let connect = async || {
        let address = program.addresses.api_host();
        let mut stream = TcpStream::connect(address).await.unwrap();
        let request = b"GET /applications HTTP/1.1\r\nHost: localhost\r\n\r\n";
        stream.write_all(request).await.unwrap();
        let mut start = [0; 12];
        let read = timeout(CLOSED_WITHIN, stream.read_exact(&mut start)).await;
        read.expect("the connection is served").unwrap();
        assert_eq!(&start, b"HTTP/1.1 200");
        stream
    };
    let mut idle = connect().await;
    drop(connect().await);
    read_until_closed(&mut idle).await;
    program.stop().await;
}

/// Returns everything that is received until the server closes the connection. Panics if it stays
/// open.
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

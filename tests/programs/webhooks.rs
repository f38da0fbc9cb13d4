//! Webhooks to receivers that fail, to the internal network, and to the receiver in docs/live.md.

use reqwest::Method;
use serde_json::{Value, json};
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use testkit::client::Client;
use testkit::contract::webhook_faults;
use testkit::eventually::eventually;
use testkit::process::Process;
use testkit::program::{Program, WEBHOOKS_TO_LOOPBACK};
use testkit::repository::repository;
use testkit::response::Response;
use testkit::skip::require_programs;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

/// A request times out after 15 seconds and is repeated after 5.
const TIMEOUT: Duration = Duration::from_secs(60);

/// What a receiver does with its first request.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Fault {
    Status500,
    Redirect,
    Close,
    Hang,
    Slow,
}

/// A server that accepts every request but the first.
pub(crate) struct Receiver {
    port: u16,
    received: Arc<Mutex<Received>>,
}

#[derive(Default)]
struct Received {
    connections: usize,
    /// The first line of each request.
    requests: Vec<String>,
    /// The bodies of the requests that were accepted.
    accepted: Vec<Value>,
}

impl Receiver {
    pub(crate) async fn start(fault: Fault) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await;
        let listener = listener.expect("loopback has a free port");
        let port = listener.local_addr().expect("its address").port();
        let received = Arc::<Mutex<Received>>::default();
        let shared = received.clone();
        tokio::spawn(async move {
            while let Ok((connection, _)) = listener.accept().await {
                let is_first = {
                    let mut received = shared.lock().expect("no test panics here");
                    received.connections += 1;
                    received.connections == 1
                };
                let fault = is_first.then_some(fault);
                tokio::spawn(respond(connection, port, fault, shared.clone()));
            }
        });
        Self { port, received }
    }

    pub(crate) fn url(&self) -> String {
        format!("http://127.0.0.1:{}/receive", self.port)
    }

    /// The bodies of all requests that it has accepted.
    pub(crate) fn accepted(&self) -> Vec<Value> {
        self.received
            .lock()
            .expect("no test panics here")
            .accepted
            .clone()
    }

    /// The positions of all events that it has accepted.
    fn positions(&self) -> Vec<u64> {
        let accepted = self.accepted();
        let events = accepted.iter().flat_map(|body| {
            assert_eq!(body["type"], "events");
            body["data"].as_array().expect("there are events")
        });
        let position = |event: &Value| event["id"].as_str()?.split('-').next()?.parse().ok();
        let positions: Option<_> = events.map(position).collect();
        positions.expect("an id begins with a position")
    }
}

async fn respond(
    connection: TcpStream,
    port: u16,
    fault: Option<Fault>,
    received: Arc<Mutex<Received>>,
) -> Option<()> {
    let mut connection = BufReader::new(connection);
    let (mut head, mut length) = (Vec::new(), 0);
    loop {
        let mut line = String::new();
        let read = connection.read_line(&mut line).await.ok();
        read.filter(|length| *length > 0)?;
        let line = line.trim_end().to_lowercase();
        if line.is_empty() {
            break;
        }
        if let Some(value) = line.strip_prefix("content-length: ") {
            length = value.parse().ok()?;
        }
        head.push(line);
    }
    let mut body = vec![0; length];
    connection.read_exact(&mut body).await.ok()?;
    let lock = || received.lock().expect("no test panics here");
    lock().requests.push(head.swap_remove(0));
    let response = match fault {
        Some(Fault::Close) => return None,
        Some(Fault::Hang) => std::future::pending().await,
        Some(Fault::Status500) => "500 Internal Server Error".to_owned(),
        Some(Fault::Redirect) => {
            format!("307 Temporary Redirect\r\nlocation: http://127.0.0.1:{port}/elsewhere")
        }
        Some(Fault::Slow) => {
            tokio::time::sleep(Duration::from_secs(3)).await;
            "204 No Content".to_owned()
        }
        None => "204 No Content".to_owned(),
    };
    if response.starts_with("204") {
        let body = serde_json::from_slice(&body).expect("the body is JSON");
        lock().accepted.push(body);
    }
    let response = format!("HTTP/1.1 {response}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
    connection.write_all(response.as_bytes()).await.ok()
}

/// The response contains the secret.
async fn create_webhook(client: &Client, application: &str, url: &str) -> Response {
    let webhooks = format!("{application}/webhooks");
    client
        .post(&webhooks, json!({ "url": url }))
        .await
        .expect(201)
}

/// Sends a request without a body.
async fn post(client: &Client, path: &str) -> Response {
    client.call(Method::POST, path).send().await
}

/// Polls the state of a webhook until it meets the condition.
async fn wait_for_state(
    client: &Client,
    webhook: &str,
    condition: impl Fn(&Value) -> bool,
) -> Value {
    let shown = client.get_until(webhook, |shown| condition(&shown.body));
    shown.await.expect(200).body
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_receiver_that_fails_gets_every_change_once_it_works_again() {
    const MESSAGES: u64 = 250;
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start_with(&dir.path().join("data"), &[WEBHOOKS_TO_LOOPBACK]).await;
    let client = Client::new(&program.addresses).await;
    let application = client.create_application().await;
    let chat = client.create_chat_in(&application).await;
    let mut receivers = Vec::new();
    for fault in [
        Fault::Status500,
        Fault::Redirect,
        Fault::Close,
        Fault::Hang,
        Fault::Slow,
    ] {
        let receiver = Receiver::start(fault).await;
        let webhook = create_webhook(&client, &application, &receiver.url())
            .await
            .location();
        receivers.push((fault, receiver, webhook));
    }
    for n in 1..=MESSAGES {
        client.create_message(&chat, &format!("message {n}")).await;
    }
    for (fault, receiver, webhook) in receivers {
        let has_all = |positions: &Vec<u64>| positions.last() == Some(&(MESSAGES + 1));
        let positions = eventually(TIMEOUT, async || receiver.positions(), has_all).await;
        assert_eq!(
            positions,
            (2..=MESSAGES + 1).collect::<Vec<_>>(),
            "{fault:?}"
        );
        let works = |state: &Value| {
            state["failing_since"].is_null() && state["last_success_at"].is_string()
        };
        wait_for_state(&client, &webhook, works).await;
        let document = client.document().await;
        let received = receiver.received.lock().unwrap();
        assert_eq!(webhook_faults(&document, &received.accepted[0]), [""; 0]);
        let is_to_url = |request: &String| request == "post /receive http/1.1";
        assert!(received.requests.iter().all(is_to_url), "{fault:?}");
    }
    program.stop().await;
}

#[tokio::test]
async fn a_webhook_never_reaches_the_internal_network_and_its_state_says_why() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let program = Program::start_with(&data, &[WEBHOOKS_TO_LOOPBACK]).await;
    let client = Client::new(&program.addresses).await;
    let application = client.create_application().await;
    let receiver = Receiver::start(Fault::Close).await;
    let not_public = "the host does not exist, or has no public address";
    let not_https = "http is not allowed to this host: use https";
    let mut created = Vec::new();
    for (host, error) in [
        ("https://127.0.0.1", not_public),
        ("https://2130706433", not_public),
        ("https://0x7f.1", not_public),
        ("https://[::ffff:127.0.0.1]", not_public),
        ("https://localhost", not_public),
        ("http://localhost", not_https),
        ("http://127.0.0.1", not_https),
    ] {
        let url = format!("{host}:{}/", receiver.port);
        let webhook = create_webhook(&client, &application, &url).await.location();
        created.push((url, webhook, error));
    }
    program.stop().await;
    // Without the setting, none of them is allowed any more.
    let program = Program::start(&data).await;
    let client = client.at(&program.addresses);
    for (url, webhook, error) in created {
        post(&client, &format!("{webhook}/test")).await.expect(202);
        let state = wait_for_state(&client, &webhook, |state| state["last_error"].is_string());
        assert_eq!(state.await["last_error"], error, "{url}");
    }
    assert_eq!(receiver.received.lock().unwrap().connections, 0);
    program.stop().await;
}

#[tokio::test]
async fn the_receiver_in_the_documentation_accepts_only_signed_requests() {
    if !require_programs(&["python3:python3"]) {
        return;
    }
    let page = std::fs::read_to_string(repository("docs/live.md")).unwrap();
    let code = page.split("```python\n").nth(1).unwrap();
    let (code, _) = code.split_once("```").unwrap();
    // The port is free again when the listener is dropped.
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    drop(listener);
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start_with(&dir.path().join("data"), &[WEBHOOKS_TO_LOOPBACK]).await;
    let client = Client::new(&program.addresses).await;
    let application = client.create_application().await;
    let url = format!("http://127.0.0.1:{port}/");
    let created = create_webhook(&client, &application, &url).await;
    let (webhook, secret) = (created.location(), created.body["secret"].as_str().unwrap());
    let mut receiver = Command::new("python3");
    receiver
        .args(["-c", &code.replace("9000", &port.to_string())])
        .env("WEBHOOK_SECRET", secret);
    let _receiver = Process::spawn(receiver, &dir.path().join("receiver.log"));
    // A test that fails is not sent again.
    let connect = || TcpStream::connect(("127.0.0.1", port));
    eventually(TIMEOUT, connect, Result::is_ok).await.unwrap();

    let test = async || {
        let requested = post(&client, &format!("{webhook}/test")).await;
        let before = requested.expect(202).body["last_success_at"].clone();
        let succeeds = |state: &Value| state["last_success_at"] != before;
        wait_for_state(&client, &webhook, succeeds).await;
    };
    test().await;
    // Requests are also signed with the old secret for a day.
    let replaced = post(&client, &format!("{webhook}/secret")).await;
    assert_ne!(replaced.expect(200).body["secret"], secret);
    test().await;

    let mut forger = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
    let forged = "POST / HTTP/1.1\r\nwebhook-id: 1\r\nwebhook-timestamp: 1\r\n\
                  webhook-signature: v1,AAAA\r\ncontent-length: 2\r\n\r\n{}";
    forger.write_all(forged.as_bytes()).await.unwrap();
    let mut response = String::new();
    forger.read_to_string(&mut response).await.unwrap();
    assert!(response.contains(" 401 "), "{response}");
    program.stop().await;
}

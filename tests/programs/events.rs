//! Streams of events over real connections: readers that read nothing, the limit of connections,
//! and a stop. That no event is missing or repeated is checked by every test with `Writers`.

use futures::{StreamExt, stream};
use reqwest::Method;
use serde_json::json;
use std::time::Duration;
use testkit::client::Client;
use testkit::cluster::{Cluster, Database, Size};
use testkit::eventually::eventually;
use testkit::metrics::Metrics;
use testkit::program::Program;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

/// An idle stream sends its position every 25 seconds.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A connection with a stream of events.
struct EventStream {
    connection: TcpStream,
    received: String,
}

impl EventStream {
    async fn open(program: &Program, path: &str) -> Self {
        Self::open_with(program, path, "").await
    }

    /// `headers` are sent in addition, each with its line end.
    async fn open_with(program: &Program, path: &str, headers: &str) -> Self {
        let address = program.addresses.api_host();
        let mut connection = TcpStream::connect(address).await.expect("it listens");
        let head = "Host: localhost\r\nAccept: text/event-stream\r\n";
        let request = format!("GET {path} HTTP/1.1\r\n{head}{headers}\r\n");
        let sent = connection.write_all(request.as_bytes()).await;
        sent.expect("it reads");
        let mut stream = Self {
            connection,
            received: String::new(),
        };
        stream.read_until("\n\n").await;
        stream
    }

    /// Panics if the stream ends before this text.
    async fn read_until(&mut self, text: &str) {
        let mut searched = 0;
        while !self.received[searched..].contains(text) {
            searched = self.received.len().saturating_sub(text.len());
            assert!(self.read().await, "the stream ended before {text:?}");
        }
    }

    /// Whether the stream is still open.
    async fn read(&mut self) -> bool {
        let mut bytes = Vec::with_capacity(64 * 1024);
        let read = timeout(TIMEOUT, self.connection.read_buf(&mut bytes)).await;
        let length = read.expect("the server sends something").unwrap_or(0);
        // The texts of these tests are ASCII.
        self.received += &String::from_utf8_lossy(&bytes);
        length > 0
    }

    /// The positions of all events, without `position`, which is also sent every 25 seconds.
    fn positions(&self) -> Vec<u64> {
        let ids = self.received.split("\nid: ").skip(1);
        let ids = ids.filter(|event| !event.contains("\nevent: position\n"));
        let positions = ids.map(|id| id.split('-').next().unwrap_or_default().parse());
        positions
            .collect::<Result<Vec<u64>, _>>()
            .expect("an id begins with a position")
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn readers_that_read_nothing_need_little_memory_and_delay_nobody() {
    const STALLED: usize = 100;
    const MESSAGES: u64 = 1_000;
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(&dir.path().join("data")).await;
    let client = Client::new(&program.addresses).await;
    let application = client.create_application().await;
    let chat = client.create_chat_in(&application).await;
    let events = format!("{application}/events");
    let mut stalled = Vec::new();
    for _ in 0..STALLED {
        stalled.push(EventStream::open(&program, &events).await);
    }
    let mut quick = EventStream::open(&program, &events).await;
    let memory = async || {
        Metrics::of(&client)
            .await
            .sum("process_resident_memory_bytes")
    };
    let before = memory().await;

    // 9 MB. A queue for each reader would need 900 MB.
    let (messages, text) = (format!("{chat}/messages"), "word ".repeat(1_800));
    let writing = stream::iter(1..=MESSAGES).for_each_concurrent(16, async |key| {
        let (body, key) = (json!({ "content": text }), key.to_string());
        let create = async || {
            let create = client.call(Method::POST, &messages).json(&body);
            create.idempotency_key(&key).send().await
        };
        // While the disk is busy, the outcome of a create can be unknown. Its repetition is stored
        // only once.
        eventually(TIMEOUT, create, |response| response.status == 201).await;
    });
    let last = format!("\nid: {}-", MESSAGES + 1);
    tokio::join!(writing, quick.read_until(&last));
    let grown = memory().await - before;
    assert!(grown < 300e6, "{grown} bytes more for {STALLED} readers");

    // Each reader gets everything once it reads again.
    let mut woken = stalled.swap_remove(0);
    woken.read_until(&last).await;
    let expected: Vec<u64> = (2..=MESSAGES + 1).collect();
    assert_eq!(woken.positions(), expected);
    assert_eq!(quick.positions(), expected);
    drop(stalled);
    program.stop().await;
}

#[tokio::test]
async fn streams_take_no_connection_from_others_and_end_with_a_time_to_return() {
    let dir = tempfile::tempdir().unwrap();
    let settings = [("CHAT_MAX_CONNECTIONS", "3")];
    let mut program = Program::start_with(&dir.path().join("data"), &settings).await;
    let client = Client::new(&program.addresses).await;
    let application = client.create_application().await;
    let mut streams = Vec::new();
    for _ in 0..5 {
        streams.push(EventStream::open(&program, &format!("{application}/events")).await);
    }
    let chats = format!("{application}/chats");
    client.get(&chats).await.expect(200);
    client.post(&chats, json!({})).await.expect(201);
    for stream in &mut streams {
        stream.read_until("event: chat.created\n").await;
    }
    program.terminate();
    for stream in &mut streams {
        // So few clients can return at the same time.
        stream.read_until("retry: 1000\n").await;
        while stream.read().await {}
        let (_, last) = stream.received.split_once("retry: 1000\n").unwrap();
        assert!(last.contains("\nevent: position\ndata: {}\n\n"), "{last}");
    }
    let (status, took) = program.ended().await;
    assert!(status.success(), "{status} after {took:?}");
}

/// Otherwise a user in quiet chats would have to start again after 10,000 events of others.
#[tokio::test]
async fn a_user_without_events_learns_every_25_seconds_how_far_the_log_is() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(&dir.path().join("data")).await;
    let client = Client::new(&program.addresses).await;
    let application = client.create_application().await;
    let (events, tokens) = (
        format!("{application}/events"),
        format!("{application}/tokens"),
    );
    let issued = client.post(&tokens, json!({ "user": "ada" })).await;
    let token = issued.expect(200).string("token").to_owned();
    let authorization = format!("Authorization: Bearer {token}\r\n");
    let mut stream = EventStream::open_with(&program, &events, &authorization).await;
    let chats = format!("{application}/chats");
    client.post(&chats, json!({})).await.expect(201);
    let page = client.get(&events).await.expect(200);
    let last = page.string("next");
    let heartbeat = format!("id: {last}\nevent: position\ndata: {{}}\n\n");
    let arrives = timeout(TIMEOUT, stream.read_until(&heartbeat)).await;
    arrives.expect("the stream sends its position");
    program.stop().await;
}

/// Reads from a stream until this text has arrived.
async fn read_until(stream: &mut reqwest::Response, text: &str) {
    let mut received = String::new();
    while !received.contains(text) {
        let chunk = stream.chunk().await.expect("the stream is open");
        let chunk = chunk.unwrap_or_else(|| panic!("the stream ended before {text:?}"));
        received += &String::from_utf8_lossy(&chunk);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn users_of_a_cluster_see_each_other_on_every_process() {
    let size = Size {
        apis: 2,
        workers: 1,
    };
    let key = [("CHAT_SIGNING_KEY", "the-key-that-signs-the-tokens-of-users")];
    let Some(cluster) = Cluster::start_with(Database::Mysql, size, &key).await else {
        return;
    };
    let client = Client::new(&cluster.addresses()).await;
    let application = client.create_application().await;
    let chat = client.create_chat_in(&application).await;
    let join = async |user: &str| {
        let member = format!("{chat}/members/{user}");
        client.call(Method::PUT, &member).send().await.expect(204);
        let tokens = format!("{application}/tokens");
        let issued = client.post(&tokens, json!({ "user": user })).await;
        client.with_key(issued.expect(200).string("token"))
    };
    let (ada, bob) = (join("ada").await, join("bob").await);
    // Requests go to the processes in turn.
    let mut streams = Vec::new();
    for _ in 0..2 {
        let stream = bob.call(Method::GET, &format!("{application}/events"));
        streams.push(stream.open_stream().await.expect("the system answers"));
    }

    // Ada types until both processes listen for signals.
    let typing = async {
        for _ in 0..100 {
            let typing = ada.call(Method::PUT, &format!("{chat}/typing"));
            typing.send().await.expect(204);
            sleep(Duration::from_millis(200)).await;
        }
    };
    let both_are_told = async {
        for stream in &mut streams {
            read_until(stream, "event: typing\n").await;
        }
    };
    tokio::select! {
        () = both_are_told => {}
        () = typing => panic!("not every process was told"),
    }
    ada.create_message(&chat, "hello").await;
    for stream in &mut streams {
        read_until(stream, "event: message.created\n").await;
    }
    client
        .delete(&format!("{chat}/members/bob"))
        .await
        .expect(204);
    for stream in &mut streams {
        read_until(stream, "event: member.left\n").await;
        bob.get(&chat).await.expect_problem(404, "not-found");
    }
    drop(streams);
    cluster.stop().await;
}

//! Following the changes of an application: pages, and streams of server-sent events.

use crate::operations::DOCUMENT;
use crate::system::{
    ADMIN_KEY, System, TIMEOUT, advance_clock, start_system, with_keys, without_keys,
};
use api::ApiSettings;
use axum::body::{Body, BodyDataStream};
use futures::StreamExt;
use http::{Method, Request};
use serde_json::{Value, json};
use std::sync::LazyLock;
use std::time::Duration;
use testkit::client::application_of;
use testkit::contract::Schema;
use testkit::response::Response;
use tokio::time::{Instant, timeout};
use tower::ServiceExt;

static EVENT: LazyLock<Schema> =
    LazyLock::new(|| Schema::new(&DOCUMENT, &DOCUMENT["components"]["schemas"]["StreamEvent"]));

/// An open stream of events.
pub(crate) struct EventStream {
    body: BodyDataStream,
    received: String,
}

impl EventStream {
    /// `key` and `last_event_id` are sent unless they are empty.
    pub(crate) async fn open(system: &System, path: &str, key: &str, last_event_id: &str) -> Self {
        let request = Request::get(path)
            .header("accept", "text/event-stream")
            .header("last-event-id", last_event_id)
            .header("authorization", format!("Bearer {key}"))
            .body(Body::empty());
        let response = system.router.clone().oneshot(request.unwrap()).await;
        let response = response.unwrap();
        assert_eq!(response.status(), 200);
        for (name, value) in [
            ("content-type", "text/event-stream"),
            ("cache-control", "no-cache, no-transform"),
            ("x-accel-buffering", "no"),
        ] {
            assert_eq!(response.headers()[name], value);
        }
        Self {
            body: response.into_body().into_data_stream(),
            received: String::new(),
        }
    }

    /// The id, name and data of the next event, checked against the document. A missing id is
    /// empty. `None`: the stream has ended.
    pub(crate) async fn next(&mut self) -> Option<[String; 3]> {
        while !self.received.contains("\n\n") {
            let chunk = timeout(TIMEOUT, self.body.next()).await.unwrap()?;
            self.received += std::str::from_utf8(&chunk.unwrap()).unwrap();
        }
        let (block, rest) = self.received.split_once("\n\n").unwrap();
        let fields = ["id: ", "event: ", "data: "].map(|name| {
            let mut values = block.lines().filter_map(|line| line.strip_prefix(name));
            values.next().unwrap_or_default().to_owned()
        });
        self.received = rest.to_owned();
        let [id, name, data] = &fields;
        let mut event =
            json!({ "event": name, "data": serde_json::from_str::<Value>(data).unwrap() });
        if !id.is_empty() {
            event["id"] = id.as_str().into();
        }
        assert_eq!(EVENT.faults(&event), [""; 0], "{event}");
        Some(fields)
    }
}

/// The names and objects of the events in a page.
fn events(page: &Response) -> Vec<(&str, &Value)> {
    let events = page.body["data"].as_array().unwrap().iter();
    events
        .map(|event| (event["event"].as_str().unwrap(), &event["data"]))
        .collect()
}

/// All events after this id, and the id to continue with. A page contains what this process has
/// read already, but it is empty only if there is nothing more.
async fn all_events(system: &System, path: &str, after: &str) -> (Vec<(String, Value)>, String) {
    let (mut all, mut next) = (Vec::new(), after.to_owned());
    loop {
        let page = system
            .get(&format!("{path}?after={next}"))
            .await
            .expect(200);
        assert_eq!(page.body["reset"], false);
        next = page.string("next").to_owned();
        let found = events(&page);
        if found.is_empty() {
            return (all, next);
        }
        let found = found.into_iter();
        all.extend(found.map(|(name, object)| (name.to_owned(), object.clone())));
    }
}

#[tokio::test]
async fn pages_contain_each_change_once_as_the_objects_are_now() {
    let system = start_system().await;
    let application = system.create_application().await;
    let events_path = format!("{application}/events");
    let start = system.get(&events_path).await.expect(200);
    assert_eq!(events(&start), []);

    let chat = system.create_chat_in(&application).await;
    let (kept, deleted) = (
        system.create_message(&chat, "first").await,
        system.create_message(&chat, "second").await,
    );
    let (created, next) = all_events(&system, &events_path, start.string("next")).await;
    let (shown_chat, shown) = (system.get(&chat).await, system.get(&kept).await);
    let names: Vec<&str> = created.iter().map(|event| event.0.as_str()).collect();
    assert_eq!(
        names,
        ["chat.created", "message.created", "message.created"]
    );
    assert_eq!(created[1].1, with_no_users(shown.body));
    assert_eq!(created[0].1["id"], shown_chat.body["id"]);

    system
        .patch(&kept, json!({ "content": "edited" }))
        .await
        .expect(202);
    system.delete(&deleted).await.expect(202);
    let (changed, next) = all_events(&system, &events_path, &next).await;
    let shown = system.get(&kept).await.expect(200);
    let gone = json!({ "number": 2, "id": created[2].1["id"], "chat_number": 1, "rev": 2 });
    let expected = [
        ("message.edited", with_no_users(shown.body)),
        ("message.deleted", gone),
    ];
    assert_eq!(
        changed,
        expected.map(|(name, object)| (name.to_owned(), object))
    );
    let last = system.get(&format!("{events_path}?after={next}")).await;
    assert_eq!(events(&last.expect(200)), []);
}

#[tokio::test]
async fn a_waiting_poll_is_answered_by_the_next_event() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let path = format!("{}/events", application_of(&chat));
    let start = system.get(&path).await.expect(200);
    let path = format!("{path}?after={}", start.string("next"));
    let poll = system.call(Method::GET, &path).wait(10);
    let started = Instant::now();
    let (page, _) = tokio::join!(poll.send(), system.create_message(&chat, "text"));
    let page = page.expect(200);
    assert_eq!(page.header("preference-applied"), "wait=10");
    assert_eq!(events(&page)[0].0, "message.created");
    assert!(started.elapsed() < Duration::from_secs(9));
}

#[tokio::test]
async fn a_client_that_prefers_a_page_to_a_stream_gets_a_page() {
    let system = start_system().await;
    let path = format!("{}/events", system.create_application().await);
    for accepted in [
        "application/json, text/event-stream",
        "text/event-stream;q=0.5, application/json",
    ] {
        let call = system.call(Method::GET, &path).header("accept", accepted);
        let page = timeout(TIMEOUT, call.send()).await.expect("a page ends");
        assert_eq!(events(&page), []);
    }
}

#[tokio::test]
async fn a_stream_sends_a_position_first_and_then_each_change() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let path = format!("{}/events", application_of(&chat));
    let mut stream = EventStream::open(&system, &path, "", "").await;
    let [start, name, data] = stream.next().await.unwrap();
    assert_eq!((name.as_str(), data.as_str()), ("position", "{}"));
    let message = system.create_message(&chat, "line\nbreak").await;
    let [first, name, data] = stream.next().await.unwrap();
    assert_eq!(name, "message.created");
    let data: Value = serde_json::from_str(&data).unwrap();
    assert_eq!(
        data,
        with_no_users(system.get(&message).await.expect(200).body)
    );
    drop(stream);

    system.create_message(&chat, "while disconnected").await;
    for (id, expected) in [(&start, "line\nbreak"), (&first, "while disconnected")] {
        let mut stream = EventStream::open(&system, &path, "", id).await;
        assert_eq!(stream.next().await.unwrap()[0], *id);
        let [_, name, data] = stream.next().await.unwrap();
        let data: Value = serde_json::from_str(&data).unwrap();
        assert_eq!(
            (name.as_str(), &data["content"]),
            ("message.created", &expected.into())
        );
    }
}

#[tokio::test]
async fn an_id_of_another_log_resets_and_a_text_that_is_no_id_is_refused() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let path = format!("{}/events", application_of(&chat));
    let foreign = "7-0123abcd";
    let page = system
        .get(&format!("{path}?after={foreign}"))
        .await
        .expect(200);
    assert_eq!((events(&page), &page.body["reset"]), (vec![], &true.into()));
    let mut stream = EventStream::open(&system, &path, "", foreign).await;
    stream.next().await.unwrap();
    let reset = [page.string("next"), "reset", "{}"].map(str::to_owned);
    assert_eq!(stream.next().await.unwrap(), reset);

    for invalid in ["7", "x", "7-0123ABCD"] {
        let refused = system.get(&format!("{path}?after={invalid}")).await;
        refused.expect_invalid(&["after"]);
        let call = system.call(Method::GET, &path);
        let refused = call.header("last-event-id", invalid).send().await;
        refused.expect_invalid(&["Last-Event-ID"]);
    }
}

#[tokio::test]
async fn streams_are_limited_and_a_poll_that_does_not_wait_needs_no_place() {
    let system = System::with(ApiSettings {
        max_streams: 1,
        ..without_keys()
    })
    .await;
    let path = format!("{}/events", system.create_application().await);
    let mut stream = EventStream::open(&system, &path, "", "").await;
    stream.next().await.unwrap();
    let refused = || {
        system
            .call(Method::GET, &path)
            .header("accept", "text/event-stream")
    };
    refused().send().await.expect_problem(503, "busy");
    let page = system.get(&path).await.expect(200);
    let after = format!("{path}?after={}", page.string("next"));
    let poll = system.call(Method::GET, &after).wait(1);
    poll.send().await.expect_problem(503, "busy");
    system.get(&after).await.expect(200);
    drop(stream);
    let poll = system.call(Method::GET, &after).wait(1);
    poll.send().await.expect(200);
}

#[tokio::test]
async fn a_stream_ends_soon_after_its_key_was_revoked() {
    let system = System::with(with_keys()).await;
    let created = system.create_application_with_key().await;
    let path = created.location();
    let key = created.string("api_key");
    let admin = system.with_key(ADMIN_KEY);
    let mut stream = EventStream::open(&system, &format!("{path}/events"), key, "").await;
    stream.next().await.unwrap();
    let id = key.split('_').nth(1).unwrap();
    admin.delete(&format!("{path}/keys/{id}")).await.expect(204);
    advance_clock(Duration::from_secs(5)).await;
    let deadline = Instant::now() + TIMEOUT;
    loop {
        admin.create_chat_in(&path).await;
        if stream.next().await.is_none() {
            return;
        }
        assert!(Instant::now() < deadline, "the stream is still open");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

#[tokio::test]
async fn a_stream_ends_when_its_application_is_deleted() {
    let system = start_system().await;
    let application = system.create_application().await;
    let path = format!("{application}/events");
    let mut stream = EventStream::open(&system, &path, "", "").await;
    stream.next().await.unwrap();
    system.delete(&application).await;
    assert_eq!(stream.next().await, None);
    system.get(&path).await.expect_problem(404, "not-found");
}

/// The data of an event of this message, whose author has no profile.
fn with_no_users(mut message: Value) -> Value {
    message["users"] = json!({});
    message
}

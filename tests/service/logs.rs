//! The access log, the reason of a refusal, and data that must not appear in any log line.

use crate::system::{ADMIN_KEY, System, start_system, with_keys};
use axum::body::Body;
use futures::{FutureExt, stream};
use http::{Method, Request};
use model::UserId;
use serde_json::{Value, json};
use std::io::{self, Write};
use std::sync::{Arc, Mutex};
use testkit::client::token_of;
use tower::ServiceExt;
use tracing::Dispatch;
use tracing::subscriber::{DefaultGuard, NoSubscriber};

#[derive(Clone, Default)]
struct Lines(Arc<Mutex<Vec<u8>>>);

impl Write for Lines {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Lines {
    fn text(&self) -> String {
        String::from_utf8(self.0.lock().unwrap().clone()).unwrap()
    }

    /// The lines with this target, as JSON.
    fn of(&self, target: &str) -> Vec<Value> {
        let text = self.text();
        let lines = text
            .lines()
            .map(|line| serde_json::from_str::<Value>(line).unwrap());
        lines.filter(|line| line["target"] == target).collect()
    }
}

/// Captures everything that this thread logs from now on, down to level debug. A test runs on one
/// thread.
///
/// The second subscriber captures nothing. While there is only one, `tracing` decides whether a log
/// statement is needed by the subscriber of the thread that reaches it first. The threads of other
/// tests have none, which would turn it off for all.
fn capture_logs() -> (Lines, (DefaultGuard, Dispatch)) {
    let lines = Lines::default();
    let writer = lines.clone();
    let subscriber = tracing_subscriber::fmt()
        .json()
        .flatten_event(true)
        .with_max_level(tracing::Level::DEBUG)
        .with_writer(move || writer.clone())
        .finish();
    let capturing = tracing::subscriber::set_default(subscriber);
    (lines, (capturing, Dispatch::new(NoSubscriber::default())))
}

#[tokio::test]
async fn every_request_logs_one_line_without_confidential_data() {
    let system = System::with(with_keys()).await;
    let (lines, _guard) = capture_logs();
    let create = system
        .call(Method::POST, "/api/v1/applications")
        .key(ADMIN_KEY);
    let created = create
        .json(json!({ "name": "canary-name" }))
        .send()
        .await
        .expect(201);
    let (path, key) = (created.location(), created.string("api_key").to_owned());
    let post = async |path: &str, body: Value| {
        system
            .call(Method::POST, path)
            .key(&key)
            .json(body)
            .send()
            .await
            .expect(201)
            .location()
    };
    let chat = post(&format!("{path}/chats"), json!({ "name": "canary-chat" })).await;
    let body = json!({ "content": "canary-content", "author": "canary-author", "metadata": { "m": "canary-metadata" } });
    let message = post(&format!("{chat}/messages"), body).await;
    let show = system
        .call(Method::GET, &message)
        .key(&key)
        .header("x-request-id", "the-request");
    show.send().await.expect(200);
    let search = format!("{path}/messages/search?query=canary-query");
    system.with_key(&key).get(&search).await.expect(200);
    system
        .with_key("cs_canary-wrong-key")
        .get(&path)
        .await
        .expect(401);
    system
        .call(Method::GET, "/canary-path?canary-parameter=1")
        .send()
        .await
        .expect(404);

    let access = lines.of("chat::access");
    assert_eq!(access.len(), 7, "one line per request");
    let shown = access
        .iter()
        .find(|line| line["request_id"] == "the-request")
        .unwrap();
    let template = "/applications/{token}/chats/{chat_number}/messages/{message_number}";
    assert_eq!(
        (&shown["method"], &shown["route"], &shown["status"]),
        (&json!("GET"), &json!(template), &json!(200))
    );
    assert!(
        shown["duration_ms"].is_number() && shown["app.id"].is_i64(),
        "{shown}"
    );
    let key_id = key.split('_').nth(1).unwrap();
    assert_eq!(shown["key_id"], key_id);
    assert!(access.iter().all(|line| line["client"] == "127.0.0.1"));
    let with_key = access.iter().filter(|line| line.get("key_id").is_some());
    assert_eq!(
        with_key.count(),
        4,
        "requests by the administrator and refused requests have no key id"
    );

    let text = lines.text();
    let token = token_of(&path);
    for secret in ["canary", token, key.as_str(), ADMIN_KEY] {
        assert!(!text.contains(secret), "{secret} is in the log:\n{text}");
    }
}

#[tokio::test]
async fn the_request_of_a_user_is_logged_with_its_key_and_without_the_name() {
    let system = System::with(with_keys()).await;
    let created = system.create_application_with_key().await;
    let (application, key) = (created.location(), created.string("api_key"));
    let (lines, _guard) = capture_logs();
    let tokens = format!("{application}/tokens");
    let body = json!({ "user": "canary" });
    let issued = system.with_key(key).post(&tokens, body).await.expect(200);
    let user = system.with_key(issued.string("token"));
    user.get(&format!("{application}/events")).await.expect(200);
    let line = lines.of("chat::access").pop().unwrap();
    assert_eq!(line["key_id"], key.split('_').nth(1).unwrap());
    let id = UserId::of(token_of(&application), "canary");
    assert_eq!(line["user_id"], id.to_string());
    assert!(!lines.text().contains("canary"));
}

#[tokio::test]
async fn a_request_whose_client_disconnects_is_logged_and_counted_with_status_499() {
    let system = start_system().await;
    let path = format!("{}/messages", system.create_chat().await);
    let (lines, _guard) = capture_logs();
    let unfinished = Body::from_stream(stream::pending::<io::Result<Vec<u8>>>());
    let request = Request::post(path).body(unfinished).unwrap();
    // `now_or_never` drops the request, as the server does when the connection ends.
    let response = system.router.clone().oneshot(request).now_or_never();
    assert!(response.is_none());
    let access = lines.of("chat::access");
    assert_eq!(access.len(), 1, "{access:?}");
    assert_eq!(access[0]["status"], 499);
    let route = "/applications/{token}/chats/{chat_number}/messages";
    let counted = format!("{{method=\"POST\",route=\"{route}\",status=\"499\"}}");
    assert!(telemetry::metrics::render().contains(&counted));
}

#[tokio::test]
async fn the_log_says_which_application_has_exceeded_which_quota() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let (application, _) = chat.split_once("/chats/").unwrap();
    let limits = json!({ "messages": 0, "bytes": null });
    let quota = system.call(Method::PUT, &format!("{application}/quota"));
    quota.json(limits).send().await.expect(200);
    let (lines, _guard) = capture_logs();
    let refused = system
        .post(&format!("{chat}/messages"), json!({ "content": "x" }))
        .await;
    refused.expect_problem(403, "quota-exceeded");
    let (refused, access) = (lines.of("ops::quota"), lines.of("chat::access"));
    let [refused] = &refused[..] else {
        panic!("expected one line, got {refused:?}");
    };
    assert_eq!(refused["app.id"], access[0]["app.id"]);
    assert_eq!(
        refused["error"],
        "this would exceed the quota of 0 messages, of which 0 are used"
    );
}

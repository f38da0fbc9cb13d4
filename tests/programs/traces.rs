//! A trace contains a request and the batches that process its commands. No program waits for the
//! trace collector.

use rand::RngExt;
use reqwest::Method;
use serde_json::json;
use std::time::{Duration, Instant};
use testkit::client::{Client, token_of};
use testkit::cluster::{Cluster, Database, Role, Size};
use testkit::collector::{Collector, Span};
use testkit::eventually::eventually;
use testkit::response::Response;
use tokio::net::TcpListener;

const ONE_OF_EACH: Size = Size {
    apis: 1,
    workers: 1,
};
/// Time for a command to pass two queues, and for spans to be exported.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Texts of requests that no span may contain.
const SECRET: &str = "a secret text";
const KEY: &str = "an-idempotency-key";

/// The span of a caller that traces its request.
struct CallerSpan {
    trace: String,
    span: String,
}

impl CallerSpan {
    fn new() -> Self {
        let mut rng = rand::rng();
        let (trace, span): (u128, u64) = (rng.random(), rng.random());
        Self {
            // An id must not be zero.
            trace: format!("{:032x}", trace | 1),
            span: format!("{:016x}", span | 1),
        }
    }

    fn traceparent(&self, sampled: bool) -> String {
        let flags = if sampled { "01" } else { "00" };
        format!("00-{}-{}-{flags}", self.trace, self.span)
    }
}

async fn send_message(
    client: &Client,
    chat: &str,
    key: &str,
    traceparent: Option<&str>,
) -> Response {
    let path = format!("{chat}/messages");
    let body = json!({ "content": SECRET, "author": SECRET, "metadata": { "note": SECRET } });
    let call = client.call(Method::POST, &path).json(&body);
    let call = call.idempotency_key(key);
    let call = match traceparent {
        Some(traceparent) => call.header("traceparent", traceparent),
        None => call,
    };
    call.send().await.expect(201)
}

fn find_span<'a>(spans: &'a [Span], service: &str, name: &str) -> &'a Span {
    let mut matching = spans
        .iter()
        .filter(|span| span.service == service && span.name == name);
    match (matching.next(), matching.next()) {
        (Some(one), None) => one,
        _ => panic!("there is not exactly one span {name} of {service}: {spans:#?}"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_and_the_batches_that_it_causes_are_one_trace() {
    const REQUEST: &str = "POST /applications/{token}/chats/{chat_number}/messages";
    let collector = Collector::start().await;
    let to = &collector.address;
    let Some(cluster) = Cluster::start_traced(Database::Mysql, ONE_OF_EACH, to, to).await else {
        return;
    };
    let client = Client::new(&cluster.addresses()).await;
    let chat = client.create_chat().await;
    // These requests are not traced: the first has no `traceparent`, and that of the second is not
    // sampled.
    send_message(&client, &chat, "untraced-1", None).await;
    let untraced = CallerSpan::new().traceparent(false);
    send_message(&client, &chat, "untraced-2", Some(&untraced)).await;

    let caller_span = CallerSpan::new();
    let response = send_message(&client, &chat, KEY, Some(&caller_span.traceparent(true))).await;
    let indexed = "process chat.indexing";
    let spans = async || collector.spans();
    let has = |spans: &Vec<Span>| spans.iter().any(|span| span.name == indexed);
    eventually(TIMEOUT, spans, has).await;
    // Stopping the cluster exports the remaining spans.
    cluster.stop().await;
    let spans = collector.spans();

    let request = find_span(&spans, "chat-api", REQUEST);
    assert_eq!(request.parent, caller_span.span);
    let expected = format!("00-{}-{}-01", caller_span.trace, request.id);
    assert_eq!(response.header("traceparent"), expected);
    let mut cause = request;
    for (publisher, consumer, queue) in [
        ("chat-api", "chat-worker", "chat.messages"),
        ("chat-worker", "chat-worker", "chat.indexing"),
    ] {
        let publish = find_span(&spans, publisher, &format!("publish {queue}"));
        assert_eq!(publish.parent, cause.id);
        let batch = find_span(&spans, consumer, &format!("process {queue}"));
        assert_eq!(
            batch.links,
            [(caller_span.trace.clone(), publish.id.clone())]
        );
        assert_eq!(batch.parent, publish.id);
        assert_eq!(batch.attributes["messaging.destination.name"], queue);
        cause = batch;
    }
    assert_eq!(request.attributes["http.response.status_code"], "201");
    assert_eq!(spans.len(), 5, "{spans:#?}");
    assert!(spans.iter().all(|span| span.trace == caller_span.trace));

    let id = response.id().to_owned();
    for text in [
        SECRET,
        KEY,
        token_of(&chat),
        &id,
        testkit::program::ADMIN_KEY,
    ] {
        assert!(!collector.has_received(text), "{text}");
    }
    assert!(collector.has_received("POST /applications/{token}"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unavailable_or_silent_collector_delays_no_request() {
    const MESSAGES: u32 = 50;
    let silent_listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let to_silent = format!("http://{}", silent_listener.local_addr().unwrap());
    let (of_apis, of_workers) = ("http://127.0.0.1:1", to_silent.as_str());
    let started = Instant::now();
    let traced = Cluster::start_traced(Database::Mysql, ONE_OF_EACH, of_apis, of_workers);
    let Some(cluster) = traced.await else {
        return;
    };
    let client = Client::new(&cluster.addresses()).await;
    let chat = client.create_chat().await;
    for round in 0..MESSAGES {
        let key = format!("key-{round}");
        let traceparent = CallerSpan::new().traceparent(true);
        send_message(&client, &chat, &key, Some(&traceparent)).await;
    }
    let last = format!("{chat}/messages/{MESSAGES}");
    client.wait_until_searchable(&last).await;

    for (role, place) in [(Role::Api, of_apis), (Role::Messages, of_workers)] {
        let warning = format!("{place} does not accept traces");
        let warnings = async || cluster.log(role).matches(&warning).count();
        eventually(TIMEOUT, warnings, |count| *count > 0).await;
    }
    let logs = [Role::Api, Role::Messages].map(|role| cluster.log(role));
    // At most one warning per minute.
    let most = 1 + usize::try_from(started.elapsed().as_secs() / 60).unwrap();
    for log in &logs {
        assert!(
            log.matches("does not accept traces").count() <= most,
            "{log}"
        );
    }
    // The cluster stops in time and without errors, although the collectors do not work.
    cluster.stop().await;
}

//! Workers that send to the same webhook, at the same time or one after the other.

use crate::system::TIMEOUT;
use crate::worker::system::{Chat, System};
use async_trait::async_trait;
use model::{EventId, WebhookUrl, clock};
use ops::live;
use ports::{WebhookClient, WebhookFailure, WebhookRequest};
use serde_json::{Value, json};
use std::future::pending;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use testkit::eventually::eventually;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// Accepts every request after a moment, in which another one must not arrive.
#[derive(Default)]
struct Receiver {
    /// The bodies of the requests that were accepted.
    accepted: Mutex<Vec<Value>>,
    /// Larger requests are refused.
    max_bytes: Option<usize>,
    hangs: AtomicBool,
    is_busy: AtomicBool,
    had_two_requests: AtomicBool,
}

impl Receiver {
    /// The positions of the events of each request.
    fn positions(&self) -> Vec<Vec<u64>> {
        let accepted = self.accepted.lock().unwrap();
        let events = accepted.iter().map(|body| body["data"].as_array().unwrap());
        events
            .map(|events| events.iter().map(position).collect())
            .collect()
    }

    async fn wait_until(&self, condition: impl Fn(&Vec<Vec<u64>>) -> bool) {
        eventually(TIMEOUT, async || self.positions(), condition).await;
    }
}

#[async_trait]
impl WebhookClient for Receiver {
    async fn send(&self, request: WebhookRequest) -> Result<(), WebhookFailure> {
        assert!(request.body.len() < 100_000);
        if self.max_bytes.is_some_and(|max| request.body.len() > max) {
            return Err(WebhookFailure {
                is_too_large: true,
                ..WebhookFailure::default()
            });
        }
        if self.is_busy.swap(true, Ordering::SeqCst) {
            self.had_two_requests.store(true, Ordering::SeqCst);
        }
        if self.hangs.load(Ordering::SeqCst) {
            pending::<()>().await;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
        let body = serde_json::from_str(&request.body).unwrap();
        self.accepted.lock().unwrap().push(body);
        self.is_busy.store(false, Ordering::SeqCst);
        Ok(())
    }
}

fn position(event: &Value) -> u64 {
    let id = event["id"].as_str().unwrap();
    EventId::parse(id).unwrap().position
}

/// A chat, created at position 1, and then a webhook.
async fn chat_with_webhook(system: &System) -> Chat {
    let chat = system.create_chat().await;
    let url = WebhookUrl::parse("https://example.com/".to_owned()).unwrap();
    let created = system.ops().create_webhook(chat.tenant, None, url).await;
    created.unwrap();
    chat
}

fn start_worker(
    system: &System,
    receiver: &Arc<Receiver>,
    stop: &CancellationToken,
) -> JoinHandle<()> {
    let sender = system.ops().webhook_sender(receiver.clone());
    tokio::spawn(worker::send_webhooks(sender, stop.clone()))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_workers_send_each_change_once_and_in_order() {
    const MESSAGES: u64 = 300;
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let chat = chat_with_webhook(&system).await;
    let (receiver, stop) = (Arc::new(Receiver::default()), CancellationToken::new());
    // These wait already, so that a request is full.
    for _ in 0..MESSAGES / 2 {
        chat.send("text").await.unwrap();
    }
    let workers = [(), ()].map(|()| start_worker(&system, &receiver, &stop));
    for _ in MESSAGES / 2..MESSAGES {
        chat.send("text").await.unwrap();
    }
    receiver
        .wait_until(|positions| positions.concat().last() == Some(&(MESSAGES + 1)))
        .await;
    stop.cancel();
    for worker in workers {
        worker.await.unwrap();
    }
    let positions = receiver.positions();
    let expected: Vec<u64> = (2..=MESSAGES + 1).collect();
    assert_eq!(positions.concat(), expected);
    assert!(!receiver.had_two_requests.load(Ordering::SeqCst));
    assert_eq!(positions.iter().map(Vec::len).max(), Some(100));
    system.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_that_a_stop_interrupts_is_sent_again() {
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let chat = chat_with_webhook(&system).await;
    chat.send("text").await.unwrap();
    let (receiver, stop) = (Arc::new(Receiver::default()), CancellationToken::new());
    receiver.hangs.store(true, Ordering::SeqCst);
    let worker = start_worker(&system, &receiver, &stop);
    let has_arrived = async || receiver.is_busy.load(Ordering::SeqCst);
    eventually(TIMEOUT, has_arrived, |has_arrived| *has_arrived).await;
    stop.cancel();
    worker.await.unwrap();

    receiver.hangs.store(false, Ordering::SeqCst);
    let stop = CancellationToken::new();
    let worker = start_worker(&system, &receiver, &stop);
    receiver.wait_until(|positions| *positions == [[2]]).await;
    stop.cancel();
    worker.await.unwrap();
    system.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_receiver_whose_next_change_was_removed_from_the_log_gets_a_reset() {
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let chat = chat_with_webhook(&system).await;
    chat.send_many("text", 3).await;
    // In a month, only the last change is left.
    let in_a_month = clock::now().plus(30 * 24 * 60 * 60 * 1_000);
    let upkeep = &system.embedded.worker_ports.store;
    let removed = live::remove_old_changes(&**upkeep, in_a_month, Duration::MAX).await;
    removed.unwrap();
    let (receiver, stop) = (Arc::new(Receiver::default()), CancellationToken::new());
    let worker = start_worker(&system, &receiver, &stop);
    receiver.wait_until(|positions| positions.len() == 1).await;
    chat.send("text").await.unwrap();
    receiver.wait_until(|positions| positions.len() == 2).await;
    stop.cancel();
    worker.await.unwrap();

    let accepted = receiver.accepted.lock().unwrap().clone();
    let [reset, events] = accepted.as_slice() else {
        panic!("there are two requests: {accepted:?}")
    };
    assert_eq!(
        (&reset["type"], &reset["data"]),
        (&json!("reset"), &json!([]))
    );
    assert!(reset["next"].as_str().unwrap().starts_with("4-"), "{reset}");
    assert_eq!(events["type"], "events");
    assert_eq!(receiver.positions()[1], [5]);
    system.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backlog_reaches_a_receiver_that_accepts_only_small_requests() {
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let chat = chat_with_webhook(&system).await;
    // Each of these characters takes six bytes in JSON.
    let text = format!("a{}", "\u{1}".repeat(1_000));
    chat.send_many(&text, 30).await;
    let receiver = Arc::new(Receiver {
        max_bytes: Some(30_000),
        ..Receiver::default()
    });
    let stop = CancellationToken::new();
    let worker = start_worker(&system, &receiver, &stop);
    let expected: Vec<u64> = (2..=31).collect();
    receiver.wait_until(|sent| sent.concat() == expected).await;
    stop.cancel();
    worker.await.unwrap();
    system.stop().await;
}

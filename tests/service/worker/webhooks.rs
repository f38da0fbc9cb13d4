//! Workers that send to the same webhook, at the same time or one after the other.

use crate::system::TIMEOUT;
use crate::worker::system::{Chat, System};
use async_trait::async_trait;
use model::command::{Command, CreateChat, Queue};
use model::testing::text_message;
use model::{
    Access, EventId, EventName, MemberEdit, Number, SubscriptionEdit, User, WebhookUrl, clock,
};
use ops::{Actor, live};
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
    add_webhook(system, &chat, SubscriptionEdit::default()).await;
    chat
}

async fn add_webhook(system: &System, chat: &Chat, subscription: SubscriptionEdit) {
    let url = WebhookUrl::parse("https://example.com/".to_owned()).unwrap();
    system
        .ops()
        .create_webhook(chat.tenant, None, url, subscription)
        .await
        .unwrap();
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

#[tokio::test]
async fn a_webhook_with_a_filter_gets_only_these_events() {
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let chat = system.create_chat().await;
    let events = Some(Some([EventName::MemberJoined].into()));
    add_webhook(
        &system,
        &chat,
        SubscriptionEdit {
            events,
            ..SubscriptionEdit::default()
        },
    )
    .await;
    let (receiver, stop) = (Arc::new(Receiver::default()), CancellationToken::new());
    let (backend, ada) = (
        Actor::Application(Access::Write),
        User::parse("ada").unwrap(),
    );
    chat.send("text").await.unwrap();
    system
        .ops()
        .set_member(
            chat.tenant,
            backend,
            chat.number,
            &ada,
            MemberEdit::default(),
        )
        .await
        .unwrap();
    chat.send("text").await.unwrap();

    let worker = start_worker(&system, &receiver, &stop);

    receiver.wait_until(|positions| !positions.is_empty()).await;
    stop.cancel();
    worker.await.unwrap();
    assert_eq!(receiver.positions(), [[3]]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_step_of_more_chats_than_fit_into_a_request_has_one_event_for_each_that_is_unread() {
    const CHATS: u64 = 130;
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let (first, ops) = (system.create_chat().await, system.ops());
    let unread_after_seconds = Some(Some(1));
    add_webhook(
        &system,
        &first,
        SubscriptionEdit {
            unread_after_seconds,
            ..SubscriptionEdit::default()
        },
    )
    .await;
    // One batch, so that all of it is in one step.
    let (app, ada, now) = (
        first.tenant.app(),
        User::parse("ada").unwrap(),
        clock::now(),
    );
    let chat = |number| app.chat(Number::new(number).unwrap());
    let commands = (2..2 + CHATS).flat_map(|number| {
        let create = CreateChat {
            retention_days: None,
            key: chat(number),
            uid: clock::new_uid(),
            fingerprint: None,
            name: None,
            metadata: None,
            hide_members: false,
            external_key: None,
            members: [(ada.clone(), model::Role::Member)].into(),
            accepted_at: now,
        };
        let message = |n| {
            text_message(
                chat(number).message(Number::new(n).unwrap()),
                clock::new_uid(),
                "text",
                now,
            )
        };
        [
            Command::CreateChat(create),
            Command::CreateMessage(message(1)),
            Command::CreateMessage(message(2)),
        ]
    });
    ops::persist::store(
        &*system.embedded.worker_ports.writer,
        Queue::Messages,
        &Vec::from_iter(commands),
    )
    .await;
    let muted = MemberEdit {
        muted: Some(true),
        ..MemberEdit::default()
    };
    let read = MemberEdit {
        read_through: Some(2),
        ..MemberEdit::default()
    };
    for (number, edit) in [(2, muted), (3, read)] {
        ops.set_member(
            first.tenant,
            Actor::Application(Access::Write),
            chat(number).number,
            &ada,
            edit,
        )
        .await
        .unwrap();
    }
    let (receiver, stop) = (Arc::new(Receiver::default()), CancellationToken::new());

    let workers = [(), ()].map(|()| start_worker(&system, &receiver, &stop));

    receiver
        .wait_until(|positions| positions.concat().len() >= 128)
        .await;
    assert!(clock::now() >= now.plus(1_000));
    stop.cancel();
    futures::future::try_join_all(workers).await.unwrap();
    let accepted = receiver.accepted.lock().unwrap();
    let events = accepted
        .iter()
        .flat_map(|body| body["data"].as_array().unwrap());
    let shown = |event: &Value| {
        json!([
            event["data"]["chat_number"],
            event["data"]["message"]["number"],
            event["data"]["members"]
        ])
    };
    let expected = (4..2 + CHATS).map(|chat| json!([chat, 2, [{ "user": "ada", "unread": 2 }]]));
    assert_eq!(Vec::from_iter(events.map(shown)), Vec::from_iter(expected));
}

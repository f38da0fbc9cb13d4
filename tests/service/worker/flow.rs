//! Normal use, through `Ops`, queue, worker, store and index.

use crate::system::TIMEOUT;
use crate::worker::system::{Chat, System, is_outcome_unknown};
use futures::future::join_all;
use model::command::Queue;
use model::error::Error;
use model::{Content, Number};
use ops::{ChangeOptions, MessageEdit};
use ports::Window;
use std::collections::BTreeSet;
use telemetry::metrics;
use testkit::eventually::eventually;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_accepted_message_can_be_read_immediately() {
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let chat = system.create_chat().await;
    for n in 1..=20 {
        let accepted = chat.send(&format!("message {n}")).await.unwrap();
        assert_eq!(accepted.number.get(), n);
        let message = chat.read(n).await.unwrap();
        assert_eq!(message.content.as_str(), format!("message {n}"));
        assert_eq!(message.uid, accepted.uid);
        assert_eq!(chat.count().await, n);
    }
    let page = chat.page(0).await;
    assert_eq!(
        (page.data.len(), page.next, page.complete_through),
        (20, None, 20)
    );
    system.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_time_until_a_command_is_stored_or_indexed_is_measured() {
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let chat = system.create_chat().await;
    chat.send("words to find").await.unwrap();
    chat.expect_to_find("words", &[1]).await;
    system.stop().await;
    let text = metrics::render();
    for queue in Queue::ALL.map(Queue::name) {
        let count = format!("chat_command_age_seconds_count{{queue=\"{queue}\"}} ");
        let count = text.lines().find_map(|line| line.strip_prefix(&count));
        assert!(
            count.is_some_and(|count| count != "0"),
            "{queue}: {count:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_messages_get_consecutive_numbers_and_an_exact_count() {
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let chat = system.create_chat().await;
    let clients = (0..40).map(|_| {
        let chat = chat.clone();
        tokio::spawn(async move { chat.send_many("at once", 15).await })
    });
    let mut numbers = BTreeSet::new();
    for result in join_all(clients).await {
        numbers.extend(result.unwrap());
    }
    assert_eq!(numbers, (1..=600).collect());
    assert_eq!(chat.count().await, 600);
    let (mut listed, mut after) = (0, 0);
    loop {
        let page = chat.page(after).await;
        listed += page.data.len();
        let Some(next) = page.next else { break };
        after = next.get();
    }
    assert_eq!(listed, 600);
    system.expect_exact_counts().await;
    system.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_beyond_the_limit_of_the_queue_are_refused_as_busy() {
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let chat = system.create_chat().await;
    let clients = (0..3_000).map(|_| {
        let chat = chat.clone();
        tokio::spawn(async move { chat.send("concurrent").await })
    });
    let (mut stored, mut busy) = (0, 0);
    for result in join_all(clients).await {
        match result.unwrap() {
            Ok(_) => stored += 1,
            Err(Error::Busy(_)) => busy += 1,
            Err(other) => panic!("neither stored nor refused as busy: {other}"),
        }
    }
    assert_eq!(stored + busy, 3_000);
    assert!(
        stored >= 1_024,
        "the queue has space for 1,024 commands: {stored}"
    );
    assert_eq!(chat.count().await, stored);
    // Messages refused as `Busy` did not use up a number.
    let last = chat.send("the last").await.unwrap();
    assert_eq!(last.number.get(), stored + 1);
    system.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_requests_with_one_idempotency_key_create_one_message() {
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let chat = system.create_chat().await;
    let requests = (0..30).map(|_| {
        let chat = chat.clone();
        tokio::spawn(async move { chat.send_with_key("once", Some("key")).await })
    });
    let mut fresh = 0;
    for result in join_all(requests).await {
        match result.unwrap() {
            Ok(accepted) => {
                assert_eq!(accepted.number.get(), 1);
                fresh += u32::from(!accepted.replayed);
            }
            Err(Error::InFlight { retry_after_ms }) => assert!(retry_after_ms > 0),
            Err(other) => panic!("unexpected error: {other}"),
        }
    }
    assert_eq!(fresh, 1);
    let again = chat.send_with_key("once", Some("key")).await.unwrap();
    assert_eq!((again.number.get(), again.replayed), (1, true));
    let other = chat.send_with_key("another", Some("key")).await;
    assert!(
        matches!(other, Err(Error::IdempotencyMismatch)),
        "{other:?}"
    );
    assert_eq!(chat.count().await, 1);
    system.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_index_catches_up_with_creates_edits_and_deletes() {
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let chat = system.create_chat().await;
    for text in ["apple pie", "apple cake", "plum cake"] {
        chat.send(text).await.unwrap();
    }
    chat.expect_to_find("apple", &[1, 2]).await;
    let edit = MessageEdit {
        content: Some(Content::parse("cherry pie").unwrap()),
        metadata: None,
    };
    let first = Number::new(1).unwrap();
    let edited = chat
        .ops
        .edit_message(
            chat.tenant,
            chat.number,
            first,
            edit,
            None,
            ChangeOptions::default(),
        )
        .await;
    edited.unwrap();
    let second = Number::new(2).unwrap();
    let deleted = chat
        .ops
        .delete_message(chat.tenant, chat.number, second, ChangeOptions::default())
        .await;
    deleted.unwrap();
    chat.expect_to_find("cherry", &[1]).await;
    assert_eq!(chat.search("apple").await.unwrap(), [0_u64; 0]);
    chat.expect_to_find("cake", &[3]).await;
    assert_eq!(chat.count().await, 2);
    system.stop().await;
}

/// Waits until the index contains no message of the chat, and checks that the store lists none of its messages.
async fn expect_gone(system: &System, chat: &Chat) {
    let ports = &system.embedded.worker_ports;
    let app = chat.tenant.app();
    eventually(
        TIMEOUT,
        || async {
            let digests = ports.search.digests(None, 1_000).await.unwrap();
            digests
                .iter()
                .all(|(key, _)| key.app != app || key.number != chat.number)
        },
        |is_gone| *is_gone,
    )
    .await;
    let messages = ports.store.all_messages(None, 1_000).await.unwrap();
    assert!(
        messages
            .data
            .iter()
            .all(|(_, message)| message.chat != chat.number)
    );
    system.expect_exact_counts().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleting_a_chat_deletes_its_messages() {
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let kept = system.create_chat().await;
    let chat = Chat::create(system.ops(), kept.tenant).await.unwrap();
    for chat in [&kept, &chat] {
        chat.send_many("some words", 30).await;
    }
    chat.expect_to_find("words", &(1..=30).collect::<Vec<_>>())
        .await;
    chat.delete().await;
    assert!(matches!(chat.read(3).await, Err(Error::Gone)));
    assert!(matches!(chat.send("too late").await, Err(Error::Gone)));
    assert!(matches!(chat.rename("too late").await, Err(Error::Gone)));
    assert!(matches!(chat.search("words").await, Err(Error::Gone)));
    expect_gone(&system, &chat).await;
    assert_eq!(kept.count().await, 30);
    kept.expect_to_find("words", &(1..=30).collect::<Vec<_>>())
        .await;
    system.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleting_an_application_deletes_its_chats_and_messages() {
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let (chat, neighbour) = (system.create_chat().await, system.create_chat().await);
    let second = Chat::create(system.ops(), chat.tenant).await.unwrap();
    for chat in [&chat, &second, &neighbour] {
        chat.send_many("some words", 10).await;
    }
    neighbour
        .expect_to_find("words", &(1..=10).collect::<Vec<_>>())
        .await;
    system.ops().delete_application(chat.tenant).await.unwrap();
    for chat in [&chat, &second] {
        assert!(chat.read(3).await.is_err());
        // A caller who was authenticated before may still get an answer, but the message is not kept.
        let _ = chat.send("too late").await;
    }
    let app = chat.tenant.app();
    let ports = &system.embedded.worker_ports;
    eventually(
        TIMEOUT,
        || async {
            let digests = ports.search.digests(None, 1_000).await.unwrap();
            digests.iter().all(|(key, _)| key.app != app)
        },
        |is_gone| *is_gone,
    )
    .await;
    assert_eq!(neighbour.count().await, 10);
    neighbour
        .expect_to_find("words", &(1..=10).collect::<Vec<_>>())
        .await;
    system.expect_exact_counts().await;
    system.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reader_that_follows_a_busy_chat_misses_no_message() {
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let chat = system.create_chat().await;
    let clients: Vec<_> = (0..8)
        .map(|_| {
            let chat = chat.clone();
            tokio::spawn(async move { chat.send_many("at once", 40).await })
        })
        .collect();
    let (mut seen, mut after) = (Vec::new(), 0);
    let window = |after| {
        chat.ops
            .messages(chat.tenant, chat.number, Window::After(after), 7)
    };
    while after < 320 {
        let page = window(after).await.unwrap();
        let numbers = page.data.iter().map(|message| message.number.get());
        seen.extend(numbers.filter(|number| *number <= page.complete_through));
        after = page.complete_through;
        tokio::task::yield_now().await;
    }
    assert_eq!(seen, (1..=320).collect::<Vec<_>>());
    for client in clients {
        client.await.unwrap();
    }
    system.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stop_finishes_the_published_commands() {
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let chat = system.create_chat().await;
    let clients: Vec<_> = (0..200)
        .map(|_| {
            let chat = chat.clone();
            tokio::spawn(async move { chat.send("just in time").await })
        })
        .collect();
    eventually(TIMEOUT, || chat.count(), |count| *count > 0).await;
    // Every message is answered before the stop, but rows may still wait to be indexed.
    let mut stored = Vec::new();
    for result in join_all(clients).await {
        match result.unwrap() {
            Ok(accepted) => stored.push(accepted.number.get()),
            Err(error) => assert!(is_outcome_unknown(&error), "{error}"),
        }
    }
    system.stop().await;
    let system = System::start(dir.path()).await;
    let chat = chat.after_restart(&system);
    for number in &stored {
        chat.read(*number).await.unwrap();
    }
    assert_eq!(chat.count().await, stored.len() as u64);
    // The stop also finished indexing, so the messages are found immediately after the restart.
    let found = chat.search("time").await.unwrap();
    assert_eq!(found.len(), 100.min(stored.len()));
    system.stop().await;
}

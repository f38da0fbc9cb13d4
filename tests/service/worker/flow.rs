//! Normal use, through `Ops`, queue, worker, store and index.

use crate::system::TIMEOUT;
use crate::worker::system::{Chat, System, is_outcome_unknown};
use futures::future::join_all;
use model::command::Queue;
use model::error::Error;
use ports::Window;
use std::collections::BTreeSet;
use telemetry::metrics;
use testkit::eventually::eventually;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_time_until_a_command_is_stored_or_indexed_is_measured() {
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let chat = system.create_chat().await;
    chat.send("words to find").await.unwrap();
    chat.expect_to_find("words", &[1]).await;
    system.stop().await;
    let text = metrics::render();
    for queue in [Queue::Chats, Queue::Messages, Queue::Indexing].map(Queue::name) {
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
async fn messages_of_deleted_chats_and_applications_are_removed_from_the_index() {
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let (kept, first) = (system.create_chat().await, system.create_chat().await);
    let deleted = Chat::create(system.ops(), kept.tenant).await.unwrap();
    let second = Chat::create(system.ops(), first.tenant).await.unwrap();
    for chat in [&kept, &deleted, &first, &second] {
        chat.send_many("some words", 3).await;
        chat.expect_to_find("words", &[1, 2, 3]).await;
    }
    deleted.delete().await;
    system.ops().delete_application(first.tenant).await.unwrap();
    // A caller who was authenticated before may still get an answer, but the message is not kept.
    let _ = first.send("too late").await;
    assert!(first.read(3).await.is_err());
    let index = &system.embedded.worker_ports.search;
    let indexed_chats = async || {
        let digests = index.digests(None, 10).await.unwrap();
        Vec::from_iter(digests.iter().map(|(key, _)| (key.app, key.number)))
    };
    let expected = [(kept.tenant.app(), kept.number)];
    eventually(TIMEOUT, indexed_chats, |chats| *chats == expected).await;
    assert_eq!(kept.count().await, 3);
    kept.expect_to_find("words", &[1, 2, 3]).await;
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
            .messages(chat.tenant, chat.number, None, Window::After(after), 7)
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

//! Failing backends: callers get the correct error, no command is executed partially, and the
//! worker recovers without a restart.

#![expect(clippy::disallowed_types, reason = "no callers share these semaphores")]

use crate::system::TIMEOUT;
use crate::worker::system::{Chat, System, is_outcome_unknown};
use adapters::{Embedded, database_file};
use async_trait::async_trait;
use futures::future::join_all;
use model::command::IndexRows;
use model::error::{Error, Result};
use model::rows::{ExistingRows, Keys, Plan};
use model::{AppId, ChatKey, IdempotencyKey, MessageKey, Millis, Name, Number, Uid};
use ports::{Digest, Hits, IndexEntry, IndexWrite, Planner, Search, SearchRequest, Writer};
use sqlx::{Connection, SqliteConnection};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use testkit::eventually::eventually;

/// A writer that can be unavailable, panics on the message "panic" and refuses the message
/// "refuse".
struct FaultyWriter {
    writer: Arc<dyn Writer>,
    unavailable: Arc<AtomicBool>,
}

fn contains_message(plan: &Plan, text: &str) -> bool {
    let mut contents = plan
        .new_messages
        .iter()
        .filter_map(|row| row.content.as_ref());
    contents.any(|content| content.as_str() == text)
}

#[async_trait]
impl Writer for FaultyWriter {
    async fn apply(&self, keys: &Keys, plan: &Planner<'_>) -> Result<Plan> {
        if self.unavailable.load(Ordering::Relaxed) {
            return Err(Error::unavailable("database", "unavailable"));
        }
        let refused = AtomicBool::new(false);
        let plan_or_refuse = |existing: &ExistingRows| {
            let plan = plan(existing);
            assert!(!contains_message(&plan, "panic"), "a bug");
            if contains_message(&plan, "refuse") {
                refused.store(true, Ordering::Relaxed);
                return Plan::default();
            }
            plan
        };
        let applied = self.writer.apply(keys, &plan_or_refuse).await?;
        if refused.load(Ordering::Relaxed) {
            Err(Error::Refused("the content".into()))
        } else {
            Ok(applied)
        }
    }
}

/// An index that can be unavailable.
struct FaultyIndex {
    search: Arc<dyn Search>,
    unavailable: Arc<AtomicBool>,
}

#[async_trait]
impl Search for FaultyIndex {
    async fn write(&self, writes: &[IndexWrite]) -> Result<Vec<Result<()>>> {
        if self.unavailable.load(Ordering::Relaxed) {
            Err(Error::unavailable("index", "unavailable"))
        } else {
            self.search.write(writes).await
        }
    }
    async fn query(&self, request: &SearchRequest) -> Result<Hits> {
        self.search.query(request).await
    }
    async fn version(&self, key: MessageKey, uid: Uid) -> Result<Option<u64>> {
        self.search.version(key, uid).await
    }
    async fn digests(&self, after: Option<ChatKey>, limit: u32) -> Result<Vec<(ChatKey, Digest)>> {
        self.search.digests(after, limit).await
    }
    async fn expunge(&self) -> Result<()> {
        Ok(())
    }

    async fn entries(&self, chat: ChatKey, after: u64, limit: u32) -> Result<Vec<IndexEntry>> {
        self.search.entries(chat, after, limit).await
    }
    async fn ready(&self) -> Result<()> {
        self.search.ready().await
    }
}

fn with_faulty_writer(unavailable: &Arc<AtomicBool>) -> impl FnOnce(&mut Embedded) + use<> {
    let unavailable = unavailable.clone();
    move |embedded| {
        let writer = embedded.worker_ports.writer.clone();
        embedded.worker_ports.writer = Arc::new(FaultyWriter {
            writer,
            unavailable,
        });
    }
}

fn with_faulty_index(unavailable: &Arc<AtomicBool>) -> impl FnOnce(&mut Embedded) + use<> {
    let unavailable = unavailable.clone();
    move |embedded| {
        let search = embedded.worker_ports.search.clone();
        embedded.worker_ports.search = Arc::new(FaultyIndex {
            search,
            unavailable,
        });
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_panic_is_reported_at_once_and_the_worker_continues() {
    let dir = tempfile::tempdir().unwrap();
    let unavailable = Arc::default();
    let system = System::start_with(dir.path(), None, with_faulty_writer(&unavailable)).await;
    let chat = system.create_chat().await;
    for round in 0..3 {
        let started = std::time::Instant::now();
        let error = chat.send("panic").await.unwrap_err();
        let Error::OutcomeUnknown {
            number: Some(number),
            uid: Some(_),
        } = error
        else {
            panic!("unexpected error: {error:?}");
        };
        assert_eq!(number.get(), round * 2 + 1);
        assert!(
            started.elapsed().as_secs() < 4,
            "the error is returned before the deadline"
        );
        let stored = chat.send("something else").await.unwrap();
        assert_eq!(stored.number.get(), round * 2 + 2);
    }
    assert_eq!(chat.count().await, 3);
    system.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_of_an_unknown_application_is_not_acknowledged() {
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let unknown = model::testing::tenant(AppId::from_random(7));
    let error = Chat::create(system.ops(), unknown).await.err().unwrap();
    let expected = "internal error: the database does not contain its application";
    assert_eq!(error.to_string(), expected);
    system.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_application_keeps_a_row_without_its_name_and_salt() {
    let dir = tempfile::tempdir().unwrap();
    let system = System::start(dir.path()).await;
    let name = Name::parse("a secret project").unwrap();
    let key = IdempotencyKey::parse("once").unwrap();
    let created = system.ops().create_application(name, Some(key)).await;
    let token = created.unwrap().application.token;
    let tenant = system.authenticate(token.as_str()).await;
    system.ops().delete_application(tenant).await.unwrap();
    system.stop().await;

    let address = format!("sqlite://{}", database_file(dir.path()).display());
    let mut database = SqliteConnection::connect(&address).await.unwrap();
    let sql = "SELECT name, idem_salt, idem_fingerprint FROM applications";
    let rows: Vec<(String, Vec<u8>, Option<Vec<u8>>)> =
        sqlx::query_as(sql).fetch_all(&mut database).await.unwrap();
    assert_eq!(rows, [(String::new(), vec![0; 32], None)]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refused_message_returns_an_error_and_delays_no_others() {
    let dir = tempfile::tempdir().unwrap();
    let unavailable = Arc::default();
    let system = System::start_with(dir.path(), None, with_faulty_writer(&unavailable)).await;
    let chat = system.create_chat().await;
    let results = join_all((0..60).map(|n| {
        let text = if n % 20 == 7 { "refuse" } else { "fine" };
        let chat = chat.clone();
        async move { (n, chat.send(text).await) }
    }));
    for (n, result) in results.await {
        match result {
            Ok(_) => assert_ne!(n % 20, 7),
            Err(Error::Refused(why)) => {
                assert_eq!(n % 20, 7);
                assert_eq!(why, "the content");
            }
            Err(other) => panic!("unexpected error: {other}"),
        }
    }
    assert_eq!(chat.count().await, 57);
    system.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unavailable_store_is_reported_and_used_again_once_it_recovers() {
    let dir = tempfile::tempdir().unwrap();
    let unavailable = Arc::new(AtomicBool::new(false));
    let system = System::start_with(dir.path(), None, with_faulty_writer(&unavailable)).await;
    let chat = system.create_chat().await;
    chat.send("before").await.unwrap();
    unavailable.store(true, Ordering::Relaxed);
    // However long the outage lasts, the back-off of the worker never turns this error into
    // `OutcomeUnknown`.
    for _ in 0..9 {
        let error = chat
            .send_with_key("meanwhile", Some("key"))
            .await
            .unwrap_err();
        assert!(
            matches!(
                error,
                Error::Unavailable {
                    component: "database",
                    ..
                }
            ),
            "{error:?}"
        );
    }
    assert_eq!(chat.count().await, 1);
    unavailable.store(false, Ordering::Relaxed);
    let send = || chat.send_with_key("meanwhile", Some("key"));
    eventually(TIMEOUT, send, Result::is_ok).await.unwrap();
    assert_eq!(chat.count().await, 2);
    system.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unavailable_index_delays_no_writes_and_catches_up() {
    let dir = tempfile::tempdir().unwrap();
    let unavailable = Arc::new(AtomicBool::new(true));
    let system = System::start_with(dir.path(), None, with_faulty_index(&unavailable)).await;
    let chat = system.create_chat().await;
    let expected = chat.send_many("words to find", 50).await;
    assert_eq!(chat.search("words").await.unwrap(), [0_u64; 0]);
    unavailable.store(false, Ordering::Relaxed);
    chat.expect_to_find("words", &expected).await;
    let waiting = async || system.embedded.dirty.len();
    eventually(TIMEOUT, waiting, |rows| *rows == 0).await;
    system.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rows_whose_index_keys_were_dropped_are_indexed_by_a_comparison() {
    let dir = tempfile::tempdir().unwrap();
    let unavailable = Arc::new(AtomicBool::new(false));
    let system = System::start_with(dir.path(), None, with_faulty_index(&unavailable)).await;
    let chat = system.create_chat().await;
    chat.send("the first").await.unwrap();
    chat.expect_to_find("first", &[1]).await;
    unavailable.store(true, Ordering::Relaxed);
    let expected = chat.send_many("words to find", 50).await;
    let key = ChatKey {
        app: chat.tenant.app(),
        number: chat.number,
    };
    // Keys of rows that do not exist. There are too many, so `dirty` drops all its keys.
    let many = (1_000..150_000).map(|n| key.message(Number::new(n).unwrap()));
    system.embedded.dirty.add(IndexRows {
        rows: many.collect(),
        bytes: 0,
        is_bulk: false,
        accepted_at: Millis::new(0),
    });
    assert!(system.embedded.dirty.len() < 1_000_000);
    unavailable.store(false, Ordering::Relaxed);
    chat.expect_to_find("words", &expected).await;
    system.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_disk_refuses_messages_until_there_is_space_again() {
    let dir = tempfile::tempdir().unwrap();
    let system = System::start_with(dir.path(), Some(150), |_| {}).await;
    let chat = system.create_chat().await;
    let text = "words ".repeat(500);
    let mut stored = 0;
    for max_pages in [210, 270, 100_000] {
        let mut refused = 0;
        while refused < 5 {
            match chat.send(&text).await {
                Ok(_) => stored += 1,
                Err(
                    error @ Error::Unavailable {
                        component: "database",
                        ..
                    },
                ) => {
                    assert!(error.to_string().contains("disk is full"), "{error}");
                    refused += 1;
                }
                // Reserving numbers needs disk space as well.
                Err(Error::Unavailable {
                    component: "numbers",
                    ..
                }) => refused += 1,
                Err(other) => panic!("unexpected error: {other:?}"),
            }
        }
        assert_eq!(chat.count().await, stored, "messages can still be read");
        assert_eq!(chat.page(0).await.data.len() as u64, stored.min(100));
        system.embedded.set_max_pages(max_pages).await.unwrap();
        let send = || chat.send("space");
        eventually(TIMEOUT, send, Result::is_ok).await.unwrap();
        stored += 1;
        assert_eq!(chat.count().await, stored);
        system.expect_exact_counts().await;
    }
    system.stop().await;
}

/// A writer that waits while the test holds the permit.
struct BlockedWriter {
    writer: Arc<dyn Writer>,
    semaphore: Arc<tokio::sync::Semaphore>,
}

#[async_trait]
impl Writer for BlockedWriter {
    async fn apply(&self, keys: &Keys, plan: &Planner<'_>) -> Result<Plan> {
        let _permit = self.semaphore.acquire().await.expect("never closed");
        self.writer.apply(keys, plan).await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_retry_returns_the_message_that_was_stored_after_its_deadline() {
    let dir = tempfile::tempdir().unwrap();
    let semaphore = Arc::new(tokio::sync::Semaphore::new(1));
    let writer_semaphore = semaphore.clone();
    let system = System::start_with(dir.path(), None, move |embedded| {
        let writer = embedded.worker_ports.writer.clone();
        embedded.worker_ports.writer = Arc::new(BlockedWriter {
            writer,
            semaphore: writer_semaphore,
        });
    })
    .await;
    let chat = system.create_chat().await;
    let permit = semaphore.acquire().await.unwrap();
    let error = chat
        .send_with_key("in time?", Some("key"))
        .await
        .unwrap_err();
    assert!(is_outcome_unknown(&error), "{error:?}");
    let retry = tokio::spawn({
        let chat = chat.clone();
        async move { chat.send_with_key("in time?", Some("key")).await }
    });
    drop(permit);
    let accepted = retry.await.unwrap().unwrap();
    assert_eq!(accepted.number.get(), 1);
    eventually(TIMEOUT, || chat.count(), |count| *count == 1).await;
    assert_eq!(chat.send("the next").await.unwrap().number.get(), 2);
    assert_eq!(chat.count().await, 2);
    system.stop().await;
}

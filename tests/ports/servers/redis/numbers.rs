//! Conformance tests of `RedisNumbers`, with blocks of several sizes from SQLite, and with blocks
//! from MySQL.

use super::Shared;
use crate::conformance;
use adapters::redis::RedisNumbers;
use adapters::sql::{SqlStore, open_sqlite};
use async_trait::async_trait;
use futures::future::join_all;
use model::error::{Error, Result};
use model::{AppId, ExternalKey, Fingerprint, Number, Scope, TenantId, Uid};
use ports::{Block, BlockRequest, NumberGrant, Numbers, Sequences, StoredRequest, UnusedNumbers};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;
use testkit::eventually::eventually;

/// Long enough that a slow machine can repeat a claim while it is still in flight.
const PUBLISH_DEADLINE: Duration = Duration::from_secs(3);

macro_rules! promises {
    ($($promise:ident),* $(,)?) => {
        promises!(@in blocks_of_one, 1, $($promise),*);
        promises!(@in blocks_of_seven, 7, $($promise),*);
        promises!(@in blocks_of_256, 256, $($promise),*);
    };
    (@in $blocks:ident, $size:literal, $($promise:ident),*) => {
        mod $blocks {
            use super::*;
            $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn $promise() {
                let Some(shared) = Shared::new() else { return };
                let dir = tempfile::tempdir().unwrap();
                let store = open_sqlite(&dir.path().join("chat.db"), None).await.unwrap();
                let sequences = Arc::new(store.clone());
                let server = shared.open();
                let open = move || -> Arc<dyn Numbers> {
                    let (server, sequences) = (server.clone(), sequences.clone());
                    Arc::new(RedisNumbers::new(server, sequences, $size, PUBLISH_DEADLINE))
                };
                conformance::numbers::$promise(Box::new(open)).await;
                store.close().await;
            })*
        }
    };
}

crate::promises_of_numbers!(promises);
promises!(@in remembering, 7, during_a_deletion_a_chat_counts_as_live_for_one_second);

mod blocks_of_mysql {
    use super::*;
    use crate::servers::mysql::database::Database;
    use testkit::servers;

    macro_rules! promises {
        ($($promise:ident),* $(,)?) => {
            $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn $promise() {
                let Some(shared) = Shared::new() else { return };
                let Some(database) = Database::new(servers::MYSQL).await else { return };
                let store = database.store();
                let sequences = Arc::new(store.clone());
                let server = shared.open();
                let open = move || -> Arc<dyn Numbers> {
                    let (server, sequences) = (server.clone(), sequences.clone());
                    Arc::new(RedisNumbers::new(server, sequences, 7, PUBLISH_DEADLINE))
                };
                conformance::numbers::$promise(Box::new(open)).await;
                store.close().await;
            })*
        };
    }

    crate::promises_of_numbers!(promises);
}

/// `Sequences` on SQLite that counts reservations. With `first_hangs` the first reservation returns
/// only after `resume`, and with `unavailable` all reservations fail.
struct CountingSequences {
    inner: SqlStore,
    reservations: AtomicUsize,
    first_hangs: bool,
    resume: tokio::sync::Notify,
    unavailable: AtomicBool,
}

impl CountingSequences {
    fn new(inner: SqlStore, first_hangs: bool) -> Arc<Self> {
        Arc::new(Self {
            inner,
            reservations: AtomicUsize::new(0),
            first_hangs,
            resume: tokio::sync::Notify::new(),
            unavailable: AtomicBool::new(false),
        })
    }
}

#[async_trait]
impl Sequences for CountingSequences {
    async fn reserve(&self, requests: &[BlockRequest]) -> Result<Vec<Block>> {
        if self.unavailable.load(Ordering::SeqCst) {
            return Err(Error::unavailable("database", "unavailable for a test"));
        }
        let earlier = self
            .reservations
            .fetch_add(requests.len(), Ordering::SeqCst);
        if earlier == 0 && self.first_hangs {
            let blocks = self.inner.reserve(requests).await;
            self.resume.notified().await;
            return blocks;
        }
        self.inner.reserve(requests).await
    }

    async fn high(&self, scope: Scope) -> Result<u64> {
        self.inner.high(scope).await
    }

    async fn give_back(&self, _: &[UnusedNumbers]) -> Result<()> {
        panic!("processes that share blocks do not give numbers back")
    }

    async fn bind_external_key(&self, _: TenantId, _: &ExternalKey, _: Number) -> Result<Number> {
        unreachable!("numbers bind no keys")
    }

    async fn bind_chat(
        &self,
        _: TenantId,
        _: Uid,
        _: Number,
        _: Fingerprint,
    ) -> Result<StoredRequest> {
        panic!("`Numbers` does not bind chats")
    }
}

async fn take(numbers: &RedisNumbers, scope: Scope) -> u64 {
    match numbers.take(scope, None).await {
        Ok(NumberGrant::Given(number)) => number.get(),
        other => panic!("expected a number, got {other:?}"),
    }
}

/// Takes numbers in 16 tasks per process, `each` numbers in every task. Returns all of them,
/// sorted.
async fn take_together(processes: [Arc<RedisNumbers>; 2], scope: Scope, each: usize) -> Vec<u64> {
    let tasks = processes.iter().cycle().take(32).map(|numbers| {
        let numbers = numbers.clone();
        tokio::spawn(async move {
            let mut taken = Vec::new();
            for _ in 0..each {
                let number = take(&numbers, scope).await;
                assert!(
                    taken.last().is_none_or(|last| *last < number),
                    "{number} after {taken:?}"
                );
                taken.push(number);
            }
            taken
        })
    });
    let taken = join_all(tasks).await;
    let mut all: Vec<u64> = taken
        .into_iter()
        .flat_map(|taken| taken.expect("numbers rise"))
        .collect();
    all.sort_unstable();
    all
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_processes_skip_no_number_and_reserve_no_extra_block() {
    let Some(shared) = Shared::new() else { return };
    let dir = tempfile::tempdir().unwrap();
    let store = open_sqlite(&dir.path().join("chat.db"), None)
        .await
        .unwrap();
    let sequences = CountingSequences::new(store.clone(), false);
    let process = || {
        let numbers = RedisNumbers::new(shared.open(), sequences.clone(), 64, PUBLISH_DEADLINE);
        Arc::new(numbers)
    };
    let (one, other) = (process(), process());
    let scope = Scope::Chats(AppId::from_random(rand::random()));
    let all = take_together([one.clone(), other.clone()], scope, 1).await;
    assert_eq!(all, (1..=32).collect::<Vec<_>>());
    one.close().await.unwrap();
    other.close().await.unwrap();
    // The 32nd number uses up half of the block, and exactly one of all callers reserved the next
    // block early.
    assert_eq!(sequences.reservations.load(Ordering::SeqCst), 2);
    let all = take_together([one.clone(), other.clone()], scope, 40).await;
    assert_eq!(all, (33..=32 * 41).collect::<Vec<_>>());
    one.close().await.unwrap();
    other.close().await.unwrap();
    assert!(sequences.high(scope).await.unwrap() <= 32 * 41 + 2 * 64);
    store.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_process_that_hangs_while_it_reserves_delays_others_by_one_second() {
    let Some(shared) = Shared::new() else { return };
    let dir = tempfile::tempdir().unwrap();
    let store = open_sqlite(&dir.path().join("chat.db"), None)
        .await
        .unwrap();
    let sequences = CountingSequences::new(store.clone(), true);
    let hanging = RedisNumbers::new(shared.open(), sequences.clone(), 8, PUBLISH_DEADLINE);
    let scope = Scope::Chats(AppId::from_random(rand::random()));
    let refused = hanging.take(scope, None).await;
    assert!(matches!(refused, Err(Error::Busy(_))), "{refused:?}");
    // The block of the hanging process is lost, and its lease has expired by now.
    let other = RedisNumbers::new(shared.open(), Arc::new(store.clone()), 8, PUBLISH_DEADLINE);
    assert_eq!(take(&other, scope).await, 9);
    other.close().await.unwrap();
    store.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reserved_block_that_counts_as_assigned_is_never_used() {
    let Some(shared) = Shared::new() else { return };
    let dir = tempfile::tempdir().unwrap();
    let store = open_sqlite(&dir.path().join("chat.db"), None)
        .await
        .unwrap();
    let sequences = CountingSequences::new(store.clone(), true);
    let numbers = RedisNumbers::new(shared.open(), sequences.clone(), 8, PUBLISH_DEADLINE);
    let scope = Scope::Chats(AppId::from_random(rand::random()));
    let give_up_the_block = async {
        let timeout = std::time::Duration::from_secs(10);
        let high = async || sequences.high(scope).await.unwrap();
        eventually(timeout, high, |high| *high == 8).await;
        let last = async || numbers.last_assigned_in(&[scope]).await.unwrap();
        eventually(timeout, last, |last| *last == [None]).await;
        sequences.resume.notify_one();
    };
    assert_eq!(tokio::join!(take(&numbers, scope), give_up_the_block).0, 9);
    numbers.close().await.unwrap();
    store.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn while_sql_is_unavailable_numbers_are_given_until_the_block_is_used_up() {
    let Some(shared) = Shared::new() else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let store = open_sqlite(&dir.path().join("chat.db"), None)
        .await
        .unwrap();
    let sequences = CountingSequences::new(store.clone(), false);
    let numbers = RedisNumbers::new(shared.open(), sequences.clone(), 8, PUBLISH_DEADLINE);
    let scope = Scope::Chats(AppId::from_random(rand::random()));
    assert_eq!(take(&numbers, scope).await, 1);
    sequences.unavailable.store(true, Ordering::SeqCst);
    for expected in 2..=8 {
        assert_eq!(take(&numbers, scope).await, expected);
    }
    let refused = numbers.take(scope, None).await;
    let unavailable = matches!(refused, Err(Error::Unavailable { .. } | Error::Busy(_)));
    assert!(unavailable, "{refused:?}");
    sequences.unavailable.store(false, Ordering::SeqCst);
    // The failed reservation still holds the lease for up to a second, and this call waits for it.
    assert_eq!(take(&numbers, scope).await, 9);
    numbers.close().await.unwrap();
    store.close().await;
}

/// Redis keeps a record for every chat in which numbers were given.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_record_is_small_enough_for_the_compact_form() {
    let Some(shared) = Shared::new() else { return };
    let dir = tempfile::tempdir().unwrap();
    let store = open_sqlite(&dir.path().join("chat.db"), None)
        .await
        .unwrap();
    let numbers = RedisNumbers::new(shared.open(), Arc::new(store.clone()), 8, PUBLISH_DEADLINE);
    let app = AppId::from_random(rand::random());
    take(&numbers, Scope::Chats(app)).await;
    let client = redis::Client::open(shared.url.as_str()).unwrap();
    let key = format!("{}:seq:{{{}}}:{}", shared.prefix, app.get() % 64, app.get());
    let mut encoding = redis::cmd("OBJECT");
    encoding.arg("ENCODING").arg(key);
    let encoding: String = encoding
        .query(&mut client.get_connection().unwrap())
        .unwrap();
    assert_eq!(encoding, "listpack");
    numbers.close().await.unwrap();
    store.close().await;
}

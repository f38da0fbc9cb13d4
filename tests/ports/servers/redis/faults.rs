//! No number is given twice, and numbers keep rising, however Redis fails.

use super::private_redis::PrivateRedis;
use adapters::redis::{RedisLimiter, RedisNumbers};
use adapters::sql::{SqlStore, open_sqlite};
use model::error::Error;
use model::rates::Rate;
use model::{AppId, ChatKey, Fingerprint, Millis, Number, Scope, State, Uid};
use ports::{IdempotencyClaim, Limiter, NumberGrant, Numbers, Sequences, UnusedNumbers};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tempfile::TempDir;

const TIMEOUT: Duration = Duration::from_secs(30);
const BLOCK: u32 = 16;

struct Fixture {
    redis: PrivateRedis,
    store: SqlStore,
    numbers: RedisNumbers,
    scope: Scope,
    last: u64,
    _dir: TempDir,
}

impl Fixture {
    async fn new() -> Option<Self> {
        let redis = PrivateRedis::start().await?;
        let dir = tempfile::tempdir().expect("a directory");
        let store = open_sqlite(&dir.path().join("chat.db"), None)
            .await
            .expect("a new store");
        let deadline = Duration::from_secs(3);
        let numbers = RedisNumbers::new(redis.open(), Arc::new(store.clone()), BLOCK, deadline);
        Some(Self {
            redis,
            store,
            numbers,
            scope: Scope::Chats(AppId::from_random(rand::random())),
            last: 0,
            _dir: dir,
        })
    }

    async fn take(&mut self, count: u32) {
        for _ in 0..count {
            let taken = self.numbers.take(self.scope, None).await;
            self.check_rising(taken.expect("a number is given"));
        }
    }

    /// Retries until Redis is available again, and takes one number.
    async fn take_when_available(&mut self) {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            match self.numbers.take(self.scope, None).await {
                Ok(taken) => return self.check_rising(taken),
                Err(Error::Unavailable { .. } | Error::Busy(_)) if Instant::now() < deadline => {
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
                Err(error) => panic!("unexpected error while Redis starts: {error}"),
            }
        }
    }

    fn check_rising(&mut self, taken: NumberGrant) {
        let NumberGrant::Given(number) = taken else {
            panic!("expected a number, got {taken:?}");
        };
        assert!(number.get() > self.last, "{number} after {}", self.last);
        self.last = number.get();
    }

    async fn high(&self) -> u64 {
        self.store.high(self.scope).await.expect("high")
    }

    async fn last_assigned(&self) -> u64 {
        let last = self.numbers.last_assigned(self.scope).await;
        last.expect("reads succeed without Redis")
    }

    /// If Redis has no record of the scope, or one that is not trusted, `last_assigned` answers
    /// with an upper bound from SQL.
    async fn check_last_given(&self) {
        let bound = self.last_assigned().await;
        assert!(self.last <= bound, "{bound} is below {}", self.last);
        assert!(bound <= self.high().await);
    }

    /// Checks that every given number was reserved in SQL, so that later blocks start above it, and
    /// closes everything.
    async fn end(self) {
        assert!(self.last <= self.high().await);
        self.numbers.close().await.expect("close");
        self.store.close().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_number_is_given_twice_after_redis_is_flushed() {
    let Some(mut fixture) = Fixture::new().await else {
        return;
    };
    for round in 0..5 {
        fixture.take(BLOCK / 2 + round).await;
        fixture.redis.command(&["FLUSHALL"]).unwrap();
        fixture.check_last_given().await;
    }
    fixture.take(1).await;
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_number_is_given_twice_after_redis_restarts_with_older_data() {
    let Some(mut fixture) = Fixture::new().await else {
        return;
    };
    // Numbers given after the snapshot: first within the block that it contains, then beyond that
    // block.
    for further in [3, 5 * BLOCK] {
        fixture.take(2).await;
        fixture.redis.command(&["SAVE"]).unwrap();
        fixture.take(further).await;
        fixture.redis.kill();
        fixture.redis.start_again().await;
        fixture.check_last_given().await;
        fixture.take_when_available().await;
        fixture.take(BLOCK).await;
    }
    fixture.end().await;
}

/// A replica that lacks the last numbers becomes the primary, and later the old primary again. Its
/// process runs all the time, and its data are those of the replica.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_number_is_given_twice_after_a_failover_to_a_replica_and_back() {
    let Some(mut fixture) = Fixture::new().await else {
        return;
    };
    let copy = |redis: &PrivateRedis, from: &str, to: &str| {
        let script = format!(
            "for _, key in ipairs(redis.call('KEYS', '{from}*')) do \
             redis.call('COPY', key, '{to}' .. string.sub(key, {}), 'REPLACE') end",
            from.len() + 1
        );
        redis.command(&["EVAL", &script, "0"]).unwrap();
    };
    for _ in 0..3 {
        fixture.take(2).await;
        copy(&fixture.redis, "test", "older");
        fixture.take(3).await;
        for address in [["127.0.0.1", "1"], ["NO", "ONE"]] {
            let command = [&["REPLICAOF"][..], &address].concat();
            fixture.redis.command(&command).unwrap();
        }
        copy(&fixture.redis, "older", "test");
        fixture.take_when_available().await;
    }
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_number_is_given_twice_after_redis_is_replaced_by_an_empty_one() {
    let Some(mut fixture) = Fixture::new().await else {
        return;
    };
    for _ in 0..3 {
        fixture.take(BLOCK + 3).await;
        fixture.redis.kill();
        fixture.redis.delete_data();
        fixture.redis.start_again().await;
        fixture.take_when_available().await;
    }
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_number_is_given_twice_after_the_database_has_lost_blocks() {
    let Some(mut fixture) = Fixture::new().await else {
        return;
    };
    for redis_restarts in [false, true] {
        fixture.take(20 * BLOCK).await;
        fixture.numbers.close().await.unwrap();
        let lost = UnusedNumbers {
            scope: fixture.scope,
            last: 1,
            block_end: fixture.high().await,
        };
        fixture.store.give_back(&[lost]).await.unwrap();
        if redis_restarts {
            fixture.redis.command(&["SAVE"]).unwrap();
            fixture.redis.kill();
            fixture.redis.start_again().await;
            fixture.take_when_available().await;
        }
        fixture.take(3 * BLOCK).await;
    }
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_chat_must_be_marked_again_after_a_flush_and_its_numbers_continue() {
    let Some(mut fixture) = Fixture::new().await else {
        return;
    };
    let chat = ChatKey {
        app: AppId::from_random(rand::random()),
        number: Number::new(1).unwrap(),
    };
    fixture.scope = Scope::Messages(chat);
    fixture.numbers.mark(chat, State::Live).await;
    fixture.take(3).await;
    fixture.redis.command(&["FLUSHALL"]).unwrap();
    let taken = fixture.numbers.take(fixture.scope, None).await.unwrap();
    assert_eq!(taken, NumberGrant::UnknownChat);
    fixture.numbers.mark(chat, State::Live).await;
    fixture.take(3).await;
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_chat_does_not_count_as_live_in_an_older_copy_of_the_data() {
    let Some(mut fixture) = Fixture::new().await else {
        return;
    };
    let app = AppId::from_random(rand::random());
    let [deleted, live] = [1, 2].map(|number| app.chat(Number::new(number).unwrap()));
    for chat in [deleted, live] {
        fixture.numbers.mark(chat, State::Live).await;
    }
    fixture.redis.command(&["SAVE"]).unwrap();
    fixture.numbers.mark(deleted, State::Deleted).await;
    fixture.redis.kill();
    fixture.redis.start_again().await;
    let taken = fixture.numbers.take(Scope::Messages(deleted), None).await;
    assert_eq!(taken.unwrap(), NumberGrant::UnknownChat);
    fixture.numbers.mark(live, State::Live).await;
    fixture.scope = Scope::Messages(live);
    fixture.take(1).await;
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn while_redis_is_unavailable_no_number_is_given_and_the_last_one_can_be_read() {
    let Some(mut fixture) = Fixture::new().await else {
        return;
    };
    fixture.take(3).await;
    for suspended in [true, false] {
        if suspended {
            fixture.redis.pause();
        } else {
            fixture.redis.kill();
        }
        for _ in 0..3 {
            let refused = fixture.numbers.take(fixture.scope, None).await;
            let Err(Error::Unavailable {
                component: "redis",
                source,
            }) = refused
            else {
                panic!("expected `Unavailable`, got {refused:?}");
            };
            assert!(
                source.to_string().contains(&fixture.redis.url()),
                "{source}"
            );
            assert!(fixture.last_assigned().await >= fixture.last);
        }
        if suspended {
            fixture.redis.resume();
        } else {
            fixture.redis.start_again().await;
        }
        fixture.take_when_available().await;
        fixture.take(BLOCK).await;
        assert_eq!(fixture.last_assigned().await, fixture.last);
    }
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_confirm_that_redis_cannot_record_at_first_is_recorded_later() {
    let Some(fixture) = Fixture::new().await else {
        return;
    };
    let claim = IdempotencyClaim {
        uid: Uid::from_digest(rand::random()),
        fingerprint: Fingerprint::of(&[b"body"]),
        now: Millis::new(0),
    };
    let take = || fixture.numbers.take(fixture.scope, Some(claim));
    let command = |words: &[&str]| fixture.redis.command(words).unwrap();
    let taken = take().await.unwrap();
    let NumberGrant::Given(number) = taken else {
        panic!("expected a number, got {taken:?}");
    };
    // With its memory full, Redis refuses to write.
    command(&["CONFIG", "SET", "maxmemory", "1"]);
    fixture.numbers.settle(fixture.scope, claim.uid, number);
    let deadline = Instant::now() + TIMEOUT;
    while !format!("{:?}", command(&["INFO", "errorstats"])).contains("errorstat_OOM") {
        assert!(Instant::now() < deadline, "no write was refused");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    command(&["CONFIG", "SET", "maxmemory", "0"]);
    fixture.numbers.close().await.unwrap();
    assert_eq!(take().await.unwrap(), NumberGrant::Replay(number));
    fixture.end().await;
}

/// Takes numbers until `stopped` is set. Each number must be higher than every number returned to
/// any task before the request started.
async fn take_until(
    stopped: Arc<AtomicBool>,
    numbers: Arc<RedisNumbers>,
    scope: Scope,
    highest: Arc<AtomicU64>,
) -> Vec<u64> {
    let mut all = Vec::new();
    while !stopped.load(Ordering::SeqCst) {
        let before = highest.load(Ordering::SeqCst);
        match numbers.take(scope, None).await {
            Ok(NumberGrant::Given(number)) => {
                assert!(number.get() > before, "{number} after {before}");
                highest.fetch_max(number.get(), Ordering::SeqCst);
                all.push(number.get());
            }
            Ok(other) => panic!("expected a number, got {other:?}"),
            Err(Error::Unavailable { .. } | Error::Busy(_)) => {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
            Err(error) => panic!("unexpected error: {error}"),
        }
    }
    all
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn numbers_of_concurrent_callers_rise_through_every_restart() {
    let Some(mut fixture) = Fixture::new().await else {
        return;
    };
    let process = || {
        let sequences = Arc::new(fixture.store.clone());
        let deadline = Duration::from_secs(3);
        Arc::new(RedisNumbers::new(
            fixture.redis.open(),
            sequences,
            BLOCK,
            deadline,
        ))
    };
    let processes = [process(), process()];
    let (stopped, highest) = (
        Arc::new(AtomicBool::new(false)),
        Arc::new(AtomicU64::new(0)),
    );
    let takers: Vec<_> = (0..8)
        .map(|taker| {
            let numbers = processes[taker % 2].clone();
            let taking = take_until(stopped.clone(), numbers, fixture.scope, highest.clone());
            tokio::spawn(taking)
        })
        .collect();
    for round in 0..6 {
        // Three blocks per round, so that numbers are given in every round.
        let enough = highest.load(Ordering::SeqCst) + 3 * u64::from(BLOCK);
        let deadline = Instant::now() + TIMEOUT;
        while highest.load(Ordering::SeqCst) < enough
            && !takers.iter().any(|taker| taker.is_finished())
        {
            assert!(
                Instant::now() < deadline,
                "no numbers are given after the restart"
            );
            tokio::time::sleep(Duration::from_millis(2)).await;
            if round % 3 == 0 {
                fixture.redis.command(&["SAVE"]).unwrap();
            }
        }
        fixture.redis.kill();
        if round % 3 == 2 {
            fixture.redis.delete_data();
        }
        fixture.redis.start_again().await;
    }
    stopped.store(true, Ordering::SeqCst);
    let mut all = Vec::new();
    for taker in takers {
        all.extend(taker.await.unwrap());
    }
    let count = all.len();
    all.sort_unstable();
    all.dedup();
    assert_eq!(all.len(), count, "a number was given twice");
    fixture.last = *all.last().unwrap();
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_redis_each_process_applies_its_share_of_the_limit() {
    let Some(mut redis) = PrivateRedis::start().await else {
        return;
    };
    let limiter = RedisLimiter::new(redis.open(), 4).with_callers_clock();
    let (rate, now) = (
        Rate::per_second(20).unwrap(),
        Millis::new(1_700_000_000_000),
    );
    let allowed = async |bucket: &str| {
        let mut allowed = 0;
        while limiter.take(bucket, rate, now).await.allowed {
            allowed += 1;
        }
        allowed
    };
    assert_eq!(allowed("with Redis").await, 40);
    redis.kill();
    assert_eq!(allowed("without Redis").await, 10);
    redis.start_again().await;
    let deadline = Instant::now() + TIMEOUT;
    // While Redis is unavailable, the limiter calls it only once a second.
    while limiter.take("after the restart", rate, now).await.limit != 40 {
        assert!(Instant::now() < deadline);
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

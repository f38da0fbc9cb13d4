//! Rate limit buckets shared by all processes. While Redis is unavailable, each process applies
//! its share of the limits.
//!
//! Most requests do not wait for Redis: a process allows a few on its own, and counts them there
//! with the next request that asks. Limits are exceeded by at most 1/64 of a burst, and never on
//! average.

use super::RedisServer;
use super::script::Script;
use super::tags::{Tag, TagBatcher};
use crate::batcher::group;
use crate::memory::limiter::MemoryLimiter;
use async_trait::async_trait;
use model::Millis;
use model::rates::{self, Rate, Verdict};
use parking_lot::Mutex;
use ports::Limiter;
use std::collections::{BTreeMap, HashMap};
use std::sync::LazyLock;

/// The part of a burst that all processes together may allow without asking, as a divisor.
const UNCOUNTED_SHARE: u64 = 64;
/// How long a process relies on what Redis has returned about a bucket, in milliseconds.
const MAX_AGE_MS: i64 = 100;
const MAX_KNOWN: usize = 10_000;

static TAKE: LazyLock<Script> = LazyLock::new(|| Script::new(include_str!("limiter/take.lua")));

/// Buckets in Redis. They use Redis's clock, so that a process with a wrong clock neither exceeds
/// the limits nor locks others out. While Redis is unavailable, each process applies its share of
/// the limits.
pub struct RedisLimiter {
    server: RedisServer,
    /// The result is `None` if Redis is unavailable.
    batches: TagBatcher<Request, Option<Vec<ScriptVerdict>>>,
    /// The buckets of each key, by name.
    known: Mutex<HashMap<String, BTreeMap<String, KnownBucket>>>,
    /// Used while Redis is unavailable.
    local: MemoryLimiter,
    replicas: u32,
    uses_callers_clock: bool,
}

/// A bucket as Redis last returned it, with the requests that this process has allowed since.
struct KnownBucket {
    asked_at: Millis,
    /// When it will be empty, in microseconds (`rates::take`).
    tat_us: i64,
    /// The requests that are not counted in Redis yet.
    uncounted: u64,
}

/// A request for the script.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Request {
    /// Empty to use Redis's clock.
    time_us: String,
    buckets: Vec<Bucket>,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Bucket {
    key: String,
    rate: Rate,
    uncounted: u64,
}

/// A verdict as `take.lua` returns it: whether the request is allowed, and `fill_us` of
/// `Verdict::new`.
type ScriptVerdict = (bool, i64);

impl RedisLimiter {
    /// `replicas`: how many processes share the buckets.
    pub fn new(server: RedisServer, replicas: u32) -> Self {
        let connection = server.clone();
        Self {
            batches: TagBatcher::new(server.clone(), move |requests| {
                take(connection.clone(), requests)
            }),
            server,
            known: Mutex::default(),
            local: MemoryLimiter::default(),
            replicas: replicas.max(1),
            uses_callers_clock: false,
        }
    }

    /// Uses the times that callers pass instead of Redis's clock. For callers that share one clock.
    pub fn with_callers_clock(self) -> Self {
        Self {
            uses_callers_clock: true,
            ..self
        }
    }

    /// Allows a request without asking Redis; `None` if it has to be asked.
    fn take_uncounted(
        &self,
        key: &str,
        rates: &[(&str, Rate)],
        now: Millis,
    ) -> Option<Vec<Verdict>> {
        let mut known = self.known.lock();
        let buckets = known.get_mut(key)?;
        let mut taken = Vec::with_capacity(rates.len());
        for (name, rate) in rates {
            let bucket = buckets.get(*name)?;
            let age_ms = now.get() - bucket.asked_at.get();
            let max_uncounted = rate.burst() / UNCOUNTED_SHARE / u64::from(self.replicas);
            let (verdict, tat_us) = rates::take(bucket.tat_us, *rate, now);
            let asks = !(0..MAX_AGE_MS).contains(&age_ms)
                || bucket.uncounted >= max_uncounted
                || !verdict.allowed;
            if asks {
                return None;
            }
            taken.push((verdict, tat_us));
        }
        for ((name, _), (_, tat_us)) in rates.iter().zip(&taken) {
            let bucket = buckets.get_mut(*name)?;
            bucket.tat_us = *tat_us;
            bucket.uncounted += 1;
        }
        Some(taken.into_iter().map(|(verdict, _)| verdict).collect())
    }

    /// The buckets for a request to Redis, with their uncounted requests. Until it returns, all
    /// other requests ask too.
    fn collect_uncounted(&self, key: &str, rates: &[(&str, Rate)]) -> Vec<Bucket> {
        let mut known = self.known.lock();
        let mut buckets = known.get_mut(key);
        let bucket = |(name, rate): &(&str, Rate)| {
            let known = buckets.as_mut().and_then(|buckets| buckets.remove(*name));
            Bucket {
                key: self.server.bucket_key(key, name),
                rate: *rate,
                uncounted: known.map_or(0, |known| known.uncounted),
            }
        };
        rates.iter().map(bucket).collect()
    }

    fn remember(&self, key: &str, rates: &[(&str, Rate)], verdicts: &[ScriptVerdict], now: Millis) {
        let mut known = self.known.lock();
        if known.len() >= MAX_KNOWN {
            known.clear();
        }
        let buckets = known.entry(key.to_owned()).or_default();
        for ((name, rate), (_, fill_us)) in rates.iter().zip(verdicts) {
            let bucket = buckets.entry((*name).to_owned()).or_insert(KnownBucket {
                asked_at: now,
                tat_us: 0,
                uncounted: 0,
            });
            let uncounted_us = bucket.uncounted.cast_signed() * rate.interval_us();
            bucket.tat_us = now.get() * 1_000 + fill_us + uncounted_us;
        }
    }
}

/// Counts all requests in one call. Returns the verdicts for each, in their order.
async fn take(server: RedisServer, requests: Vec<Request>) -> Vec<Option<Vec<ScriptVerdict>>> {
    let (groups, group_of) = group(requests);
    let mut call = TAKE.call();
    for (request, count) in &groups {
        call = call
            .arg(&request.time_us)
            .arg(*count)
            .arg(request.buckets.len());
        for bucket in &request.buckets {
            call = call
                .key(&bucket.key)
                .arg(bucket.rate.interval_us())
                .arg(bucket.rate.burst())
                .arg(bucket.uncounted * *count as u64);
        }
    }
    let verdicts: Option<Vec<Vec<Vec<ScriptVerdict>>>> = call.try_run(&server).await;
    let mut verdicts: Vec<_> = verdicts
        .unwrap_or_default()
        .into_iter()
        .map(Vec::into_iter)
        .collect();
    let next = |group: usize| verdicts.get_mut(group)?.next();
    group_of.into_iter().map(next).collect()
}

#[async_trait]
impl Limiter for RedisLimiter {
    async fn take_each(&self, key: &str, rates: &[(&str, Rate)], now: Millis) -> Vec<Verdict> {
        if let Some(verdicts) = self.take_uncounted(key, rates, now) {
            return verdicts;
        }
        let request = Request {
            time_us: if self.uses_callers_clock {
                (now.get() * 1_000).to_string()
            } else {
                String::new()
            },
            buckets: self.collect_uncounted(key, rates),
        };
        let Some(verdicts) = self
            .batches
            .submit(Tag::of_name(key), request)
            .await
            .flatten()
        else {
            self.known.lock().remove(key);
            let share = |(name, rate): &(_, Rate)| (*name, rate.shared_by(self.replicas));
            let shares: Vec<_> = rates.iter().map(share).collect();
            return self.local.take_each(key, &shares, now).await;
        };
        self.remember(key, rates, &verdicts, now);
        let verdict = |((_, rate), (allowed, fill_us)): (&(&str, Rate), ScriptVerdict)| {
            Verdict::new(*rate, allowed, fill_us)
        };
        rates.iter().zip(verdicts).map(verdict).collect()
    }
}

//! Rate limit buckets of one process, in memory.
//!
//! The number of buckets is limited: if there are too many, the empty ones are removed, then the
//! emptier half. Removing a bucket allows one extra burst, but never refuses a request that should
//! be allowed.

use async_trait::async_trait;
use model::Millis;
use model::rates::{self, Rate, Verdict};
use parking_lot::Mutex;
use ports::Limiter;
use std::collections::HashMap;

const DEFAULT_CAPACITY: usize = 100_000;

pub struct MemoryLimiter {
    capacity: usize,
    /// When each bucket will be empty, in microseconds (`rates::take`).
    tats: Mutex<HashMap<Box<str>, i64>>,
}

impl Default for MemoryLimiter {
    fn default() -> Self {
        Self::with_capacity(DEFAULT_CAPACITY)
    }
}

impl MemoryLimiter {
    /// Keeps at most `capacity` buckets.
    pub fn with_capacity(capacity: usize) -> Self {
        Self {
            capacity: capacity.max(2),
            tats: Mutex::default(),
        }
    }
}

#[async_trait]
impl Limiter for MemoryLimiter {
    async fn take_each(&self, key: &str, rates: &[(&str, Rate)], now: Millis) -> Vec<Verdict> {
        // A panic between lock and unlock cannot leave a half-written number behind.
        let mut tats = self.tats.lock();
        let mut verdicts = Vec::with_capacity(rates.len());
        for (name, rate) in rates {
            let bucket = format!("{key}:{name}");
            let verdict = take(&mut tats, self.capacity, &bucket, *rate, now);
            verdicts.push(verdict);
            if !verdict.allowed {
                break;
            }
        }
        verdicts
    }
}

fn take(
    tats: &mut HashMap<Box<str>, i64>,
    capacity: usize,
    bucket: &str,
    rate: Rate,
    now: Millis,
) -> Verdict {
    if let Some(tat) = tats.get_mut(bucket) {
        let (verdict, after) = rates::take(*tat, rate, now);
        *tat = after;
        return verdict;
    }
    if tats.len() >= capacity {
        remove_buckets(tats, capacity, now);
    }
    let (verdict, after) = rates::take(0, rate, now);
    tats.insert(bucket.into(), after);
    verdict
}

fn remove_buckets(tats: &mut HashMap<Box<str>, i64>, capacity: usize, now: Millis) {
    let now_us = now.get() * 1_000;
    tats.retain(|_, tat| *tat > now_us);
    if tats.len() <= capacity / 2 {
        return;
    }
    let mut ends: Vec<i64> = tats.values().copied().collect();
    let middle = ends.len() / 2;
    let (_, median, _) = ends.select_nth_unstable(middle);
    let median = *median;
    tats.retain(|_, tat| *tat > median);
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Millis = Millis::new(1_700_000_000_000);

    fn rate() -> Rate {
        Rate::per_second(1).unwrap()
    }

    #[tokio::test]
    async fn each_key_has_its_own_bucket() {
        let limiter = MemoryLimiter::default();
        for _ in 0..2 {
            assert!(limiter.take("a", rate(), NOW).await.allowed);
        }
        assert!(!limiter.take("a", rate(), NOW).await.allowed);
        assert!(limiter.take("b", rate(), NOW).await.allowed);
        assert!(limiter.take("a", rate(), NOW.plus(1_000)).await.allowed);
    }

    #[tokio::test]
    async fn the_number_of_buckets_is_limited_and_the_fullest_is_kept() {
        let limiter = MemoryLimiter::with_capacity(100);
        for _ in 0..2 {
            limiter.take("loud", rate(), NOW).await;
        }
        for number in 0..10_000 {
            limiter.take(&format!("quiet {number}"), rate(), NOW).await;
        }
        assert!(limiter.tats.lock().len() <= 100);
        assert!(!limiter.take("loud", rate(), NOW).await.allowed);
    }
}

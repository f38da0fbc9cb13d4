//! Conformance tests for every implementation of `Limiter`, one function per promise.

use super::fixture::NOW;
use futures::future::join_all;
use model::Millis;
use model::rates::{Rate, Verdict};
use ports::Limiter;
use std::sync::Arc;

fn rate() -> Rate {
    Rate::per_second(10).expect("a rate in range")
}

fn new_bucket() -> String {
    format!("{:032x}", rand::random::<u128>())
}

fn after(now: Millis, wait_ms: u64) -> Millis {
    now.plus(i64::try_from(wait_ms).expect("a short wait"))
}

/// Sends requests until one is refused. Returns how many were allowed, and the verdict on the last
/// one.
async fn exhaust(limiter: &dyn Limiter, bucket: &str, now: Millis) -> (u64, Verdict) {
    let mut allowed = 0;
    loop {
        let verdict = limiter.take(bucket, rate(), now).await;
        if !verdict.allowed {
            return (allowed, verdict);
        }
        allowed += 1;
        assert!(allowed <= rate().burst(), "more than a burst");
    }
}

pub(crate) async fn requests_above_the_burst_are_refused(limiter: Arc<dyn Limiter>) {
    let bucket = new_bucket();
    let first = limiter.take(&bucket, rate(), NOW).await;
    assert!(first.allowed);
    assert_eq!(
        (first.limit, first.remaining),
        (rate().burst(), rate().burst() - 1)
    );
    assert_eq!(first.retry_after_ms, 0);
    let (more, refusal) = exhaust(&*limiter, &bucket, NOW).await;
    assert_eq!(more, rate().burst() - 1);
    assert_eq!((refusal.limit, refusal.remaining), (rate().burst(), 0));
    assert!(refusal.retry_after_ms > 0 && refusal.reset_ms >= refusal.retry_after_ms);
}

pub(crate) async fn a_retry_is_allowed_after_the_returned_wait_and_not_before(
    limiter: Arc<dyn Limiter>,
) {
    let bucket = new_bucket();
    let (_, refusal) = exhaust(&*limiter, &bucket, NOW).await;
    let too_early = after(NOW, refusal.retry_after_ms - 1);
    assert!(!limiter.take(&bucket, rate(), too_early).await.allowed);
    let in_time = after(NOW, refusal.retry_after_ms);
    assert!(limiter.take(&bucket, rate(), in_time).await.allowed);
    assert!(!limiter.take(&bucket, rate(), in_time).await.allowed);
}

pub(crate) async fn rates_are_checked_in_order_until_one_refuses(limiter: Arc<dyn Limiter>) {
    let bucket = new_bucket();
    let narrow = Rate::per_second(1).expect("a rate in range");
    let rates = [("narrow", narrow), ("wide", rate())];
    for left in [1, 2] {
        let taken = limiter.take_each(&bucket, &rates, NOW).await;
        let remaining: Vec<_> = taken.iter().map(|taken| taken.remaining).collect();
        assert_eq!(remaining, [narrow.burst() - left, rate().burst() - left]);
        assert_eq!(taken[1].limit, rate().burst());
    }
    let refused = limiter.take_each(&bucket, &rates, NOW).await;
    assert_eq!(refused.len(), 1, "{refused:?}");
    assert!(!refused[0].allowed);
    let wide = limiter.take_each(&bucket, &rates[1..], NOW).await;
    assert_eq!(
        wide[0].remaining,
        rate().burst() - 3,
        "the refused call did not count"
    );
}

pub(crate) async fn a_refused_request_does_not_count(limiter: Arc<dyn Limiter>) {
    let bucket = new_bucket();
    let (_, first) = exhaust(&*limiter, &bucket, NOW).await;
    for _ in 0..50 {
        assert_eq!(limiter.take(&bucket, rate(), NOW).await, first);
    }
}

pub(crate) async fn a_full_burst_is_allowed_again_after_the_returned_reset_time(
    limiter: Arc<dyn Limiter>,
) {
    let bucket = new_bucket();
    let (_, refusal) = exhaust(&*limiter, &bucket, NOW).await;
    let later = after(NOW, refusal.reset_ms);
    assert_eq!(exhaust(&*limiter, &bucket, later).await.0, rate().burst());
}

pub(crate) async fn the_average_rate_equals_the_limit(limiter: Arc<dyn Limiter>) {
    let bucket = new_bucket();
    let mut allowed = 0;
    for tick in 0..1_000 {
        let verdict = limiter.take(&bucket, rate(), NOW.plus(tick * 10)).await;
        allowed += u64::from(verdict.allowed);
    }
    // Ten seconds at ten requests per second, plus the burst.
    let expected = 100 + rate().burst();
    assert!(
        (expected - 1..=expected + 1).contains(&allowed),
        "{allowed} of {expected}"
    );
}

pub(crate) async fn one_bucket_does_not_limit_another(limiter: Arc<dyn Limiter>) {
    let (exhausted, other) = (new_bucket(), new_bucket());
    exhaust(&*limiter, &exhausted, NOW).await;
    assert!(limiter.take(&other, rate(), NOW).await.allowed);
}

pub(crate) async fn concurrent_requests_share_one_burst(limiter: Arc<dyn Limiter>) {
    let bucket = new_bucket();
    let requests = (0..64).map(|_| {
        let (limiter, bucket) = (limiter.clone(), bucket.clone());
        tokio::spawn(async move { limiter.take(&bucket, rate(), NOW).await.allowed })
    });
    let allowed = join_all(requests).await;
    let allowed = allowed
        .into_iter()
        .filter(|allowed| matches!(allowed, Ok(true)));
    assert_eq!(allowed.count() as u64, rate().burst());
}

pub(crate) async fn a_clock_that_is_set_back_refuses_no_request(limiter: Arc<dyn Limiter>) {
    let bucket = new_bucket();
    exhaust(&*limiter, &bucket, NOW).await;
    let (allowed, _) = exhaust(&*limiter, &bucket, NOW.plus(-3_600_000)).await;
    assert_eq!(allowed, rate().burst());
}

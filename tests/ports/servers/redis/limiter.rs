//! Conformance tests of `RedisLimiter`, and a test that its script computes the same as
//! `model::rates`.

use super::Shared;
use crate::conformance;
use adapters::redis::RedisLimiter;
use model::Millis;
use model::rates::{self, Rate};
use ports::Limiter;
use std::sync::Arc;

macro_rules! promises {
    ($($promise:ident),* $(,)?) => {
        $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
        async fn $promise() {
            let Some(shared) = Shared::new() else { return };
            let limiter = RedisLimiter::new(shared.open(), 1).with_callers_clock();
            conformance::limiter::$promise(Arc::new(limiter)).await;
        })*
    };
}

crate::promises_of_limiter!(promises);

#[tokio::test]
async fn the_script_computes_the_same_verdicts_as_the_rules() {
    const CASES: usize = 200;
    const REQUESTS: usize = 25;
    let Some(shared) = Shared::new() else { return };
    // With so many processes, each request asks Redis.
    let limiter = RedisLimiter::new(shared.open(), u32::MAX).with_callers_clock();
    for case in 0..CASES {
        let per_second = [1, 2, 3, 7, 50, 999, 100_000][rand::random_range(0..7)];
        let rate = Rate::per_second(per_second).unwrap();
        let rate = rate.shared_by(rand::random_range(1..5));
        let mut now = Millis::new(rand::random_range(1_600_000_000_000..2_000_000_000_000));
        let (bucket, mut tat) = (format!("case {case}"), 0);
        for _ in 0..REQUESTS {
            // Time may also go back, as real clocks do.
            let step = rand::random_range(-200..[2, 700, 5_000][rand::random_range(0..3)]);
            now = now.plus(step);
            let (expected, after) = rates::take(tat, rate, now);
            tat = after;
            let verdict = limiter.take(&bucket, rate, now).await;
            assert_eq!(verdict, expected, "{rate:?} at {now:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn processes_that_rarely_ask_exceed_their_common_limit_by_a_sixty_fourth_at_most() {
    let Some(shared) = Shared::new() else { return };
    let rate = Rate::per_second(5_000).unwrap();
    let limiters = [(); 2].map(|()| RedisLimiter::new(shared.open(), 2).with_callers_clock());
    let start = Millis::new(1_700_000_000_000);
    let mut allowed = 0;
    for tick in 0..=100 {
        let now = start.plus(tick * 10);
        for _ in 0..100 {
            for limiter in &limiters {
                allowed += u64::from(limiter.take("bucket", rate, now).await.allowed);
            }
        }
    }
    // A burst, and a second at the rate.
    let limit = rate.burst() + 5_000;
    assert!(
        (limit..=limit + rate.burst() / 64).contains(&allowed),
        "{allowed} of {limit}"
    );
}

#[tokio::test]
async fn a_process_with_a_wrong_clock_does_not_block_requests() {
    let Some(shared) = Shared::new() else { return };
    let limiter = RedisLimiter::new(shared.open(), 1);
    let rate = Rate::per_second(1).unwrap();
    for clock in [0, 1_700_000_000_000, 9_000_000_000_000] {
        let verdict = limiter.take("bucket", rate, Millis::new(clock)).await;
        assert_eq!(verdict.limit, 2, "the shared bucket is used");
        assert!(verdict.reset_ms <= 2_000, "{verdict:?}");
    }
}

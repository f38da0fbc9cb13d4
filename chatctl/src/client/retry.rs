//! Decides when to retry a request. Pure: the elapsed time is an argument.

use std::time::Duration;

/// Why a request is sent again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RetryReason {
    /// There was no response, or only a part of it.
    NoResponse,
    /// The server is temporarily unable to process the request.
    Busy,
    /// The request exceeded a rate limit.
    RateLimited,
}

/// The retries of one request, and how long they may take.
#[derive(Debug)]
pub(super) struct Retries {
    retry_for: Duration,
    failures: u32,
    rate_limited_for: Duration,
}

const FIRST_DELAY: Duration = Duration::from_millis(50);
const LONGEST_DELAY: Duration = Duration::from_secs(2);
/// How long rate limits may delay one request in total. These delays do not count towards
/// `retry_for`, because the server is available.
const MAX_RATE_LIMIT_DELAY: Duration = Duration::from_secs(600);

impl Retries {
    pub(super) fn new(retry_for: Duration) -> Self {
        Self {
            retry_for,
            failures: 0,
            rate_limited_for: Duration::ZERO,
        }
    }

    pub(super) fn has_failures(&self) -> bool {
        self.failures > 0
    }

    /// Records a failed attempt, and returns how long to wait before the next one; `None` to give
    /// up. `elapsed` counts from the first attempt.
    pub(super) fn next_delay(
        &mut self,
        elapsed: Duration,
        reason: RetryReason,
        retry_after: Option<Duration>,
    ) -> Option<Duration> {
        let backoff = FIRST_DELAY
            .saturating_mul(1 << self.failures.min(10))
            .min(LONGEST_DELAY);
        self.failures += 1;
        let delay = retry_after.unwrap_or(Duration::ZERO).max(backoff);
        let may_retry = if reason == RetryReason::RateLimited {
            self.rate_limited_for = self.rate_limited_for.saturating_add(delay);
            self.rate_limited_for <= MAX_RATE_LIMIT_DELAY
        } else {
            let unavailable_for = elapsed.saturating_sub(self.rate_limited_for);
            unavailable_for.saturating_add(delay) <= self.retry_for
        };
        may_retry.then_some(delay)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn seconds(n: u64) -> Duration {
        Duration::from_secs(n)
    }

    #[test]
    fn delays_double_up_to_two_seconds_until_the_retry_time_has_passed() {
        let mut retries = Retries::new(seconds(10));
        let mut elapsed = Duration::ZERO;
        let mut delays = Vec::new();
        while let Some(delay) = retries.next_delay(elapsed, RetryReason::NoResponse, None) {
            delays.push(delay.as_millis());
            elapsed += delay;
        }
        assert_eq!(delays, [50, 100, 200, 400, 800, 1600, 2000, 2000, 2000]);
    }

    #[test]
    fn a_longer_retry_after_is_respected_within_the_retry_time() {
        let mut retries = Retries::new(seconds(10));
        assert_eq!(
            retries.next_delay(seconds(0), RetryReason::Busy, Some(seconds(5))),
            Some(seconds(5))
        );
        assert_eq!(
            retries.next_delay(seconds(5), RetryReason::Busy, Some(seconds(6))),
            None
        );
    }

    #[test]
    fn rate_limits_do_not_use_up_the_retry_time_but_have_their_own_limit() {
        let mut retries = Retries::new(seconds(1));
        let mut elapsed = Duration::ZERO;
        while let Some(delay) =
            retries.next_delay(elapsed, RetryReason::RateLimited, Some(seconds(60)))
        {
            elapsed += delay;
        }
        assert_eq!(elapsed, seconds(600));
        let mut retries = Retries::new(seconds(1));
        retries.next_delay(seconds(0), RetryReason::RateLimited, Some(seconds(60)));
        assert!(
            retries
                .next_delay(seconds(60), RetryReason::NoResponse, None)
                .is_some()
        );
    }

    #[test]
    fn an_enormous_retry_after_ends_the_retries() {
        for reason in [RetryReason::Busy, RetryReason::RateLimited] {
            let mut retries = Retries::new(seconds(10));
            assert!(retries.next_delay(seconds(0), reason, None).is_some());
            let delay = retries.next_delay(seconds(1), reason, Some(Duration::MAX));
            assert_eq!(delay, None, "{reason:?}");
        }
    }

    #[test]
    fn without_retry_time_there_is_one_attempt() {
        assert_eq!(
            Retries::new(Duration::ZERO).next_delay(Duration::ZERO, RetryReason::NoResponse, None),
            None
        );
    }
}

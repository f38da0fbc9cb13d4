//! Rate limiting.

use async_trait::async_trait;
use model::Millis;
use model::rates::{Rate, Verdict};

/// The buckets of rate limits. All users of an adapter share its buckets.
#[async_trait]
pub trait Limiter: Send + Sync {
    /// Counts one request in the buckets of `key`, one for each named rate, in order, and stops
    /// after the first bucket that refuses. Returns the verdict of each bucket. Never fails: an
    /// adapter that cannot reach its server counts locally. `now` is the caller's time; an adapter
    /// whose buckets are shared between processes may use its server's clock instead.
    async fn take_each(&self, key: &str, rates: &[(&str, Rate)], now: Millis) -> Vec<Verdict>;

    /// Like `take_each`, for a key that has only one bucket.
    async fn take(&self, key: &str, rate: Rate, now: Millis) -> Verdict {
        let verdicts = self.take_each(key, &[("only", rate)], now).await;
        *verdicts
            .first()
            .expect("there is a verdict for the first rate")
    }
}

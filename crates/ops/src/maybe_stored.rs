//! Objects that were accepted and may not be stored yet, and waiting until they are.

use admission::Pool;
use model::PoolKind;
use model::error::{Error, Result};
use std::time::Duration;
use tokio::time::Instant;

/// Whether an accepted object is stored already.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MaybeStored<T> {
    Stored(T),
    Processing,
}

/// The first and the longest pause between two checks whether an object is stored.
const POLL_INTERVAL: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(200));
/// How long an edit or delete waits for an object that was accepted but is not stored yet.
pub(crate) const MAX_STORE_WAIT: Duration = Duration::from_secs(2);

impl<T> MaybeStored<T> {
    /// `Processing`, unless the stored object meets the condition.
    pub(crate) fn filter(self, condition: impl Fn(&T) -> bool) -> Self {
        match self {
            Self::Stored(object) if condition(&object) => Self::Stored(object),
            Self::Stored(_) | Self::Processing => Self::Processing,
        }
    }

    /// The stored object, for operations that need it; otherwise `NotYetStored`.
    pub(crate) fn stored(self) -> Result<T> {
        match self {
            Self::Stored(object) => Ok(object),
            Self::Processing => Err(Error::NotYetStored),
        }
    }
}

/// Limits how many requests wait for objects at the same time.
pub(crate) struct Waiters(Pool);

impl Default for Waiters {
    /// Far fewer than requests can be processed. Otherwise, while workers are stopped, waiting
    /// requests would keep all others out.
    fn default() -> Self {
        Self(Pool::new(PoolKind::Waiters, 256))
    }
}

impl Waiters {
    /// Calls `read` until the object is stored or `timeout` has passed; only once if the requester
    /// gets no permit.
    pub(crate) async fn wait<T, F>(
        &self,
        timeout: Duration,
        read: impl Fn() -> F,
    ) -> Result<MaybeStored<T>>
    where
        F: Future<Output = Result<MaybeStored<T>>>,
    {
        let deadline = Instant::now() + timeout;
        let (mut pause, longest_pause) = POLL_INTERVAL;
        let mut object = read().await?;
        let mut permit = None;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            if matches!(object, MaybeStored::Stored(_)) || left.is_zero() {
                return Ok(object);
            }
            // Only now: most objects are stored already, and reading them must not keep others
            // from waiting.
            permit = permit.or_else(|| self.0.try_acquire(1).ok());
            if permit.is_none() {
                return Ok(object);
            }
            tokio::time::sleep(pause.min(left)).await;
            pause = longest_pause.min(pause * 2);
            object = read().await?;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::poll;
    use std::future::{pending, ready};
    use std::pin::pin;

    const TIMEOUT: Duration = Duration::from_secs(10);

    #[tokio::test]
    async fn requests_that_read_an_object_do_not_keep_others_from_waiting() {
        let limit = Waiters(Pool::new(PoolKind::Waiters, 1));
        let reading = pin!(limit.wait::<(), _>(TIMEOUT, pending));
        assert!(poll!(reading).is_pending());
        let not_stored = || ready(Ok(MaybeStored::<()>::Processing));
        let waiting = pin!(limit.wait(TIMEOUT, not_stored));
        assert!(poll!(waiting).is_pending());
    }
}

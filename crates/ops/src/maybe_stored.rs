//! Objects that were accepted and may not be stored yet, and waiting until they are.

use model::error::{Error, Result};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// Whether an accepted object is stored already.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MaybeStored<T> {
    Stored(T),
    Processing,
}

/// The first and the longest pause between two checks whether an object is stored.
const POLL_INTERVAL: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(200));
/// How many requests may wait for objects at the same time, far fewer than requests can be processed. Others are answered
/// at once. Otherwise, while workers are stopped, waiting requests would keep all others out.
static WAITING: Semaphore = Semaphore::const_new(128);
/// How long an edit or delete waits for an object that was accepted but is not stored yet.
pub(crate) const MAX_STORE_WAIT: Duration = Duration::from_secs(2);

impl<T> MaybeStored<T> {
    /// Calls `read` until the object is stored or `timeout` has passed.
    pub(crate) async fn wait_until_stored<F>(
        timeout: Duration,
        read: impl Fn() -> F,
    ) -> Result<Self>
    where
        F: Future<Output = Result<Self>>,
    {
        Self::wait_among(&WAITING, timeout, read).await
    }

    /// Like `wait_until_stored`, but takes one of these `places` instead of those for all requests.
    pub(crate) async fn wait_among<F>(
        places: &Semaphore,
        timeout: Duration,
        read: impl Fn() -> F,
    ) -> Result<Self>
    where
        F: Future<Output = Result<Self>>,
    {
        let deadline = Instant::now() + timeout;
        let (mut pause, longest_pause) = POLL_INTERVAL;
        let mut object = read().await?;
        // Only now: most objects are stored already, and reading them must not keep others from waiting.
        let Ok(_place) = places.try_acquire() else {
            return Ok(object);
        };
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            if matches!(object, Self::Stored(_)) || left.is_zero() {
                return Ok(object);
            }
            tokio::time::sleep(pause.min(left)).await;
            pause = longest_pause.min(pause * 2);
            object = read().await?;
        }
    }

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

#[cfg(test)]
mod tests {
    use super::*;
    use futures::poll;
    use std::future::{pending, ready};
    use std::pin::pin;

    const TIMEOUT: Duration = Duration::from_secs(10);

    #[tokio::test]
    async fn requests_that_read_an_object_do_not_keep_others_from_waiting() {
        let read = || Box::pin(MaybeStored::<()>::wait_until_stored(TIMEOUT, pending));
        let mut reading: Vec<_> = (0..200).map(|_| read()).collect();
        for request in &mut reading {
            assert!(poll!(request).is_pending());
        }
        let not_stored = || ready(Ok(MaybeStored::<()>::Processing));
        let waiting = pin!(MaybeStored::wait_until_stored(TIMEOUT, not_stored));
        assert!(poll!(waiting).is_pending());
    }
}

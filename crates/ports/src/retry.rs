//! Which errors are retried, and with which pauses. What is retried here does not retry anything
//! itself.

use backon::{ExponentialBuilder, Retryable};
use model::error::{Error, Result};
use std::time::Duration;

/// The pauses between nine attempts. They add up to 1.3 seconds.
pub const PAUSES: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_millis(5))
    .with_max_times(8);

/// Repeats `attempt` while another transaction or an overloaded server is in its way.
pub async fn retry<T, F: Future<Output = Result<T>>>(attempt: impl FnMut() -> F) -> Result<T> {
    attempt.retry(PAUSES).when(is_temporary).await
}

/// The same for a request of a client, who learns at once that a server is busy.
pub async fn retry_conflicts<T, F: Future<Output = Result<T>>>(
    attempt: impl FnMut() -> F,
) -> Result<T> {
    let is_conflict = |error: &Error| matches!(error, Error::Conflict);
    attempt.retry(PAUSES).when(is_conflict).await
}

/// Whether nothing was done and a retry may succeed.
pub fn is_temporary(error: &Error) -> bool {
    matches!(error, Error::Conflict | Error::Busy(_))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[tokio::test]
    async fn a_conflict_and_a_busy_server_are_retried() {
        let attempts = Cell::new(0);
        let attempt = || async {
            attempts.set(attempts.get() + 1);
            match attempts.get() {
                1 => Err(Error::Conflict),
                2 => Err(Error::Busy("a lock".into())),
                third => Ok(third),
            }
        };
        assert!(matches!(retry(attempt).await, Ok(3)));
    }

    #[tokio::test]
    async fn a_lasting_conflict_is_returned_after_the_last_attempt() {
        let attempts = Cell::new(0);
        let attempt = || async {
            attempts.set(attempts.get() + 1);
            Err::<(), _>(Error::Conflict)
        };
        assert!(matches!(retry(attempt).await, Err(Error::Conflict)));
        assert_eq!(attempts.get(), 9);
    }

    #[tokio::test]
    async fn any_other_error_is_returned_at_once() {
        let attempts = Cell::new(0);
        let attempt = || async {
            attempts.set(attempts.get() + 1);
            Err::<(), _>(Error::internal("a bug"))
        };
        assert!(matches!(retry(attempt).await, Err(Error::Internal(_))));
        assert_eq!(attempts.get(), 1);
    }
}

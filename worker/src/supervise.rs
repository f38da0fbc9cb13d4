//! Restarts tasks that panic, so that one command that triggers a bug does not stop the processing
//! of all others.

use model::error::Error;
use std::future::Future;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

const RESTART_PAUSE: Duration = Duration::from_millis(200);

/// Runs `start()`, again after each panic, until it returns. A panic drops the deliveries that the
/// task held, which calls their `Settle::abandoned`. Once `stop` is cancelled, a panic is returned
/// as an error.
pub(crate) async fn supervise<F>(
    name: &'static str,
    stop: CancellationToken,
    start: impl Fn() -> F,
) -> Result<F::Output, Error>
where
    F: Future<Output: Send> + Send + 'static,
{
    loop {
        match tokio::spawn(start()).await {
            Ok(output) => return Ok(output),
            Err(panic) if stop.is_cancelled() => return Err(Error::internal(panic)),
            Err(panic) => {
                tracing::error!(task = name, %panic, "a task panicked; it will be restarted");
                let _ = tokio::time::timeout(RESTART_PAUSE, stop.cancelled()).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU32, Ordering};

    #[tokio::test]
    async fn a_task_that_panics_is_restarted_until_it_returns() {
        let starts = Arc::new(AtomicU32::new(0));
        let output = supervise("test", CancellationToken::new(), || {
            let starts = starts.clone();
            async move {
                let start = starts.fetch_add(1, Ordering::Relaxed);
                assert!(start >= 2, "a bug");
                start
            }
        })
        .await;
        assert_eq!(output.unwrap(), 2);
    }

    #[tokio::test]
    async fn a_panic_after_the_stop_is_returned_as_an_error() {
        let stop = CancellationToken::new();
        stop.cancel();
        let output = supervise("test", stop, || async { panic!("a bug") }).await;
        assert!(matches!(output, Err(Error::Internal(_))));
    }
}

//! Runs long computations on blocking threads, so that they do not delay other requests.

use admission::Pool;
use model::PoolKind;
use model::error::{Error, Result};
use std::time::Duration;

const TURN_TIMEOUT: Duration = Duration::from_secs(5);

/// Limits concurrent computations to half of the cores, but at least three.
pub(crate) struct CpuLimiter(Pool);

impl Default for CpuLimiter {
    fn default() -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Self(Pool::new(PoolKind::Computations, (cores / 2).max(3)))
    }
}

impl CpuLimiter {
    /// Waits for the requester's turn, and runs `work`. If the caller stops waiting, a computation
    /// that has begun still ends.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T> {
        let permit = self.0.acquire(TURN_TIMEOUT).await?;
        let computation = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            work()
        });
        computation.await.map_err(Error::internal)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;

    /// The runtime has one thread: a computation on it would block it forever.
    #[tokio::test]
    async fn a_computation_does_not_occupy_the_runtime() {
        let cpu = CpuLimiter::default();
        let (sender, receiver) = mpsc::channel();
        let work = cpu.run(move || receiver.recv().unwrap());
        let (done, ()) = tokio::join!(work, async { sender.send(7).unwrap() });
        assert_eq!(done.unwrap(), 7);
    }
}

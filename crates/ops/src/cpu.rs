//! Runs long computations on blocking threads, so that they do not delay other requests.

use model::error::{Error, Result};
use model::{AppId, TenantId};
use ports::turns::Turns;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Limits how many computations run at the same time: half of the cores in all, and one for each
/// application, so that no application can occupy them for long.
pub(crate) struct CpuLimiter {
    all: Arc<Semaphore>,
    applications: Turns<AppId>,
}

impl Default for CpuLimiter {
    fn default() -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Self {
            all: Arc::new(Semaphore::new((cores / 2).max(1))),
            applications: Turns::default(),
        }
    }
}

impl CpuLimiter {
    /// Waits for the application's turn and for a permit, and runs `work`. If the caller stops
    /// waiting, a computation that has begun still ends.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        tenant: TenantId,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T> {
        let turn = self.applications.wait(tenant.app()).await;
        let permit = self.all.clone().acquire_owned().await;
        let permit = permit.expect("the semaphore is never closed");
        let result = tokio::task::spawn_blocking(move || {
            let result = work();
            drop((turn, permit));
            result
        })
        .await;
        result.map_err(Error::internal)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;

    fn tenant(app: i64) -> TenantId {
        model::testing::tenant(AppId::from_stored(app))
    }

    /// The runtime has one thread: a computation on it would block it forever.
    #[tokio::test]
    async fn a_computation_does_not_occupy_the_runtime() {
        let cpu = CpuLimiter::default();
        let (sender, receiver) = mpsc::channel();
        let work = cpu.run(tenant(1), move || receiver.recv().unwrap());
        let (done, ()) = tokio::join!(work, async { sender.send(7).unwrap() });
        assert_eq!(done.unwrap(), 7);
    }

    #[tokio::test]
    async fn an_application_runs_one_computation_at_a_time() {
        let cpu = Arc::new(CpuLimiter {
            all: Arc::new(Semaphore::new(10)),
            ..CpuLimiter::default()
        });
        let (sender, receiver) = mpsc::channel();
        let first = tokio::spawn({
            let cpu = cpu.clone();
            async move { cpu.run(tenant(1), move || receiver.recv().unwrap()).await }
        });
        while cpu.all.available_permits() == 10 {
            tokio::task::yield_now().await;
        }
        let mut second = std::pin::pin!(cpu.run(tenant(1), || ()));
        assert!(futures::poll!(&mut second).is_pending());
        assert_eq!(
            cpu.all.available_permits(),
            9,
            "the second computation waits for the first"
        );
        cpu.run(tenant(2), || ()).await.unwrap();
        sender.send(()).unwrap();
        second.await.unwrap();
        first.await.unwrap().unwrap();
    }
}

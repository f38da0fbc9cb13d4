//! What all requests of a process share.

use crate::cpu::CpuLimiter;
use crate::known_applications::KnownApplications;
use crate::live::Hub;
use crate::maybe_stored::Waiters;
use admission::{Requester, Work};
use model::{AppId, ExternalKey};
use ports::Ports;
use ports::turns::Turns;
use std::sync::Arc;

/// The operations behind the API, as methods that its handlers call. Cheap to clone.
#[derive(Clone)]
pub struct Ops {
    pub(crate) ports: Arc<Ports>,
    pub(crate) known: Arc<KnownApplications>,
    pub(crate) cpu: Arc<CpuLimiter>,
    pub(crate) waiters: Arc<Waiters>,
    pub(crate) hub: Arc<Hub>,
    /// For requests that bind the same key of a chat.
    pub(crate) binding: Arc<Turns<(AppId, ExternalKey)>>,
}

impl Ops {
    pub fn new(ports: Ports) -> Self {
        Self {
            hub: Hub::new(ports.store.clone(), ports.notifier.clone()),
            ports: Arc::new(ports),
            known: Arc::default(),
            cpu: Arc::default(),
            waiters: Arc::default(),
            binding: Arc::default(),
        }
    }
}

/// Reads the result of a change. The caller's share must not refuse that, because the refusal would
/// say that nothing was done.
pub(crate) async fn after_commit<T>(read: impl Future<Output = T>) -> T {
    Work::of(Requester::SYSTEM).run(read).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use admission::Pool;
    use model::{AppId, PoolKind};

    #[tokio::test]
    async fn a_read_after_a_commit_is_not_refused_for_the_share_of_its_caller() {
        let pool = Pool::new(PoolKind::DatabaseConnections, 3);
        let request = async {
            let _held = pool.try_acquire(1).unwrap();
            assert!(pool.try_acquire(1).is_err());
            assert!(after_commit(async { pool.try_acquire(1) }).await.is_ok());
        };
        let caller = Requester::of(AppId::from_stored(1), None);
        Work::of(caller).run(request).await;
    }
}

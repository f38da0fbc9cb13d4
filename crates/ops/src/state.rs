//! What all requests of a process share.

use crate::cpu::CpuLimiter;
use crate::known_applications::KnownApplications;
use crate::live::Hub;
use crate::maybe_stored::Waiters;
use admission::{Requester, Work};
use ports::Ports;
use std::sync::Arc;

/// The operations behind the API, as methods that its handlers call. Cheap to clone.
#[derive(Clone)]
pub struct Ops {
    pub(crate) ports: Arc<Ports>,
    pub(crate) known: Arc<KnownApplications>,
    pub(crate) cpu: Arc<CpuLimiter>,
    pub(crate) waiters: Arc<Waiters>,
    pub(crate) hub: Arc<Hub>,
}

impl Ops {
    pub fn new(ports: Ports) -> Self {
        Self {
            hub: Hub::new(ports.store.clone(), ports.notifier.clone()),
            ports: Arc::new(ports),
            known: Arc::default(),
            cpu: Arc::default(),
            waiters: Arc::default(),
        }
    }
}

/// Reads the result of a change. The caller's share must not refuse that, because the refusal would
/// say that nothing was done.
pub(crate) async fn after_commit<T>(read: impl Future<Output = T>) -> T {
    Work::of(Requester::SYSTEM).run(read).await
}

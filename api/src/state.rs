//! The state that all requests share, and the limits on what they may take together.

use crate::auth_failures::AuthFailures;
use crate::error::HttpProblem;
use crate::settings::ApiSettings;
use crate::streams::StreamPermits;
use ops::Ops;
use ports::Limiter;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use wire::ProblemType;

pub(crate) const MAX_BODY_BYTES: usize = 256 * 1024;
/// Requests processed concurrently. Further requests are refused with 503, not queued.
const MAX_IN_FLIGHT: usize = 512;

pub(crate) struct ApiState {
    pub(crate) ops: Ops,
    pub(crate) limiter: Arc<dyn Limiter>,
    pub(crate) settings: ApiSettings,
    pub(crate) auth_failures: AuthFailures,
    /// A permit for each byte of the bodies that have not arrived completely.
    pub(crate) body_memory: Semaphore,
    in_flight: Arc<Semaphore>,
    pub(crate) streams: StreamPermits,
}

impl ApiState {
    pub(crate) fn new(ops: Ops, limiter: Arc<dyn Limiter>, settings: ApiSettings) -> Self {
        Self {
            streams: StreamPermits::new(settings.max_streams),
            ops,
            limiter,
            settings,
            auth_failures: AuthFailures::default(),
            body_memory: Semaphore::new(MAX_IN_FLIGHT * MAX_BODY_BYTES),
            in_flight: Arc::new(Semaphore::new(MAX_IN_FLIGHT)),
        }
    }

    /// A permit to process a request. Fails if too many requests are processed concurrently.
    pub(crate) fn acquire_permit(&self) -> Result<OwnedSemaphorePermit, HttpProblem> {
        let permit = Arc::clone(&self.in_flight).try_acquire_owned();
        permit.map_err(|_| {
            let detail = "too many concurrent requests, nothing was done";
            HttpProblem::new(ProblemType::Busy, detail).retry_after_s(1)
        })
    }
}

//! Detects that the broker has stopped confirming publishes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use tokio::time::Instant;

/// How long publishes may wait without any confirm before further ones are refused, in
/// milliseconds. Shorter than `publish::CONFIRM_TIMEOUT`: after the first publish has timed out, no
/// more are accepted.
const MAX_SILENCE_MS: u64 = 4_000;

/// Without this, a suspended broker, or a resource alarm that was not announced yet, would be
/// noticed only when heartbeats are missing, and until then each request would use up a number.
pub(super) struct StallDetector {
    start: Instant,
    unconfirmed: AtomicUsize,
    /// When a publish last ended, or started while no other was unconfirmed, in ms since `start`.
    last_progress_ms: AtomicU64,
}

/// Counts as one unconfirmed publish until it is dropped.
pub(super) struct Unconfirmed(Arc<StallDetector>);

impl Default for StallDetector {
    fn default() -> Self {
        Self {
            start: Instant::now(),
            unconfirmed: AtomicUsize::new(0),
            last_progress_ms: AtomicU64::new(0),
        }
    }
}

impl StallDetector {
    pub(super) fn start_publish(self: &Arc<Self>) -> Unconfirmed {
        if self.unconfirmed.fetch_add(1, Ordering::Relaxed) == 0 {
            self.record_progress();
        }
        Unconfirmed(self.clone())
    }

    /// Whether publishes are waiting and none has ended for too long.
    pub(super) fn is_stalled(&self) -> bool {
        let last_progress = self.last_progress_ms.load(Ordering::Relaxed);
        let silence = self.now_ms().saturating_sub(last_progress);
        self.unconfirmed.load(Ordering::Relaxed) > 0 && silence > MAX_SILENCE_MS
    }

    fn record_progress(&self) {
        self.last_progress_ms
            .store(self.now_ms(), Ordering::Relaxed);
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

impl Drop for Unconfirmed {
    fn drop(&mut self) {
        self.0.unconfirmed.fetch_sub(1, Ordering::Relaxed);
        self.0.record_progress();
    }
}

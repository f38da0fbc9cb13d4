//! Notices parts of responses that a client does not take, or takes too slowly.
//!
//! The timeout of the socket is not enough. An HTTP/2 client can read its socket and answer pings
//! while it grants no window (RFC 9113, 6.9), and any client can take a few bytes now and then.

use bytes::{Buf, Bytes};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A part that is read more slowly falls behind. The rate is low, because all responses of an
/// HTTP/2 connection share its bandwidth, and end with it.
const MIN_BYTES_PER_SECOND: f64 = 2_048.0;

/// The parts that one connection has not sent completely. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Unsent(Arc<Mutex<Parts>>);

#[derive(Default)]
struct Parts {
    last_id: u64,
    /// When the next byte of each part is due, at the lowest rate.
    due: BTreeMap<u64, Instant>,
}

/// A part of a response, which reports when some of it is sent.
pub(super) struct Part {
    bytes: Bytes,
    unsent: Unsent,
    id: u64,
}

impl Unsent {
    pub(super) fn count(&self) -> usize {
        self.0.lock().due.len()
    }

    /// How far the slowest part is behind the lowest rate.
    pub(super) fn lag(&self) -> Duration {
        let oldest = self.0.lock().due.values().min().copied();
        oldest.map_or(Duration::ZERO, |oldest| oldest.elapsed())
    }

    pub(super) fn watch(&self, bytes: Bytes) -> Part {
        let mut parts = self.0.lock();
        parts.last_id += 1;
        let (unsent, id) = (self.clone(), parts.last_id);
        parts.due.insert(id, Instant::now());
        Part { bytes, unsent, id }
    }
}

impl Buf for Part {
    fn remaining(&self) -> usize {
        self.bytes.remaining()
    }

    fn chunk(&self) -> &[u8] {
        self.bytes.chunk()
    }

    fn advance(&mut self, count: usize) {
        self.bytes.advance(count);
        let earned = Duration::from_secs_f64(count as f64 / MIN_BYTES_PER_SECOND);
        if let Some(due) = self.unsent.0.lock().due.get_mut(&self.id) {
            *due = Instant::now().min(*due + earned);
        }
    }
}

impl Drop for Part {
    fn drop(&mut self) {
        self.unsent.0.lock().due.remove(&self.id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_client_below_the_lowest_rate_falls_behind() {
        for (per_second, behind) in [(0, 10), (1_024, 5), (2_048, 0), (50_000, 0)] {
            let unsent = Unsent::default();
            let mut part = unsent.watch(vec![0; 1 << 20].into());
            for _ in 0..10 {
                tokio::time::advance(Duration::from_secs(1)).await;
                part.advance(per_second);
            }
            assert_eq!(unsent.lag(), Duration::from_secs(behind));
        }
    }
}

//! Notices parts of responses that an HTTP/2 client does not take.
//!
//! Such a client can read its socket and answer pings while it grants no window (RFC 9113, 6.9), so
//! the timeout of the socket never expires.

use bytes::{Buf, Bytes};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The parts that one connection has not sent completely. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Unsent(Arc<Mutex<Parts>>);

#[derive(Default)]
struct Parts {
    last_id: u64,
    last_progress: HashMap<u64, Instant>,
}

/// A part of a response, which reports when some of it is sent.
pub(super) struct Part {
    bytes: Bytes,
    /// `None` with HTTP/1.1.
    watched: Option<(Unsent, u64)>,
}

impl Unsent {
    pub(super) fn count(&self) -> usize {
        self.0.lock().last_progress.len()
    }

    /// The longest time for which nothing of a part was sent.
    pub(super) fn stalled_for(&self) -> Duration {
        let oldest = self.0.lock().last_progress.values().min().copied();
        oldest.map_or(Duration::ZERO, |oldest| oldest.elapsed())
    }
}

impl Part {
    pub(super) fn new(bytes: Bytes, unsent: Option<&Unsent>) -> Self {
        let watched = unsent.map(|unsent| {
            let mut parts = unsent.0.lock();
            parts.last_id += 1;
            let id = parts.last_id;
            parts.last_progress.insert(id, Instant::now());
            (unsent.clone(), id)
        });
        Self { bytes, watched }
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
        if let Some((unsent, id)) = self.watched.as_ref().filter(|_| count > 0) {
            unsent.0.lock().last_progress.insert(*id, Instant::now());
        }
    }
}

impl Drop for Part {
    fn drop(&mut self) {
        if let Some((unsent, id)) = &self.watched {
            unsent.0.lock().last_progress.remove(id);
        }
    }
}

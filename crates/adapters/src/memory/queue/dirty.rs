//! The keys of rows that changed and are not indexed yet. Adding keys never blocks.
//!
//! The set is lost when the process ends. The comparison of store and index at the next start finds
//! these rows.

use async_trait::async_trait;
use model::command::{Command, DeadLetterReason, Envelope, IndexRows, Origin, VERSION};
use model::error::{Error, Result};
use model::{MessageKey, clock};
use parking_lot::{Mutex, MutexGuard};
use ports::{Deliveries, Delivery, Settle};
use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use telemetry::metrics;
use tokio::sync::Notify;

/// The maximum number of keys (about 5 MB). With more, the set is emptied, and store and index are
/// compared instead.
const MAX_KEYS: usize = 100_000;
/// Keys in one delivery.
const DELIVERY_KEYS: usize = 1_000;

#[derive(Default)]
pub struct DirtyKeys {
    waiting: Mutex<Waiting>,
    added: Notify,
    overflowed: AtomicBool,
}

#[derive(Default)]
struct Waiting {
    keys: HashSet<MessageKey>,
    /// Since when the set has not been empty.
    since: Option<Instant>,
    /// For each unsettled delivery, since when its rows have waited.
    delivered: Vec<Instant>,
}

impl Waiting {
    fn oldest(&self) -> Option<Instant> {
        self.delivered.iter().copied().chain(self.since).min()
    }

    fn drop_keys(&mut self) {
        // A new set, because iterating over one that was large once stays slow.
        self.keys = HashSet::new();
        self.since = None;
    }

    fn report(&self) {
        let seconds = self
            .oldest()
            .map_or(0.0, |since| since.elapsed().as_secs_f64());
        metrics::index_lag(self.keys.len(), seconds);
    }
}

impl DirtyKeys {
    pub fn add(&self, rows: Vec<MessageKey>) {
        if !rows.is_empty() {
            self.put(self.waiting.lock(), rows, Instant::now());
        }
    }

    fn put(&self, mut waiting: MutexGuard<'_, Waiting>, rows: Vec<MessageKey>, since: Instant) {
        waiting.keys.extend(rows);
        waiting.since = Some(waiting.since.map_or(since, |before| before.min(since)));
        if waiting.keys.len() > MAX_KEYS {
            tracing::warn!(
                keys = waiting.keys.len(),
                "too many rows wait to be indexed; store and index are compared instead"
            );
            waiting.drop_keys();
            self.overflowed.store(true, Ordering::Relaxed);
        }
        waiting.report();
        drop(waiting);
        self.added.notify_one();
    }

    /// The number of waiting keys.
    pub fn len(&self) -> usize {
        self.waiting.lock().keys.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether keys were dropped since the last call. If so, store and index must be compared.
    pub fn take_overflow(&self) -> bool {
        self.overflowed.swap(false, Ordering::Relaxed)
    }

    pub(super) fn deliveries(self: &Arc<Self>) -> DirtyDeliveries {
        DirtyDeliveries {
            dirty: self.clone(),
            cancelled: false,
        }
    }

    /// Takes up to `DELIVERY_KEYS` keys, and returns since when they may have waited.
    fn take(&self) -> Option<(Vec<MessageKey>, Instant)> {
        let mut waiting = self.waiting.lock();
        let since = waiting.since?;
        let taken: Vec<MessageKey> = waiting.keys.iter().copied().take(DELIVERY_KEYS).collect();
        for key in &taken {
            waiting.keys.remove(key);
        }
        if waiting.keys.is_empty() {
            waiting.drop_keys();
        }
        waiting.delivered.push(since);
        waiting.report();
        Some((taken, since))
    }

    /// Ends a delivery. `requeued` are the rows that must be delivered again.
    fn settle(&self, since: Instant, requeued: Vec<MessageKey>) {
        let mut waiting = self.waiting.lock();
        if let Some(index) = waiting.delivered.iter().position(|one| *one == since) {
            waiting.delivered.swap_remove(index);
        }
        if requeued.is_empty() {
            waiting.report()
        } else {
            self.put(waiting, requeued, since)
        }
    }
}

pub(super) struct DirtyDeliveries {
    dirty: Arc<DirtyKeys>,
    cancelled: bool,
}

#[async_trait]
impl Deliveries for DirtyDeliveries {
    async fn next(&mut self) -> Option<Delivery> {
        loop {
            if let Some((rows, since)) = self.dirty.take() {
                let waited_ms = i64::try_from(since.elapsed().as_millis()).unwrap_or(i64::MAX);
                let command = Command::IndexRows(IndexRows {
                    rows: rows.clone(),
                    accepted_at: clock::now().plus(-waited_ms),
                });
                let envelope = Envelope {
                    version: VERSION,
                    command,
                    origin: Origin::default(),
                };
                let settle = DirtyDelivery {
                    dirty: self.dirty.clone(),
                    rows,
                    since,
                };
                return Some(Delivery::new(Ok(envelope), 0, Box::new(settle)));
            }
            if self.cancelled {
                return None;
            }
            self.dirty.added.notified().await;
        }
    }

    async fn cancel(&mut self) {
        self.cancelled = true;
    }
}

struct DirtyDelivery {
    dirty: Arc<DirtyKeys>,
    rows: Vec<MessageKey>,
    since: Instant,
}

#[async_trait]
impl Settle for DirtyDelivery {
    async fn ack(self: Box<Self>) {
        self.dirty.settle(self.since, Vec::new());
    }

    async fn nack(self: Box<Self>, _error: Error) {
        self.dirty.settle(self.since, self.rows);
    }

    async fn dead_letter(self: Box<Self>, reason: DeadLetterReason, detail: String) -> Result<()> {
        tracing::error!(reason = reason.as_str(), detail, "the index refused rows");
        self.dirty.settle(self.since, Vec::new());
        Ok(())
    }

    fn abandoned(self: Box<Self>) {
        self.dirty.settle(self.since, self.rows);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{AppId, Number};

    fn row(number: u64) -> Vec<MessageKey> {
        let chat = AppId::from_stored(1).chat(Number::new(1).unwrap());
        vec![chat.message(Number::new(number).unwrap())]
    }

    #[tokio::test]
    async fn the_lag_of_a_row_counts_from_its_change_until_it_is_indexed_even_after_retries() {
        let dirty = Arc::new(DirtyKeys::default());
        let oldest = || dirty.waiting.lock().oldest();
        dirty.add(row(1));
        let changed = oldest();
        let mut deliveries = dirty.deliveries();
        let given_back = deliveries.next().await.unwrap();
        dirty.add(row(2));
        assert_eq!(oldest(), changed);
        given_back.settlement.nack(Error::Busy(String::new())).await;
        assert_eq!(oldest(), changed);
        drop(deliveries.next().await);
        assert_eq!(oldest(), changed);
        deliveries.next().await.unwrap().settlement.ack().await;
        assert_eq!(oldest(), None);
    }
}

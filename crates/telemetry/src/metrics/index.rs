//! Metrics of the search index.

use super::queues;
use crate::declare::{counters, float_gauge, gauge};
use crate::declare_metrics;
use model::command::Queue;
use prometheus::{Gauge, IntCounterVec, IntGauge};
use strum::{AsRefStr, VariantNames};

/// The outcome of one write to the index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, AsRefStr, VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum IndexWriteOutcome {
    Done,
    /// The write failed for now and is retried.
    Retried,
    /// The engine refuses this document.
    Refused,
}

declare_metrics!(
    static DIRTY_KEYS: IntGauge = gauge("chat_index_dirty_keys", "Messages waiting to be indexed.");
    static LAG: Gauge = float_gauge(
        "chat_index_lag_seconds",
        "How long the oldest message has been waiting to be indexed.",
    );
    static WRITES: IntCounterVec = counters(
        "chat_index_writes_total",
        "Writes to the index, by outcome.",
        &[("outcome", IndexWriteOutcome::VARIANTS)],
    );
);

/// How many rows wait in the queue for indexing and in that for bulk work, and how long the oldest
/// of them has waited.
pub fn index_lag(keys: usize, bulk_keys: usize, seconds: f64) {
    let [keys, bulk_keys] = [keys, bulk_keys].map(|keys| i64::try_from(keys).unwrap_or(i64::MAX));
    DIRTY_KEYS.set(keys.saturating_add(bulk_keys));
    queues::set_waiting(Queue::Indexing, keys);
    queues::set_waiting(Queue::BulkIndexing, bulk_keys);
    LAG.set(seconds);
}

pub fn index_writes(outcome: IndexWriteOutcome, writes: u64) {
    WRITES.with_label_values(&[outcome]).inc_by(writes);
}

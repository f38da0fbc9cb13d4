//! Metrics of the upkeep of the store: folds, reconciliation, audits and damaged rows.

use super::time::DURATION_BUCKETS;
use crate::declare::{counter, gauges, histogram};
use crate::declare_metrics;
use model::Millis;
use prometheus::{Histogram, IntCounter, IntGaugeVec};

declare_metrics!(
    static FOLD_ROWS: IntCounter = counter(
        "chat_fold_rows_total",
        "Ledger rows folded into the counts.",
    );
    static FOLD_DURATION: Histogram = histogram(
        "chat_fold_duration_seconds",
        "Time that a fold takes.",
        DURATION_BUCKETS,
    );
    /// A vector without labels, because it must have no value until this process has reconciled.
    static RECONCILED: IntGaugeVec = gauges(
        "chat_reconciliation_last_success_timestamp_seconds",
        "When reconciliation last succeeded, in seconds since 1970.",
        &[],
    );
    /// Likewise.
    static RETENTION_PASSED: IntGaugeVec = gauges(
        "chat_retention_last_success_timestamp_seconds",
        "When a pass of retention last succeeded, in seconds since 1970.",
        &[],
    );
    static TRUNCATED_ROWS: IntCounter = counter(
        "chat_truncated_rows_total",
        "Rows of messages that retention has removed.",
    );
    static COUNT_DRIFT: IntCounter = counter(
        "chat_count_drift_total",
        "Wrong counts that an audit found. Each one is a bug.",
    );
    static DAMAGED_ROWS: IntCounter = counter(
        "chat_damaged_rows_total",
        "Reads of rows that are damaged and were left out.",
    );
);

/// Ledger rows were folded into the counts.
pub fn folded(rows: u64, seconds: f64) {
    FOLD_ROWS.inc_by(rows);
    FOLD_DURATION.observe(seconds);
}

/// A complete pass of folding, purging and explaining gaps has succeeded.
pub fn reconciled(now: Millis) {
    RECONCILED
        .with_label_values::<&str>(&[])
        .set(now.get() / 1_000);
}

/// Wrong counts that an audit found. Each one is a bug.
pub fn count_drift(counts: u64) {
    COUNT_DRIFT.inc_by(counts);
}

/// A row in the store could not be read.
pub fn damaged_row() {
    DAMAGED_ROWS.inc();
}

pub fn retention_pass(rows: u64, now: Millis) {
    TRUNCATED_ROWS.inc_by(rows);
    RETENTION_PASSED
        .with_label_values::<&str>(&[])
        .set(now.get() / 1_000);
}

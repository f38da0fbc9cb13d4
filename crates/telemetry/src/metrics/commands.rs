//! Metrics of the commands that workers process, and of their batches.

use super::time::{DURATION_BUCKETS, seconds_between};
use crate::declare::{Label, counters, histograms};
use crate::declare_metrics;
use model::Millis;
use model::command::{DeadLetterReason, Queue};
use model::rows::CommandOutcome;
use prometheus::{HistogramVec, IntCounterVec};
use strum::{AsRefStr, VariantNames};

const QUEUE: Label = ("queue", Queue::VARIANTS);

/// The outcome of one attempt to process a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, AsRefStr, VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum BatchOutcome {
    Committed,
    /// The store refused a value in the batch, so its halves are tried separately.
    Split,
    /// The batch was not stored, as far as is known. Its commands may be retried.
    Failed,
}

declare_metrics!(
    static BATCHES: IntCounterVec = counters(
        "chat_batches_total",
        "Attempts to process a batch, by outcome.",
        &[QUEUE, ("outcome", BatchOutcome::VARIANTS)],
    );
    static BATCH_SIZE: HistogramVec = histograms(
        "chat_batch_size",
        "Commands in a batch.",
        &[QUEUE],
        &[1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0, 512.0],
    );
    static BATCH_DURATION: HistogramVec = histograms(
        "chat_batch_duration_seconds",
        "Time that an attempt to process a batch takes.",
        &[QUEUE],
        DURATION_BUCKETS,
    );
    /// The alert on commands that wait needs the bound of 300 s.
    static COMMAND_AGE: HistogramVec = histograms(
        "chat_command_age_seconds",
        "Time since a command was accepted, after each attempt to store or index it.",
        &[QUEUE],
        &[
            0.01, 0.03, 0.1, 0.3, 1.0, 3.0, 10.0, 30.0, 100.0, 300.0, 1_000.0, 3_600.0,
        ],
    );
    static COMMANDS: IntCounterVec = counters(
        "chat_commands_total",
        "Commands of committed batches, by outcome.",
        &[("outcome", CommandOutcome::VARIANTS)],
    );
    static DEAD_LETTERED: IntCounterVec = counters(
        "chat_commands_failed_total",
        "Commands that became dead letters because they cannot be processed.",
        &[QUEUE, ("reason", DeadLetterReason::VARIANTS)],
    );
);

/// One attempt to process a batch of `size` commands.
pub fn batch(queue: Queue, size: usize, seconds: f64, outcome: BatchOutcome) {
    let queue = queue.name();
    BATCHES.with_label_values(&[queue, outcome.as_ref()]).inc();
    BATCH_DURATION.with_label_values(&[queue]).observe(seconds);
    BATCH_SIZE.with_label_values(&[queue]).observe(size as f64);
}

/// An attempt to process commands that were accepted at these times has ended at `now`,
/// successful or not.
pub fn command_ages(queue: Queue, accepted: &[Millis], now: Millis) {
    let ages = COMMAND_AGE.with_label_values(&[queue.name()]);
    for accepted_at in accepted {
        ages.observe(seconds_between(*accepted_at, now));
    }
}

/// The outcomes of the commands of a committed batch.
pub fn outcomes(outcomes: &[CommandOutcome]) {
    for outcome in outcomes {
        COMMANDS.with_label_values(&[outcome]).inc();
    }
}

/// A command became a dead letter because it cannot be processed.
pub fn dead_lettered(queue: Queue, reason: DeadLetterReason) {
    DEAD_LETTERED
        .with_label_values(&[queue.name(), reason.as_str()])
        .inc();
}

//! Metrics of the numbers of chats, messages and revisions.

use crate::declare::counters;
use crate::declare_metrics;
use model::{GapCause, Scope};
use prometheus::IntCounterVec;
use strum::VariantNames;

declare_metrics!(
    static GIVEN: IntCounterVec = counters(
        "chat_numbers_given_total",
        "Numbers assigned.",
        &[("scope", Scope::VARIANTS)],
    );
    static BLOCKS: IntCounterVec = counters(
        "chat_number_blocks_reserved_total",
        "Blocks of numbers reserved in the store.",
        &[("scope", Scope::VARIANTS)],
    );
    static GAPS: IntCounterVec = counters(
        "chat_number_gaps_total",
        "Numbers that were assigned but never stored.",
        &[("cause", GapCause::VARIANTS)],
    );
);

pub fn number_assigned(scope: Scope) {
    GIVEN.with_label_values(&[scope.kind()]).inc();
}

pub fn number_block_reserved(scope: Scope) {
    BLOCKS.with_label_values(&[scope.kind()]).inc();
}

/// Numbers were found that were assigned but never stored.
pub fn number_gap(cause: GapCause, numbers: u64) {
    GAPS.with_label_values(&[cause.as_str()]).inc_by(numbers);
}

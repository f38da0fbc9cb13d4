//! Metrics of the journal. The gauges are vectors without labels, because they must have no value
//! in a process that does not check the journal.

use crate::declare::{counter, gauges};
use crate::declare_metrics;
use model::Millis;
use prometheus::{IntCounter, IntGaugeVec};

declare_metrics!(
    static CHECKED: IntGaugeVec = gauges(
        "chat_journal_checked_timestamp_seconds",
        "The database contains everything that was journaled before this time, in seconds since 1970.",
        &[],
    );
    static WENT_BACK: IntGaugeVec = gauges(
        "chat_database_went_back_timestamp_seconds",
        "When it was last noticed that the database had lost commits, in seconds since 1970; 0 if never.",
        &[],
    );
    static TOO_SHORT: IntGaugeVec = gauges(
        "chat_journal_too_short_timestamp_seconds",
        "When entries of the journal were last found gone before they were checked, in seconds since 1970; 0 if never.",
        &[],
    );
    static REACH: IntGaugeVec = gauges(
        "chat_journal_reach_seconds",
        "Age of the oldest entry of the journal.",
        &[],
    );
    static MAX_AGE: IntGaugeVec = gauges(
        "chat_journal_max_age_seconds",
        "The setting CHAT_JOURNAL_MAX_AGE_SECONDS.",
        &[],
    );
    static REPLAYED: IntCounter = counter(
        "chat_journal_replayed_commands_total",
        "Commands that were stored again from the journal.",
    );
);

fn set(gauge: &IntGaugeVec, seconds: i64) {
    gauge.with_label_values::<&str>(&[]).set(seconds);
}

/// What the database says about the checks of the journal.
pub fn journal_status(checked_through: Millis, went_back_at: Millis, too_short_at: Millis) {
    set(&CHECKED, checked_through.get() / 1_000);
    set(&WENT_BACK, went_back_at.get() / 1_000);
    set(&TOO_SHORT, too_short_at.get() / 1_000);
}

/// How far back the journal reaches, and how far it should.
pub fn journal_reach(oldest: Millis, now: Millis, max_age_seconds: u64) {
    set(&REACH, (now.get() - oldest.get()) / 1_000);
    set(&MAX_AGE, max_age_seconds.cast_signed());
}

/// Commands were stored again from the journal.
pub fn replayed(commands: u64) {
    REPLAYED.inc_by(commands);
}

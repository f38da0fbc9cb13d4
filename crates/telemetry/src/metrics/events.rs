//! Metrics of events, and of the streams and webhooks that receive them.

use super::time::{DURATION_BUCKETS, seconds_between};
use crate::declare::{counters, gauge, histogram};
use crate::declare_metrics;
use model::Millis;
use prometheus::{Histogram, IntCounterVec, IntGauge};

declare_metrics!(
    static EVENT_DELAY: Histogram = histogram(
        "chat_event_delay_seconds",
        "Time from a change until the readers of its application are told.",
        DURATION_BUCKETS,
    );
    static STREAMS: IntGauge = gauge("chat_streams", "Open streams of events and waiting polls.");
    static WEBHOOK_REQUESTS: IntCounterVec = counters(
        "chat_webhook_requests_total",
        "Requests to webhooks, by outcome.",
        &[("outcome", &["accepted", "failed"])],
    );
);

/// Readers of an application are told at `now` about a change that was written at `written`.
pub fn event_delay(written: Millis, now: Millis) {
    EVENT_DELAY.observe(seconds_between(written, now));
}

pub fn stream_opened() {
    STREAMS.inc();
}

pub fn stream_closed() {
    STREAMS.dec();
}

/// A request was sent to a webhook.
pub fn webhook_request(is_accepted: bool) {
    let outcome = if is_accepted { "accepted" } else { "failed" };
    WEBHOOK_REQUESTS.with_label_values(&[outcome]).inc();
}

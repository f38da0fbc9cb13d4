//! What makes the stream of the journal keep to its limits. Pure.
//!
//! A stream keeps its messages in segments, and removes old segments only when it begins a new one.
//! Heartbeats are therefore padded, so that an idle system forgets deleted texts, too.

use super::message::text;
use lapin::types::{AMQPValue, FieldTable};
use model::endpoint::JournalLimits;
use serde_json::{Value, json};

/// The journal may exceed its size by one of this many segments.
const SEGMENTS: u64 = 256;
/// Heartbeats alone, one each second, fill this many segments within the age limit.
const IDLE_SEGMENTS: u64 = 12;
const MAX_PADDING: u64 = 64 << 10;

fn segment_bytes(limits: JournalLimits) -> u64 {
    let filled_in_time = MAX_PADDING * limits.max_age_seconds / IDLE_SEGMENTS;
    (limits.max_bytes / SEGMENTS)
        .min(filled_in_time)
        .min(500_000_000)
}

pub(super) fn heartbeat_bytes(limits: JournalLimits) -> usize {
    let bytes = segment_bytes(limits) * IDLE_SEGMENTS / limits.max_age_seconds;
    usize::try_from(bytes).expect("it is at most MAX_PADDING")
}

/// The arguments of the stream.
pub(super) fn arguments(limits: JournalLimits) -> FieldTable {
    let bytes = |bytes: u64| AMQPValue::LongLongInt(bytes.cast_signed());
    let mut arguments = FieldTable::default();
    let mut set = |name: &str, value| {
        arguments.insert(name.into(), value);
    };
    set("x-queue-type", text("stream"));
    set("x-max-age", text(&format!("{}s", limits.max_age_seconds)));
    set("x-max-length-bytes", bytes(limits.max_bytes));
    set(
        "x-stream-max-segment-size-bytes",
        bytes(segment_bytes(limits)),
    );
    arguments
}

/// The definition of a policy that overrides the arguments, which cannot be changed. Its size of
/// segments applies when the stream is next started.
pub(super) fn policy(limits: JournalLimits) -> Value {
    json!({
        "max-age": format!("{}s", limits.max_age_seconds),
        "max-length-bytes": limits.max_bytes,
        "stream-max-segment-size-bytes": segment_bytes(limits),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heartbeats_fill_a_segment_in_a_twelfth_of_the_age_limit_and_little_of_the_journal() {
        for (max_age_seconds, max_bytes) in [
            (90_000, 2 << 30),
            (60, 2 << 30),
            (60, 1 << 20),
            (90_000, 1 << 40),
        ] {
            let limits = JournalLimits {
                max_age_seconds,
                max_bytes,
            };
            let heartbeat = heartbeat_bytes(limits) as u64;
            assert!(heartbeat <= MAX_PADDING, "{limits:?}");
            assert!((heartbeat + 1) * max_age_seconds >= IDLE_SEGMENTS * segment_bytes(limits));
            assert!(heartbeat * max_age_seconds <= max_bytes / 20, "{limits:?}");
        }
    }
}

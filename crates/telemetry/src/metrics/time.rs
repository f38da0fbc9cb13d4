//! How metrics measure time: the buckets of durations, and the seconds between two instants.

use model::Millis;

/// For work that takes between half a millisecond and ten seconds.
pub(super) const DURATION_BUCKETS: &[f64] = &[
    0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0,
];

/// Not below 0, because the clock of another machine can be ahead.
pub(super) fn seconds_between(start: Millis, end: Millis) -> f64 {
    let milliseconds = end.get().saturating_sub(start.get()).max(0);
    #[expect(clippy::cast_precision_loss, reason = "an age is far below 2^52 ms")]
    let seconds = milliseconds as f64 / 1_000.0;
    seconds
}

//! The metrics of the operator itself: their names, their labels, and one function to record each.
//! `gauges` has those of each system.

use kube::runtime::watcher;
use prometheus::{Histogram, IntCounterVec, Registry};
use std::sync::LazyLock;
use strum::{AsRefStr, VariantNames};
use telemetry::declare::{self, counters, histogram};
use telemetry::declare_metrics;

/// How a reconcile ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, AsRefStr, VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum Outcome {
    Done,
    /// The specification is invalid.
    Refused,
    /// The reconcile is repeated soon.
    Failed,
}

/// Why a request to the API server failed.
#[derive(Debug, AsRefStr, VariantNames)]
#[strum(serialize_all = "snake_case")]
enum ErrorReason {
    Api,
    Conflict,
    Forbidden,
    Invalid,
    Network,
}

declare_metrics!(
    static RECONCILES: IntCounterVec = counters(
        "chat_operator_reconciles_total",
        "Reconciles of a ChatSystem, by outcome.",
        &[("outcome", Outcome::VARIANTS)],
    );
    static ERRORS: IntCounterVec = counters(
        "chat_operator_reconcile_errors_total",
        "Requests that the API server rejected or did not answer.",
        &[("reason", ErrorReason::VARIANTS)],
    );
    static DURATION: Histogram = histogram(
        "chat_operator_reconcile_duration_seconds",
        "Time that a reconcile takes.",
        &[0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0],
    );
);

static REGISTRY: LazyLock<Registry> = LazyLock::new(|| declare::registry(&[register]));

/// Records a complete reconcile. The others are not recorded: they are so frequent that they would
/// hide it.
pub fn record_reconcile(outcome: Outcome, seconds: f64) {
    RECONCILES.with_label_values(&[outcome]).inc();
    DURATION.observe(seconds);
}

/// Counts a request to the API server that failed.
pub fn count_error(error: &kube::Error) {
    let reason = match error {
        kube::Error::Api(status) => match status.code {
            409 => ErrorReason::Conflict,
            401 | 403 => ErrorReason::Forbidden,
            400 | 422 => ErrorReason::Invalid,
            _ => ErrorReason::Api,
        },
        _ => ErrorReason::Network,
    };
    ERRORS.with_label_values(&[reason]).inc();
}

/// Counts a watch that cannot start. One that ends later is normal.
pub fn count_watch_error(error: &watcher::Error) {
    if let watcher::Error::InitialListFailed(error) | watcher::Error::WatchStartFailed(error) =
        error
    {
        count_error(error);
    }
}

/// These metrics in the text format of Prometheus.
pub fn render() -> String {
    declare::text(&REGISTRY)
}

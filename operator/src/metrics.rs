//! The metrics of the operator itself: their names, their labels, and one function to record each.
//! `gauges` has those of each system.

use kube::runtime::watcher;
use prometheus::{Histogram, HistogramOpts, IntCounterVec, Opts, Registry, TextEncoder};
use std::sync::LazyLock;

/// How a reconcile ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Done,
    /// The specification is invalid.
    Refused,
    /// The reconcile is repeated soon.
    Failed,
}

impl Outcome {
    const ALL: [Self; 3] = [Self::Done, Self::Refused, Self::Failed];

    fn name(self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::Refused => "refused",
            Self::Failed => "failed",
        }
    }
}

struct Metrics {
    registry: Registry,
    reconciles: IntCounterVec,
    errors: IntCounterVec,
    duration: Histogram,
}

static METRICS: LazyLock<Metrics> = LazyLock::new(Metrics::new);

/// Records a complete reconcile. The others are not recorded: they are so frequent that they would hide it.
pub fn record_reconcile(outcome: Outcome, seconds: f64) {
    METRICS
        .reconciles
        .with_label_values(&[outcome.name()])
        .inc();
    METRICS.duration.observe(seconds);
}

/// Counts a request to the API server that failed.
pub fn count_error(error: &kube::Error) {
    let reason = match error {
        kube::Error::Api(status) => match status.code {
            409 => "conflict",
            401 | 403 => "forbidden",
            400 | 422 => "invalid",
            _ => "api",
        },
        _ => "network",
    };
    METRICS.errors.with_label_values(&[reason]).inc();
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
    let families = METRICS.registry.gather();
    let text = TextEncoder::new().encode_to_string(&families);
    text.expect("metrics have a text form")
}

impl Metrics {
    fn new() -> Self {
        let registry = Registry::new();
        let counters = |name: &str, help: &str, labels: &[&str]| {
            let counters = IntCounterVec::new(Opts::new(name, help), labels);
            let counters = counters.expect("the name and the labels are valid");
            register(&registry, counters.clone());
            counters
        };
        let metrics = Self {
            reconciles: counters(
                "chat_operator_reconciles_total",
                "Reconciles of a ChatSystem, by outcome.",
                &["outcome"],
            ),
            errors: counters(
                "chat_operator_reconcile_errors_total",
                "Requests that the API server rejected or did not answer.",
                &["reason"],
            ),
            duration: {
                let buckets = vec![0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];
                let name = "chat_operator_reconcile_duration_seconds";
                let options = HistogramOpts::new(name, "Time that a reconcile takes.");
                let duration = Histogram::with_opts(options.buckets(buckets));
                let duration = duration.expect("the name and the buckets are valid");
                register(&registry, duration.clone());
                duration
            },
            registry: registry.clone(),
        };
        #[cfg(target_os = "linux")]
        register(
            &registry,
            prometheus::process_collector::ProcessCollector::for_self(),
        );
        for outcome in Outcome::ALL {
            metrics.reconciles.with_label_values(&[outcome.name()]);
        }
        for reason in ["api", "conflict", "forbidden", "invalid", "network"] {
            metrics.errors.with_label_values(&[reason]);
        }
        metrics
    }
}

fn register(registry: &Registry, collector: impl prometheus::core::Collector + 'static) {
    let result = registry.register(Box::new(collector));
    result.expect("no two metrics have the same name");
}

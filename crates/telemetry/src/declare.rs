//! Declares metrics so that each is registered and starts at zero.
//!
//! A series that first appears with the value 1 is no increase for Prometheus, so no alert would
//! fire for it. Therefore each label lists its values, and all combinations exist from the start.

use prometheus::core::{MetricVec, MetricVecBuilder};
use prometheus::{
    Gauge, Histogram, HistogramOpts, HistogramVec, IntCounter, IntCounterVec, IntGauge,
    IntGaugeVec, Opts, Registry, TextEncoder,
};

/// The name of a label, and its values.
pub type Label = (&'static str, &'static [&'static str]);

/// For a label whose values are not known in advance. Its metric starts without series.
pub const UNKNOWN_VALUES: &[&str] = &[];

const VALID: &str = "names, labels and buckets are constants that a test has rendered";

/// Declares the metrics of a module as statics, and a function `register` that adds all of them
/// to a registry. If no registry calls it, the compiler reports it as unused.
#[macro_export]
macro_rules! declare_metrics {
    ($($(#[$doc:meta])* static $name:ident: $type:ty = $metric:expr;)+) => {
        $(
            $(#[$doc])*
            static $name: std::sync::LazyLock<$type> = std::sync::LazyLock::new(|| $metric);
        )+

        pub(crate) fn register(registry: &prometheus::Registry) -> prometheus::Result<()> {
            $(registry.register(Box::new($name.clone()))?;)+
            Ok(())
        }
    };
}

/// A registry with the metrics of these modules, and with those of the process.
pub fn registry(modules: &[fn(&Registry) -> prometheus::Result<()>]) -> Registry {
    let registry = Registry::new();
    for register in modules {
        register(&registry).expect("no two metrics have the same name");
    }
    #[cfg(target_os = "linux")]
    registry
        .register(Box::new(
            prometheus::process_collector::ProcessCollector::for_self(),
        ))
        .expect("no other metric starts with process_");
    registry
}

/// The metrics in Prometheus' text format.
pub fn text(registry: &Registry) -> String {
    TextEncoder::new()
        .encode_to_string(&registry.gather())
        .expect("every family has a name and its samples have finite values")
}

pub fn counter(name: &str, help: &str) -> IntCounter {
    IntCounter::new(name, help).expect(VALID)
}

pub fn gauge(name: &str, help: &str) -> IntGauge {
    IntGauge::new(name, help).expect(VALID)
}

pub fn float_gauge(name: &str, help: &str) -> Gauge {
    Gauge::new(name, help).expect(VALID)
}

pub fn histogram(name: &str, help: &str, buckets: &[f64]) -> Histogram {
    Histogram::with_opts(HistogramOpts::new(name, help).buckets(buckets.to_vec())).expect(VALID)
}

pub fn counters(name: &str, help: &str, labels: &[Label]) -> IntCounterVec {
    start_at_zero(labels, |names| {
        IntCounterVec::new(Opts::new(name, help), names)
    })
}

pub fn gauges(name: &str, help: &str, labels: &[Label]) -> IntGaugeVec {
    start_at_zero(labels, |names| {
        IntGaugeVec::new(Opts::new(name, help), names)
    })
}

pub fn histograms(name: &str, help: &str, labels: &[Label], buckets: &[f64]) -> HistogramVec {
    let options = HistogramOpts::new(name, help).buckets(buckets.to_vec());
    start_at_zero(labels, |names| HistogramVec::new(options, names))
}

/// Creates a metric from the names of its labels, with a series for each combination of their
/// values. Without labels, it has no series until it is recorded.
fn start_at_zero<T: MetricVecBuilder>(
    labels: &[Label],
    create: impl FnOnce(&[&str]) -> prometheus::Result<MetricVec<T>>,
) -> MetricVec<T> {
    let names: Vec<&str> = labels.iter().map(|(name, _)| *name).collect();
    let metric = create(&names).expect(VALID);
    for values in combinations(labels)
        .iter()
        .filter(|values| !values.is_empty())
    {
        metric.with_label_values(values);
    }
    metric
}

fn combinations(labels: &[Label]) -> Vec<Vec<&'static str>> {
    let Some(((_, values), others)) = labels.split_first() else {
        return vec![Vec::new()];
    };
    let mut all = Vec::new();
    for rest in combinations(others) {
        all.extend(values.iter().map(|value| [&[*value], &rest[..]].concat()));
    }
    all
}

//! Names, help texts, labels and buckets of all metrics, registered once.

use super::{BatchOutcome, IndexWriteOutcome};
use model::GapCause;
use model::command::{DeadLetterReason, Queue};
use model::rows::CommandOutcome;
use prometheus::core::Collector;
use prometheus::{
    Gauge, Histogram, HistogramOpts, HistogramVec, IntCounter, IntCounterVec, IntGauge,
    IntGaugeVec, Opts, Registry,
};

pub const HTTP_REQUESTS: &str = "chat_http_requests_total";
pub const HTTP_DURATION: &str = "chat_http_request_duration_seconds";
pub const QUEUE_MESSAGES: &str = "chat_queue_messages";
pub const BATCHES: &str = "chat_batches_total";
pub const BATCH_SIZE: &str = "chat_batch_size";
pub const BATCH_DURATION: &str = "chat_batch_duration_seconds";
pub const COMMAND_AGE: &str = "chat_command_age_seconds";
pub const COMMANDS: &str = "chat_commands_total";
pub const DEAD_LETTERED: &str = "chat_commands_failed_total";
pub const FOLD_ROWS: &str = "chat_fold_rows_total";
pub const FOLD_DURATION: &str = "chat_fold_duration_seconds";
pub const RECONCILED: &str = "chat_reconciliation_last_success_timestamp_seconds";
pub const INDEX_DIRTY_KEYS: &str = "chat_index_dirty_keys";
pub const INDEX_LAG: &str = "chat_index_lag_seconds";
pub const INDEX_WRITES: &str = "chat_index_writes_total";
pub const NUMBERS_GIVEN: &str = "chat_numbers_given_total";
pub const NUMBER_BLOCKS: &str = "chat_number_blocks_reserved_total";
pub const NUMBER_GAPS: &str = "chat_number_gaps_total";
pub const COUNT_DRIFT: &str = "chat_count_drift_total";
pub const DAMAGED_ROWS: &str = "chat_damaged_rows_total";
pub const EVENT_DELAY: &str = "chat_event_delay_seconds";
pub const STREAMS: &str = "chat_streams";
pub const STREAMS_REFUSED: &str = "chat_streams_refused_total";
pub const WEBHOOK_REQUESTS: &str = "chat_webhook_requests_total";
pub const READY: &str = "chat_ready";
pub const BUILD_INFO: &str = "chat_build_info";

const REQUEST_BUCKETS: [f64; 14] = [
    0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0,
];
/// The alert on commands that wait needs the bound of 300 s.
const AGE_BUCKETS: [f64; 12] = [
    0.01, 0.03, 0.1, 0.3, 1.0, 3.0, 10.0, 30.0, 100.0, 300.0, 1_000.0, 3_600.0,
];
const SIZE_BUCKETS: [f64; 10] = [1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0, 512.0];

pub(super) struct Metrics {
    pub(super) registry: Registry,
    pub(super) http_requests: IntCounterVec,
    pub(super) http_duration: HistogramVec,
    /// By `Queue`, in the order of `Queue::ALL`.
    pub(super) queues: [QueueGauges; 3],
    pub(super) batches: IntCounterVec,
    pub(super) batch_size: HistogramVec,
    pub(super) batch_duration: HistogramVec,
    pub(super) command_age: HistogramVec,
    pub(super) commands: IntCounterVec,
    pub(super) dead_lettered: IntCounterVec,
    pub(super) fold_rows: IntCounter,
    pub(super) fold_duration: Histogram,
    /// Has no labels. It is a vector because it must have no value until this process has reconciled.
    pub(super) reconciled: IntGaugeVec,
    pub(super) index_dirty_keys: IntGauge,
    pub(super) index_lag: Gauge,
    pub(super) index_writes: IntCounterVec,
    pub(super) numbers_given: IntCounterVec,
    pub(super) number_blocks: IntCounterVec,
    pub(super) number_gaps: IntCounterVec,
    pub(super) count_drift: IntCounter,
    pub(super) damaged_rows: IntCounter,
    pub(super) event_delay: Histogram,
    pub(super) streams: IntGauge,
    pub(super) streams_refused: IntCounter,
    pub(super) webhook_requests: IntCounterVec,
    pub(super) ready: IntGaugeVec,
}

pub(super) struct QueueGauges {
    pub(super) waiting: IntGauge,
    pub(super) in_flight: IntGauge,
}

impl Metrics {
    pub(super) fn new() -> Self {
        let registry = Registry::new();
        let metrics = Self {
            http_requests: counters(
                &registry,
                HTTP_REQUESTS,
                "Requests. Status 499: the connection ended before the response.",
                &["method", "route", "status"],
            ),
            http_duration: histograms(
                &registry,
                HTTP_DURATION,
                "Time until the response headers are sent, or until the connection ends before.",
                &["method", "route"],
                &REQUEST_BUCKETS,
            ),
            queues: queues(&registry),
            batches: counters(
                &registry,
                BATCHES,
                "Attempts to process a batch, by outcome.",
                &["queue", "outcome"],
            ),
            batch_size: histograms(
                &registry,
                BATCH_SIZE,
                "Commands in a batch.",
                &["queue"],
                &SIZE_BUCKETS,
            ),
            batch_duration: histograms(
                &registry,
                BATCH_DURATION,
                "Time that an attempt to process a batch takes.",
                &["queue"],
                &REQUEST_BUCKETS,
            ),
            command_age: histograms(
                &registry,
                COMMAND_AGE,
                "Time since a command was accepted, after each attempt to store or index it.",
                &["queue"],
                &AGE_BUCKETS,
            ),
            commands: counters(
                &registry,
                COMMANDS,
                "Commands of committed batches, by outcome.",
                &["outcome"],
            ),
            dead_lettered: counters(
                &registry,
                DEAD_LETTERED,
                "Commands that became dead letters because they cannot be processed.",
                &["queue", "reason"],
            ),
            fold_rows: register(
                &registry,
                IntCounter::new(FOLD_ROWS, "Ledger rows folded into the counts."),
            ),
            fold_duration: register(
                &registry,
                Histogram::with_opts(
                    HistogramOpts::new(FOLD_DURATION, "Time that a fold takes.")
                        .buckets(REQUEST_BUCKETS.to_vec()),
                ),
            ),
            index_dirty_keys: register(
                &registry,
                IntGauge::new(INDEX_DIRTY_KEYS, "Messages waiting to be indexed."),
            ),
            reconciled: gauges(
                &registry,
                RECONCILED,
                "When reconciliation last succeeded, in seconds since 1970.",
                &[],
            ),
            index_lag: register(
                &registry,
                Gauge::new(
                    INDEX_LAG,
                    "How long the oldest message has been waiting to be indexed.",
                ),
            ),
            index_writes: counters(
                &registry,
                INDEX_WRITES,
                "Writes to the index, by outcome.",
                &["outcome"],
            ),
            numbers_given: counters(&registry, NUMBERS_GIVEN, "Numbers assigned.", &["scope"]),
            number_blocks: counters(
                &registry,
                NUMBER_BLOCKS,
                "Blocks of numbers reserved in the store.",
                &["scope"],
            ),
            number_gaps: counters(
                &registry,
                NUMBER_GAPS,
                "Numbers that were assigned but never stored.",
                &["cause"],
            ),
            count_drift: register(
                &registry,
                IntCounter::new(
                    COUNT_DRIFT,
                    "Wrong counts that an audit found. Each one is a bug.",
                ),
            ),
            damaged_rows: register(
                &registry,
                IntCounter::new(
                    DAMAGED_ROWS,
                    "Reads of rows that are damaged and were left out.",
                ),
            ),
            event_delay: register(
                &registry,
                Histogram::with_opts(
                    HistogramOpts::new(
                        EVENT_DELAY,
                        "Time from a change until the readers of its application are told.",
                    )
                    .buckets(REQUEST_BUCKETS.to_vec()),
                ),
            ),
            streams: register(
                &registry,
                IntGauge::new(STREAMS, "Open streams of events and waiting polls."),
            ),
            streams_refused: register(
                &registry,
                IntCounter::new(
                    STREAMS_REFUSED,
                    "Streams and polls refused because CHAT_MAX_STREAMS were open, or nearly all of them by one application.",
                ),
            ),
            webhook_requests: counters(
                &registry,
                WEBHOOK_REQUESTS,
                "Requests to webhooks, by outcome.",
                &["outcome"],
            ),
            ready: gauges(
                &registry,
                READY,
                "1 while this part of the process is ready.",
                &["part"],
            ),
            registry,
        };
        metrics.start_at_zero();
        metrics.register_process_metrics();
        metrics
    }

    /// Creates every combination of labels that is known in advance, with the value 0.
    fn start_at_zero(&self) {
        for queue in Queue::ALL.map(Queue::name) {
            for outcome in BatchOutcome::ALL {
                self.batches.with_label_values(&[queue, outcome.as_str()]);
            }
            self.batch_size.with_label_values(&[queue]);
            self.batch_duration.with_label_values(&[queue]);
            self.command_age.with_label_values(&[queue]);
            // Otherwise the first dead letter would not count as an increase, and no alert would fire.
            for reason in DeadLetterReason::ALL {
                self.dead_lettered
                    .with_label_values(&[queue, reason.as_str()]);
            }
        }
        for outcome in CommandOutcome::ALL {
            self.commands.with_label_values(&[outcome.as_str()]);
        }
        for outcome in IndexWriteOutcome::ALL {
            self.index_writes.with_label_values(&[outcome.as_str()]);
        }
        for outcome in ["accepted", "failed"] {
            self.webhook_requests.with_label_values(&[outcome]);
        }
        for scope in ["chats", "messages", "revs"] {
            self.numbers_given.with_label_values(&[scope]);
            self.number_blocks.with_label_values(&[scope]);
        }
        for cause in [GapCause::Voided, GapCause::BlockLost] {
            self.number_gaps.with_label_values(&[cause.as_str()]);
        }
    }

    fn register_process_metrics(&self) {
        let build = gauges(
            &self.registry,
            BUILD_INFO,
            "1, labelled with the version.",
            &["version"],
        );
        build.with_label_values(&[env!("CARGO_PKG_VERSION")]).set(1);
        #[cfg(target_os = "linux")]
        self.registry
            .register(Box::new(
                prometheus::process_collector::ProcessCollector::for_self(),
            ))
            .expect("the process collector is registered once");
    }
}

fn register<C: Collector + Clone + 'static>(
    registry: &Registry,
    metric: prometheus::Result<C>,
) -> C {
    let metric = metric.expect("names, labels and buckets are constants that a test has rendered");
    registry
        .register(Box::new(metric.clone()))
        .expect("every name is registered once");
    metric
}

fn counters(registry: &Registry, name: &str, help: &str, labels: &[&str]) -> IntCounterVec {
    register(registry, IntCounterVec::new(Opts::new(name, help), labels))
}

fn gauges(registry: &Registry, name: &str, help: &str, labels: &[&str]) -> IntGaugeVec {
    register(registry, IntGaugeVec::new(Opts::new(name, help), labels))
}

fn histograms(
    registry: &Registry,
    name: &str,
    help: &str,
    labels: &[&str],
    buckets: &[f64],
) -> HistogramVec {
    register(
        registry,
        HistogramVec::new(
            HistogramOpts::new(name, help).buckets(buckets.to_vec()),
            labels,
        ),
    )
}

/// The gauges are looked up here once, because they change with every message.
fn queues(registry: &Registry) -> [QueueGauges; 3] {
    let help = "Commands in a queue of this process, waiting or being processed.";
    let messages = gauges(registry, QUEUE_MESSAGES, help, &["queue", "state"]);
    Queue::ALL.map(|queue| QueueGauges {
        waiting: messages.with_label_values(&[queue.name(), "waiting"]),
        in_flight: messages.with_label_values(&[queue.name(), "in_flight"]),
    })
}

//! Every metric of ChatSystem: its name, its labels and the one function that records it.
//!
//! Names follow Prometheus' rules (<https://prometheus.io/docs/practices/naming/>) and start with
//! `chat_`. Label values come from small enums and route templates, never from what a client sent.
//! Metrics with known labels exist from the start with 0, so that a rate over them is never absent.

mod registry;

pub use registry::{
    BATCH_DURATION, BATCH_SIZE, BATCHES, BUILD_INFO, COMMAND_AGE, COMMANDS, COUNT_DRIFT,
    DAMAGED_ROWS, DEAD_LETTERED, EVENT_DELAY, FOLD_DURATION, FOLD_ROWS, HTTP_DURATION,
    HTTP_REQUESTS, INDEX_DIRTY_KEYS, INDEX_LAG, INDEX_WRITES, NUMBER_BLOCKS, NUMBER_GAPS,
    NUMBERS_GIVEN, QUEUE_MESSAGES, READY, RECONCILED, STREAMS, STREAMS_REFUSED, WEBHOOK_REQUESTS,
};

use model::command::{DeadLetterReason, Queue};
use model::rows::CommandOutcome;
use model::{GapCause, Millis, Scope};
use prometheus::TextEncoder;
use registry::Metrics;
use std::sync::LazyLock;

/// The outcome of one attempt to process a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BatchOutcome {
    Committed,
    /// The store refused a value in the batch, so its halves are tried separately.
    Split,
    /// The batch was not stored, as far as is known. Its commands may be retried.
    Failed,
}

impl BatchOutcome {
    const ALL: [Self; 3] = [Self::Committed, Self::Split, Self::Failed];

    fn as_str(self) -> &'static str {
        match self {
            Self::Committed => "committed",
            Self::Split => "split",
            Self::Failed => "failed",
        }
    }
}

/// The outcome of one write to the index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IndexWriteOutcome {
    Done,
    /// The write failed for now and is retried.
    Retried,
    /// The engine refuses this document.
    Refused,
}

impl IndexWriteOutcome {
    const ALL: [Self; 3] = [Self::Done, Self::Retried, Self::Refused];

    fn as_str(self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::Retried => "retried",
            Self::Refused => "refused",
        }
    }
}

/// One request that has ended. `route` is the template that matched, not the path that was sent.
pub fn http_request(method: &str, route: &str, status: u16, seconds: f64) {
    let method = known_method(method).unwrap_or("other");
    let mut digits = [0; 3];
    let status = status_text(status, &mut digits);
    METRICS
        .http_requests
        .with_label_values(&[method, route, status])
        .inc();
    METRICS
        .http_duration
        .with_label_values(&[method, route])
        .observe(seconds);
}

/// A command was added to a queue of this process.
pub fn enqueued(queue: Queue) {
    METRICS.queues[queue as usize].waiting.inc();
}

/// A worker has taken a command out of a queue of this process.
pub fn delivered(queue: Queue) {
    METRICS.queues[queue as usize].waiting.dec();
    METRICS.queues[queue as usize].in_flight.inc();
}

/// A worker has settled a command that it had taken.
pub fn settled(queue: Queue) {
    METRICS.queues[queue as usize].in_flight.dec();
}

/// One attempt to process a batch of `size` commands.
pub fn batch(queue: Queue, size: usize, seconds: f64, outcome: BatchOutcome) {
    METRICS
        .batches
        .with_label_values(&[queue.name(), outcome.as_str()])
        .inc();
    METRICS
        .batch_duration
        .with_label_values(&[queue.name()])
        .observe(seconds);
    #[expect(
        clippy::cast_precision_loss,
        reason = "a batch has some hundreds of commands"
    )]
    METRICS
        .batch_size
        .with_label_values(&[queue.name()])
        .observe(size as f64);
}

/// An attempt to process commands that were accepted at these times has ended at `now`, successful or not.
pub fn command_ages(queue: Queue, accepted: &[Millis], now: Millis) {
    let ages = METRICS.command_age.with_label_values(&[queue.name()]);
    for accepted_at in accepted {
        ages.observe(seconds_between(*accepted_at, now));
    }
}

/// Readers of an application are told at `now` about a change that was written at `written`.
pub fn event_delay(written: Millis, now: Millis) {
    METRICS.event_delay.observe(seconds_between(written, now));
}

pub fn stream_opened() {
    METRICS.streams.inc();
}

pub fn stream_closed() {
    METRICS.streams.dec();
}

/// A stream or a waiting poll was refused, because too many were open.
pub fn stream_refused() {
    METRICS.streams_refused.inc();
}

/// A request was sent to a webhook.
pub fn webhook_request(is_accepted: bool) {
    let outcome = if is_accepted { "accepted" } else { "failed" };
    METRICS.webhook_requests.with_label_values(&[outcome]).inc();
}

/// Not below 0, because the clock of another machine can be ahead.
fn seconds_between(start: Millis, end: Millis) -> f64 {
    let milliseconds = end.get().saturating_sub(start.get()).max(0);
    #[expect(clippy::cast_precision_loss, reason = "an age is far below 2^52 ms")]
    let seconds = milliseconds as f64 / 1_000.0;
    seconds
}

/// The outcomes of the commands of a committed batch.
pub fn outcomes(outcomes: &[CommandOutcome]) {
    for outcome in outcomes {
        METRICS
            .commands
            .with_label_values(&[outcome.as_str()])
            .inc();
    }
}

/// A command became a dead letter because it cannot be processed.
pub fn dead_lettered(queue: Queue, reason: DeadLetterReason) {
    METRICS
        .dead_lettered
        .with_label_values(&[queue.name(), reason.as_str()])
        .inc();
}

/// Ledger rows were folded into the counts.
pub fn folded(rows: u64, seconds: f64) {
    METRICS.fold_rows.inc_by(rows);
    METRICS.fold_duration.observe(seconds);
}

/// A complete pass of folding, purging and explaining gaps has succeeded.
pub fn reconciled(now: Millis) {
    METRICS
        .reconciled
        .with_label_values::<&str>(&[])
        .set(now.get() / 1_000);
}

/// How many rows wait for the index, and how long the oldest of them has waited.
pub fn index_lag(dirty_keys: usize, seconds: f64) {
    let keys = i64::try_from(dirty_keys).unwrap_or(i64::MAX);
    METRICS.index_dirty_keys.set(keys);
    METRICS.queues[Queue::Indexing as usize].waiting.set(keys);
    METRICS.index_lag.set(seconds);
}

pub fn index_writes(outcome: IndexWriteOutcome, writes: u64) {
    METRICS
        .index_writes
        .with_label_values(&[outcome.as_str()])
        .inc_by(writes);
}

pub fn number_assigned(scope: Scope) {
    METRICS
        .numbers_given
        .with_label_values(&[scope.kind()])
        .inc();
}

pub fn number_block_reserved(scope: Scope) {
    METRICS
        .number_blocks
        .with_label_values(&[scope.kind()])
        .inc();
}

/// Numbers were found that were assigned but never stored.
pub fn number_gap(cause: GapCause, numbers: u64) {
    METRICS
        .number_gaps
        .with_label_values(&[cause.as_str()])
        .inc_by(numbers);
}

/// Wrong counts that an audit found. Each one is a bug.
pub fn count_drift(counts: u64) {
    METRICS.count_drift.inc_by(counts);
}

/// A row in the store could not be read.
pub fn damaged_row() {
    METRICS.damaged_rows.inc();
}

/// Whether a part of the process is ready, as in the response of `/readyz`.
pub fn component_ready(component: &'static str, ready: bool) {
    METRICS
        .ready
        .with_label_values(&[component])
        .set(i64::from(ready));
}

/// All metrics in Prometheus' text format, those of the process included.
pub fn render() -> String {
    TextEncoder::new()
        .encode_to_string(&METRICS.registry.gather())
        .expect("every family has a name and its samples have finite values")
}

/// Clients can send any word as a method, so only the standard methods become labels.
pub(crate) fn known_method(method: &str) -> Option<&'static str> {
    const KNOWN: [&str; 7] = ["GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS"];
    KNOWN.into_iter().find(|known| *known == method)
}

/// Formats the status without an allocation, because this runs for every request.
fn status_text(status: u16, digits: &mut [u8; 3]) -> &str {
    const ASCII: [u8; 10] = *b"0123456789";
    let place = |divisor: u16| ASCII[usize::from(status / divisor % 10)];
    *digits = [place(100), place(10), place(1)];
    std::str::from_utf8(digits).expect("digits are ASCII")
}

static METRICS: LazyLock<Metrics> = LazyLock::new(Metrics::new);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_metric_exists_before_the_first_event() {
        let text = render();
        for line in [
            "chat_queue_messages{queue=\"chat.messages\",state=\"waiting\"}",
            "chat_batches_total{outcome=\"committed\",queue=\"chat.chats\"}",
            "chat_command_age_seconds_count{queue=\"chat.indexing\"}",
            "chat_commands_failed_total{queue=\"chat.indexing\",reason=\"decode\"}",
            "chat_commands_total{outcome=\"collision\"}",
            "chat_fold_rows_total",
            "chat_index_dirty_keys",
            "chat_numbers_given_total{scope=\"revs\"}",
            "chat_number_gaps_total{cause=\"block_lost\"}",
            "chat_count_drift_total",
            "chat_damaged_rows_total",
            "chat_build_info{version=\"",
        ] {
            assert!(
                text.lines().any(|l| l.starts_with(line)),
                "{line} is missing in\n{text}"
            );
        }
        #[cfg(target_os = "linux")]
        assert!(text.contains("process_resident_memory_bytes"));
    }

    #[test]
    fn the_time_of_the_last_reconciliation_is_absent_until_one_succeeds() {
        let metrics = Metrics::new();
        let families = metrics.registry.gather();
        assert!(families.iter().all(|family| family.name() != RECONCILED));
        reconciled(Millis::new(0));
        let line = format!("{RECONCILED} ");
        assert!(render().lines().any(|l| l.starts_with(&line)));
    }

    #[test]
    fn queue_gauges_count_waiting_and_unsettled_commands() {
        let gauges = || {
            let queue = &METRICS.queues[Queue::Chats as usize];
            (queue.waiting.get(), queue.in_flight.get())
        };
        enqueued(Queue::Chats);
        enqueued(Queue::Chats);
        delivered(Queue::Chats);
        assert_eq!(gauges(), (1, 1));
        settled(Queue::Chats);
        delivered(Queue::Chats);
        settled(Queue::Chats);
        assert_eq!(gauges(), (0, 0));
    }

    #[test]
    fn commands_are_counted_by_the_time_since_they_were_accepted() {
        let accepted = [0, 299_000, 400_000].map(Millis::new);
        command_ages(Queue::Chats, &accepted, Millis::new(300_000));
        let text = render();
        for line in [
            "chat_command_age_seconds_bucket{queue=\"chat.chats\",le=\"0.01\"} 1",
            "chat_command_age_seconds_bucket{queue=\"chat.chats\",le=\"1\"} 2",
            "chat_command_age_seconds_bucket{queue=\"chat.chats\",le=\"100\"} 2",
            "chat_command_age_seconds_bucket{queue=\"chat.chats\",le=\"300\"} 3",
        ] {
            assert!(
                text.lines().any(|l| l == line),
                "{line} is missing in\n{text}"
            );
        }
    }

    #[test]
    fn a_request_is_counted_by_route_and_status() {
        http_request("GET", "/a-route/{of}/this-test", 204, 0.003);
        http_request("BREW", "/a-route/{of}/this-test", 405, 0.003);
        let text = render();
        for line in [
            "chat_http_requests_total{method=\"GET\",route=\"/a-route/{of}/this-test\",status=\"204\"} 1",
            "chat_http_requests_total{method=\"other\",route=\"/a-route/{of}/this-test\",status=\"405\"} 1",
            "chat_http_request_duration_seconds_count{method=\"GET\",route=\"/a-route/{of}/this-test\"} 1",
        ] {
            assert!(
                text.lines().any(|l| l == line),
                "{line} is missing in\n{text}"
            );
        }
    }

    /// <https://prometheus.io/docs/practices/naming/>
    #[test]
    fn metric_names_follow_the_conventions_of_prometheus() {
        http_request("GET", "/", 200, 0.0);
        outcomes(&[CommandOutcome::New]);
        dead_lettered(Queue::Messages, DeadLetterReason::Decode);
        component_ready("store", true);
        reconciled(Millis::new(0));
        for family in METRICS.registry.gather() {
            let name = family.name();
            assert!(
                name.starts_with("chat_") || name.starts_with("process_"),
                "{name}"
            );
            let counts = family.get_field_type() == prometheus::proto::MetricType::COUNTER;
            assert_eq!(name.ends_with("_total"), counts, "{name}");
            assert!(family.help().ends_with('.'), "{name} has no help");
        }
    }
}

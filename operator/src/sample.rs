//! Parses the list of queues from RabbitMQ's management API, as far as scaling and status need it.
//! The requests are made in `observe::queues`.
//!
//! A missing number is unknown, never 0: after the broker was killed, numbers are missing for about
//! ten seconds. If the metrics of one queue are unknown, those of its whole role are.

use crate::crd::Role;
use crate::scaling::{Counters, QueueMetrics, Rates};
use k8s_openapi::jiff::Timestamp;
use model::Partitions;
use model::command::{DEAD, Queue, SUSPECT, UNROUTED, message_queues};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::time::Duration;

/// The time between two samples.
pub const PERIOD: Duration = Duration::from_secs(5);
/// The columns to request from `/api/queues/{vhost}`, to keep the response small.
pub const COLUMNS: &str = "name,state,messages_ready,messages_unacknowledged,message_bytes,message_stats.publish,message_stats.ack";
/// A message contains all commands that the API has accepted at the same time, so the backlog is
/// estimated from the size of the queue. This is the size of a command with some ten words of text.
const BYTES_PER_COMMAND: u64 = 500;

/// The time until the next request after this many consecutive failures.
pub fn retry_delay(failures: u32) -> Duration {
    match failures {
        0 | 1 => PERIOD,
        2 => PERIOD * 2,
        3 => PERIOD * 4,
        _ => PERIOD * 6,
    }
}

/// One response of the management API.
#[derive(Clone, Debug, PartialEq)]
pub struct Sample {
    /// The metrics of each role, or why they are unknown.
    pub roles: BTreeMap<Role, Result<RoleMetrics, QueueMetricsError>>,
    /// The number of dead letters. `None`: unknown.
    pub dead_letters: Option<u64>,
}

/// The sums over all queues of a role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RoleMetrics {
    /// Ready and unacknowledged commands, estimated.
    pub backlog: u64,
    /// Ready and unacknowledged messages.
    pub messages: u64,
    pub counters: Counters,
}

impl RoleMetrics {
    /// `None` if there are no messages.
    #[expect(
        clippy::cast_precision_loss,
        reason = "an estimate needs no more than 2^52"
    )]
    fn commands_per_message(&self) -> Option<f64> {
        (self.messages > 0).then(|| self.backlog as f64 / self.messages as f64)
    }
}

/// Shows for how long the workers of a role have acknowledged nothing although messages are
/// waiting. RabbitMQ does not report when the oldest message of a quorum queue arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// When the queues were last empty or became shorter, or the number of acknowledgements last
    /// changed.
    last: Timestamp,
    metrics: RoleMetrics,
}

impl Progress {
    /// `previous` can be older than the previous sample.
    pub fn new(previous: Option<&Self>, metrics: RoleMetrics) -> Self {
        let stalled = previous.filter(|previous| {
            let before = previous.metrics;
            before.messages > 0
                && before.messages <= metrics.messages
                && before.counters.acked == metrics.counters.acked
        });
        Self {
            last: stalled.map_or(metrics.counters.read, |previous| previous.last),
            metrics,
        }
    }

    /// The oldest message has been waiting for at least this time.
    pub fn stalled_seconds(&self) -> i64 {
        let read = self.metrics.counters.read;
        read.duration_since(self.last).as_secs()
    }
}

/// Why a response, or the metrics of a role in it, cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum QueueMetricsError {
    #[error("the response of RabbitMQ's management API is not a list of queues: {0}")]
    InvalidResponse(String),
    #[error("the queue {0} does not exist: workers declare it when they start")]
    QueueMissing(&'static str),
    #[error("the queue {0} is {1}, not running")]
    QueueNotRunning(&'static str, String),
    #[error("RabbitMQ does not report the length of the queue {0} yet")]
    QueueLengthUnknown(&'static str),
}

impl QueueMetricsError {
    /// The reason in the condition QueueMetricsAvailable.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::InvalidResponse(_) => "InvalidResponse",
            Self::QueueMissing(_) => "QueueMissing",
            Self::QueueNotRunning(..) => "QueueNotRunning",
            Self::QueueLengthUnknown(_) => "QueueLengthUnknown",
        }
    }

    /// Whether this is normal for some seconds after a start of the workers or of RabbitMQ.
    pub fn is_normal_after_start(&self) -> bool {
        matches!(self, Self::QueueMissing(_) | Self::QueueLengthUnknown(_))
    }
}

/// The queues that make up the backlog of a role. The partitions are those that exist, because
/// their number in the specification rises before workers have declared their queues.
fn queues_of(role: Role, listed: &ListedQueues<'_>) -> Vec<&'static str> {
    match role {
        Role::Chats => vec![Queue::Chats.name()],
        Role::Messages => {
            let further = Partitions::MAX.all().skip(1).flat_map(message_queues);
            let further = further.filter(|name| listed.contains_key(name));
            let first = message_queues(0).into_iter();
            first.chain(further).chain([SUSPECT, UNROUTED]).collect()
        }
        Role::Indexing => vec![Queue::Indexing.name(), Queue::BulkIndexing.name()],
        Role::Webhooks => Vec::new(),
    }
}

#[derive(Deserialize)]
struct ListedQueue {
    name: String,
    state: Option<String>,
    messages_ready: Option<u64>,
    messages_unacknowledged: Option<u64>,
    #[serde(default)]
    message_bytes: u64,
    #[serde(default)]
    message_stats: Stats,
}

/// The counters of a queue. RabbitMQ omits them until there is something to count.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Stats {
    publish: u64,
    ack: u64,
}

/// Parses the body of a successful response. `read` is the time of the request.
pub fn parse(body: &[u8], read: Timestamp) -> Result<Sample, QueueMetricsError> {
    let queues: Vec<ListedQueue> = serde_json::from_slice(body)
        .map_err(|error| QueueMetricsError::InvalidResponse(error.to_string()))?;
    let queues: BTreeMap<_, _> = queues
        .iter()
        .map(|queue| (queue.name.as_str(), queue))
        .collect();
    let roles = Role::ALL.map(|role| (role, role_metrics(role, &queues, read)));
    Ok(Sample {
        roles: roles.into(),
        dead_letters: listed_queue(DEAD, &queues)
            .ok()
            .map(|(messages, _)| messages),
    })
}

type ListedQueues<'a> = BTreeMap<&'a str, &'a ListedQueue>;

fn role_metrics(
    role: Role,
    queues: &ListedQueues<'_>,
    read: Timestamp,
) -> Result<RoleMetrics, QueueMetricsError> {
    let mut metrics = RoleMetrics {
        backlog: 0,
        messages: 0,
        counters: Counters {
            read,
            published: 0,
            acked: 0,
        },
    };
    for queue in queues_of(role, queues) {
        let (messages, queue) = listed_queue(queue, queues)?;
        let commands = messages.max(queue.message_bytes / BYTES_PER_COMMAND);
        let (counters, stats) = (&mut metrics.counters, &queue.message_stats);
        metrics.messages = metrics.messages.saturating_add(messages);
        metrics.backlog = metrics.backlog.saturating_add(commands);
        counters.published = counters.published.saturating_add(stats.publish);
        counters.acked = counters.acked.saturating_add(stats.ack);
    }
    Ok(metrics)
}

/// A running queue, and the number of its messages.
fn listed_queue<'a>(
    name: &'static str,
    queues: &ListedQueues<'a>,
) -> Result<(u64, &'a ListedQueue), QueueMetricsError> {
    let queue = queues
        .get(name)
        .ok_or(QueueMetricsError::QueueMissing(name))?;
    match queue.state.as_deref() {
        Some("running") => {}
        None => return Err(QueueMetricsError::QueueLengthUnknown(name)),
        Some(other) => return Err(QueueMetricsError::QueueNotRunning(name, other.to_owned())),
    }
    let counts = queue.messages_ready.zip(queue.messages_unacknowledged);
    let (ready, unacked) = counts.ok_or(QueueMetricsError::QueueLengthUnknown(name))?;
    Ok((ready.saturating_add(unacked), queue))
}

/// The input of `scaling::decide` for a role. `previous` is the sample before `sample`, and
/// `last_known` is the time of the last sample with valid metrics of the role.
pub fn queue_metrics(
    role: Role,
    sample: Option<&Sample>,
    previous: Option<&Sample>,
    last_known: Timestamp,
) -> QueueMetrics {
    let role_metrics = |sample: Option<&Sample>| sample?.roles.get(&role)?.as_ref().ok().copied();
    match role_metrics(sample) {
        None => QueueMetrics::Unavailable { since: last_known },
        Some(metrics) => {
            let previous = role_metrics(previous);
            // The counters count messages. An empty queue does not show how many commands they
            // have.
            let commands_per_message = metrics
                .commands_per_message()
                .or_else(|| previous?.commands_per_message())
                .unwrap_or(1.0);
            let rates =
                previous.and_then(|previous| Rates::between(previous.counters, metrics.counters));
            QueueMetrics::Available {
                backlog: metrics.backlog,
                rates: rates.map(|rates| Rates {
                    publish: rates.publish * commands_per_message,
                    ack: rates.ack * commands_per_message,
                }),
            }
        }
    }
}

#[cfg(test)]
mod tests;

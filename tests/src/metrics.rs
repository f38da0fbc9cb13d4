//! Reads the metrics of a running system, and waits until it is at rest.

use crate::client::Client;
use crate::eventually::eventually;
use crate::queues::{DEAD, LAG};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// One scrape of every process: lines of the Prometheus text format.
#[derive(Clone, Debug)]
pub struct Metrics {
    samples: Vec<(String, f64)>,
}

impl Metrics {
    pub async fn of(client: &Client) -> Self {
        let responses = client.get_admin_ports("/metrics").await;
        let lines = responses.iter().flat_map(|(_, text)| text.lines());
        let samples = lines.filter(|line| !line.starts_with('#'));
        let parsed = samples.filter_map(|line| {
            let (name, value) = line.rsplit_once(' ')?;
            Some((name.to_owned(), value.parse().ok()?))
        });
        Self {
            samples: parsed.collect(),
        }
    }

    /// Sum over all processes and labels. Panics if the metric does not exist, so that a renamed
    /// one is noticed.
    pub fn sum(&self, name: &str) -> f64 {
        let mut values = self.series(name).peekable();
        assert!(values.peek().is_some(), "the metric {name} does not exist");
        values.sum()
    }

    /// The highest value of all processes and labels. `None` if no process has the metric.
    pub fn max(&self, name: &str) -> Option<f64> {
        self.series(name).reduce(f64::max)
    }

    fn series(&self, name: &str) -> impl Iterator<Item = f64> {
        self.samples
            .iter()
            .filter(move |(sample, _)| {
                let rest = sample.strip_prefix(name);
                rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('{'))
            })
            .map(|(_, value)| *value)
    }
}

/// Work that is still in progress, according to the metrics and RabbitMQ.
#[derive(Debug)]
struct PendingWork {
    metrics: Metrics,
    depths: Option<BTreeMap<String, u64>>,
}

impl PendingWork {
    async fn of(client: &Client) -> Self {
        Self {
            metrics: Metrics::of(client).await,
            depths: client.depths().await,
        }
    }

    fn is_empty(&self) -> bool {
        let gauges = ["chat_queue_messages", "chat_index_dirty_keys"];
        gauges.iter().all(|name| self.metrics.sum(name) == 0.0)
            && self.depths.as_ref().is_some_and(queues_are_empty)
    }
}

/// Whether all queues are empty. Dead letters do not count.
fn queues_are_empty(depths: &BTreeMap<String, u64>) -> bool {
    let mut work_queues = depths.iter().filter(|(queue, _)| *queue != DEAD);
    work_queues.all(|(_, depth)| *depth == 0)
}

/// Like `wait_until_idle`, but checks only the queues, because the metrics of processes in pods
/// cannot be reached from here.
#[track_caller]
pub fn wait_for_empty_queues(client: &Client, timeout: Duration) -> impl Future<Output = ()> {
    let idle_since = Cell::new(None);
    let idle = eventually(
        timeout + 2 * LAG,
        || client.depths(),
        move |depths| {
            if !depths.as_ref().is_some_and(queues_are_empty) {
                idle_since.set(None);
                return false;
            }
            let since = idle_since.get().unwrap_or_else(Instant::now);
            idle_since.set(Some(since));
            since.elapsed() >= LAG
        },
    );
    async {
        let dead = idle.await.and_then(|depths| depths.get(DEAD).copied());
        assert_eq!(dead.unwrap_or(0), 0, "there are dead letters in {DEAD}");
    }
}

/// Returns once nothing waits in a queue or for the index. Panics after `timeout`, if there are
/// dead letters, or if a count was wrong.
#[track_caller]
pub fn wait_until_idle(client: &Client, timeout: Duration) -> impl Future<Output = ()> {
    let problems = problems_when_idle(client, timeout);
    async { assert_eq!(problems.await, Vec::<String>::new()) }
}

/// Like `wait_until_idle`, but describes dead letters and wrong counts instead of panicking.
#[track_caller]
pub fn problems_when_idle(client: &Client, timeout: Duration) -> impl Future<Output = Vec<String>> {
    // The statistics of the queues are up to `LAG` old, and not all of the same time. Therefore
    // they must show no work for that long.
    let lag = if client.stores_on_accept() {
        Duration::ZERO
    } else {
        LAG
    };
    let idle_since = Cell::new(None);
    let idle = eventually(
        timeout + 2 * lag,
        || PendingWork::of(client),
        move |pending| {
            if !pending.is_empty() {
                idle_since.set(None);
                return false;
            }
            let since = idle_since.get().unwrap_or_else(Instant::now);
            idle_since.set(Some(since));
            since.elapsed() >= lag
        },
    );
    async {
        let PendingWork { metrics, depths } = idle.await;
        let counters = ["chat_commands_failed_total", "chat_count_drift_total"];
        let counted = counters.into_iter().filter(|name| metrics.sum(name) != 0.0);
        let counted = counted.map(|name| format!("{name} is {}", metrics.sum(name)));
        let dead = depths.and_then(|depths| depths.get(DEAD).copied());
        let dead = dead.filter(|dead| *dead > 0);
        let dead = dead.map(|dead| format!("there are {dead} dead letters in {DEAD}"));
        counted.chain(dead).collect()
    }
}

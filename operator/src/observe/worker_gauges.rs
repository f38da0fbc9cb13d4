//! Reads what the workers for messages report in their metrics: whether the database went back, and
//! whether queues lack members. The operator has no access to the database itself.

use super::pods::{is_active, named_port_url};
use super::{RequestTimer, read_body};
use crate::build::{ADMIN_PORT_NAME, selector};
use crate::crd::{ChatSystem, Role};
use crate::names::Component;
use futures::future::join_all;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use std::collections::BTreeMap;
use std::time::Duration;

/// The time between two readings. Each one lists pods.
const PERIOD: Duration = Duration::from_secs(30);
const TIMEOUT: Duration = Duration::from_secs(2);
const MAX_BYTES: usize = 1 << 20;
/// The maximum number of pods that are read. Others would report the same.
const MAX_PODS: usize = 4;

/// The highest value of each gauge in the pods that answered. `None` and empty: no pod has one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WorkerGauges {
    /// Everything that was journaled before this time is in the database.
    pub journal_checked: Option<Timestamp>,
    /// When a loss in the database was last noticed.
    pub database_went_back: Option<Timestamp>,
    /// When entries of the journal were last found to have expired before they were checked.
    pub journal_too_short: Option<Timestamp>,
    /// For each queue, how many more members the cluster could give it.
    pub missing_members: BTreeMap<String, u32>,
}

/// What the workers of a system last reported.
#[derive(Default)]
pub struct GaugeObservation {
    pub gauges: WorkerGauges,
    timer: RequestTimer,
}

impl GaugeObservation {
    /// Reads the gauges if that is due.
    pub async fn update(&mut self, client: &Client, http: &reqwest::Client, system: &ChatSystem) {
        if !self.timer.is_due() {
            return;
        }
        self.timer.restart_with(PERIOD);
        let (namespace, name) = (system.namespace().unwrap_or_default(), system.name_any());
        let labels = selector(&name, Component::Worker(Role::Messages));
        let pods: Api<Pod> = Api::namespaced(client.clone(), &namespace);
        match pods.list(&ListParams::default().labels(&labels)).await {
            Ok(pods) => self.gauges = read_gauges(http, pods.items).await,
            Err(error) => tracing::warn!(namespace, name, %error, "cannot list the workers"),
        }
    }
}

async fn read_gauges(http: &reqwest::Client, mut pods: Vec<Pod>) -> WorkerGauges {
    // The oldest first, because a new pod has no values yet.
    pods.sort_by_key(|pod| pod.metadata.creation_timestamp.as_ref().map(|time| time.0));
    let active = pods.iter().filter(|pod| is_active(pod));
    let urls = active.filter_map(|pod| named_port_url(pod, ADMIN_PORT_NAME));
    let texts = join_all(urls.take(MAX_PODS).map(|url| read_metrics(http, url))).await;
    parse(texts.iter().flatten().flat_map(|text| text.lines()))
}

async fn read_metrics(http: &reqwest::Client, url: String) -> Option<String> {
    let request = http.get(format!("{url}/metrics")).timeout(TIMEOUT);
    let response = request.send().await.ok()?.error_for_status().ok()?;
    let body = read_body(response, MAX_BYTES).await.ok()?;
    String::from_utf8(body).ok()
}

/// Parses lines in the text format of Prometheus.
fn parse<'a>(lines: impl Iterator<Item = &'a str>) -> WorkerGauges {
    let mut gauges = WorkerGauges::default();
    for (series, value) in lines.filter_map(|line| line.rsplit_once(' ')) {
        let time = match series {
            "chat_journal_checked_timestamp_seconds" => &mut gauges.journal_checked,
            "chat_database_went_back_timestamp_seconds" => &mut gauges.database_went_back,
            "chat_journal_too_short_timestamp_seconds" => &mut gauges.journal_too_short,
            _ => {
                if let Some((queue, count)) = queue_of_members(series).zip(value.parse().ok()) {
                    let highest = gauges.missing_members.entry(queue.to_owned()).or_default();
                    *highest = u32::max(*highest, count);
                }
                continue;
            }
        };
        *time = (*time).max(timestamp(value));
    }
    gauges
}

fn queue_of_members(series: &str) -> Option<&str> {
    let labels = series.strip_prefix("chat_queue_missing_members")?;
    labels.strip_prefix("{queue=\"")?.strip_suffix("\"}")
}

/// Whole seconds since 1970. 0 means never.
fn timestamp(value: &str) -> Option<Timestamp> {
    let seconds = value.split('.').next()?.parse().ok();
    Timestamp::from_second(seconds.filter(|seconds| *seconds > 0)?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_gauge_is_the_highest_value_of_all_pods() {
        let of_two_pods = r#"
# HELP chat_journal_checked_timestamp_seconds 1800000009
chat_journal_checked_timestamp_seconds 1800000005.25
chat_database_went_back_timestamp_seconds 0
chat_journal_too_short_timestamp_seconds 0
chat_queue_missing_members{queue="chat.chats"} 0
chat_queue_missing_members{queue="chat.messages"} 2
chat_queue_messages{queue="chat.messages"} 7
chat_journal_checked_timestamp_seconds 1800000001
chat_database_went_back_timestamp_seconds 1800000002
chat_queue_missing_members{queue="chat.messages"} 1
"#;
        let members = [("chat.chats", 0), ("chat.messages", 2)];
        let expected = WorkerGauges {
            journal_checked: Timestamp::from_second(1_800_000_005).ok(),
            database_went_back: Timestamp::from_second(1_800_000_002).ok(),
            journal_too_short: None,
            missing_members: members.map(|(queue, count)| (queue.into(), count)).into(),
        };
        assert_eq!(parse(of_two_pods.lines()), expected);
        assert_eq!(parse("<html> 1".lines()), WorkerGauges::default());
    }
}

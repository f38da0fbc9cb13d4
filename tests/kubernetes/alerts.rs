//! Every alert fires on the cluster for a reason on its runbook page, and clears after the fix that
//! the page describes.

mod reasons;

use crate::prometheus::{install_prometheus, remove_prometheus};
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use testkit::client::Client;
use testkit::dashboards::{rules, text};
use testkit::eventually::eventually;
use testkit::kubernetes::{SOON, System};
use testkit::prometheus::Prometheus;
use testkit::traffic::{new_application, send_traffic};
use tokio::task::JoinSet;

/// Alerts that cannot fire in this test, and why.
const UNTESTED: [(&str, &str); 7] = [
    ("ChatAuditStale", "it takes more than two hours"),
    (
        "ChatCountsDrift",
        "the pods of the CronJob that audits end before Prometheus scrapes them",
    ),
    (
        "ChatIndexBehind",
        "only chat-standalone knows its oldest row that is not indexed yet",
    ),
    ("ChatJournalFull", "the clients write too little"),
    (
        "ChatJournalTooShort",
        "it would lose messages that other tests check",
    ),
    ("ChatQueueMembersMissing", "the broker has only one node"),
    (
        "ChatQueueStalled",
        "only chat-standalone exports the lengths of its queues",
    ),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn every_alert_fires_for_its_reason_and_clears_after_the_fix() {
    let system = System::installed().await;
    let prometheus = install_prometheus(&system, shorten).await;
    let client = Client::new(system.addresses()).await;
    let mut traffic = JoinSet::new();
    traffic.spawn(send_traffic(client.clone()));
    let mut test = AlertTest {
        messages: format!("{}/chats/1/messages", new_application(&client).await),
        system,
        prometheus,
        client,
        fired: BTreeSet::new(),
    };
    test.wait_until_no_alert_fires().await;
    test.stop_database_and_block_metrics().await;
    test.damage_data_and_allow_no_streams().await;
    test.lock_table().await;
    test.fail_migration_and_webhooks_and_restart_worker().await;
    test.revoke_rights_of_operator_and_stop_it().await;
    test.block_rollout().await;
    test.restore_database().await;

    let untested = UNTESTED.map(|(alert, _)| alert.to_owned());
    println!(
        "found: {} alerts fired and cleared; {} cannot fire there",
        test.fired.len(),
        untested.len()
    );
    test.fired.extend(untested);
    let all = rules("alert");
    let all: BTreeSet<_> = all
        .iter()
        .map(|rule| text(&rule["alert"]).to_owned())
        .collect();
    assert_eq!(test.fired, all);
    assert!(traffic.try_join_next().is_none(), "the clients ended early");
    remove_prometheus(&test.system);
}

/// Shortens the times of a rule, so that its alert fires and clears within minutes. Thresholds stay
/// the same, except that reconciliation counts as late as soon as it is due, commands after 30
/// seconds, and a loss in the database is reported for two minutes.
fn shorten(rule: &mut Value) {
    if !rule["for"].is_null() {
        rule["for"] = format!("{}s", seconds(text(&rule["for"])) / 60).into();
    }
    let expression = text(&rule["expr"]).replace("> 600", "> 0");
    let expression = expression.replace("> 300", "> 30");
    let expression = expression.replace("< 3600", "< 120");
    let mut parts = expression.split('[');
    let mut shortened = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (window, rest) = part.split_once(']').expect("a time window ends");
        shortened += &format!("[{}s]{rest}", seconds(window) / 10);
    }
    rule["expr"] = shortened.into();
}

/// Parses a time such as `15m`.
fn seconds(time: &str) -> u64 {
    let (count, unit) = time.split_at(time.len() - 1);
    let seconds = match unit {
        "s" => 1,
        "m" => 60,
        "h" => 3_600,
        _ => panic!("{time} has an unknown unit"),
    };
    count.parse::<u64>().expect("a time starts with a number") * seconds
}

/// A system in use, and its alerts in Prometheus.
struct AlertTest {
    system: System,
    prometheus: Prometheus,
    client: Client,
    /// The path of the messages in one chat.
    messages: String,
    /// The alerts that have fired.
    fired: BTreeSet<String>,
}

impl AlertTest {
    /// Waits until each of these alerts has fired. Some of them clear by themselves before others
    /// fire.
    async fn wait_until_firing(&mut self, alerts: &[&str]) {
        self.fired
            .extend(alerts.iter().map(|alert| (*alert).to_owned()));
        let started = Instant::now();
        let mut missing: BTreeSet<_> = alerts.iter().copied().collect();
        while !missing.is_empty() {
            let has_missing = |firing: &Result<BTreeSet<String>, _>| {
                firing
                    .as_ref()
                    .is_ok_and(|firing| missing.iter().any(|alert| firing.contains(*alert)))
            };
            let firing = eventually(SOON, || self.prometheus.firing(), has_missing).await;
            let firing = firing.expect("only a successful result is accepted");
            missing.retain(|alert| !firing.contains(*alert));
            println!(
                "{:.0?}: {firing:?} fire, {missing:?} do not yet",
                started.elapsed()
            );
        }
    }

    /// Waits until the system is ready and no alert fires.
    async fn wait_until_no_alert_fires(&self) {
        let started = Instant::now();
        self.system.wait_until_ready().await;
        let none =
            |firing: &Result<BTreeSet<String>, _>| firing.as_ref().is_ok_and(BTreeSet::is_empty);
        eventually(SOON, || self.prometheus.firing(), none)
            .await
            .expect("only a successful result is accepted");
        println!("{:.0?}: no alert fires", started.elapsed());
    }

    /// Clients that read five times, or write fifteen times, a second until this is dropped.
    fn start_clients(&self, readers: usize, writers: usize) -> JoinSet<()> {
        let reader = (Method::GET, Duration::from_millis(200));
        let writer = (Method::POST, Duration::from_millis(66));
        let mut clients = JoinSet::new();
        for (method, pause) in [vec![reader; readers], vec![writer; writers]].concat() {
            let (client, messages) = (self.client.clone(), self.messages.clone());
            clients.spawn(async move {
                loop {
                    let call = client.call(method.clone(), &messages);
                    let call = if method == Method::GET {
                        call
                    } else {
                        call.json(json!({ "content": "one of many" }))
                    };
                    call.try_send().await.ok();
                    tokio::time::sleep(pause).await;
                }
            });
        }
        clients
    }
}

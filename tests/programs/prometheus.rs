//! A real Prometheus scrapes running programs under a small load: `make monitoring`.

mod operator;

use operator::Operator;
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;
use testkit::client::Client;
use testkit::cluster::{Cluster, Database, Size};
use testkit::dashboards::{change_rules, fire_at_once, rule_groups};
use testkit::process::Process;
use testkit::program::Program;
use testkit::prometheus::Prometheus;
use testkit::traffic::send_traffic;
use tokio::task::JoinSet;

/// The components of a cluster, in the order of its addresses.
const COMPONENTS: [&str; 4] = ["api", "worker-chats", "worker-messages", "worker-indexing"];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the servers and the control plane of `make monitoring`"]
async fn every_panel_rule_and_alert_finds_its_data() {
    let dir = tempfile::tempdir().expect("a directory can be made");
    // The rate limit is low, so that there is data about rejected requests, too.
    let limits = [("CHAT_RATE_LIMIT", "key=2/s")];
    let standalone = Program::start_with(&dir.path().join("data"), &limits).await;
    let one_each = Size {
        apis: 1,
        workers: 1,
    };
    let cluster = Cluster::start(Database::Mysql, one_each).await;
    let cluster = cluster.expect("`make monitoring` starts servers");
    let operator = Operator::start(&cluster, dir.path()).await;
    let mut traffic = JoinSet::new();
    for addresses in [&standalone.addresses, &cluster.addresses()] {
        traffic.spawn(send_traffic(Client::new(addresses).await));
    }

    let components = cluster.addresses().admins.into_iter().zip(COMPONENTS);
    let mut targets: Vec<_> = components
        .map(|(admin, component)| target(&admin, "cluster", component))
        .collect();
    targets.push(target(
        &standalone.addresses.admins[0],
        "alone",
        "standalone",
    ));
    assert_eq!(targets.len(), COMPONENTS.len() + 1);
    let (_process, prometheus) = start_prometheus(dir.path(), &json!([
        { "job_name": "chat", "static_configs": targets },
        // As in the PodMonitor of the operator: metrics about a system keep the namespace of that
        // system.
        { "job_name": "operator", "honor_labels": true, "static_configs": [
            { "targets": [host_of(&operator.url)], "labels": { "namespace": "chat-operator", "pod": "chat-operator-0" } },
        ] },
    ])).await;
    prometheus.wait_for_all_data(&[]).await;

    prometheus.wait_until_resolved("ChatMetricsMissing").await;
    standalone.pause();
    prometheus.wait_until_firing("ChatMetricsMissing").await;
    standalone.resume();
    prometheus.wait_until_resolved("ChatMetricsMissing").await;

    let queues = cluster.addresses().queues.expect("a cluster has queues");
    prometheus.check_dead_letter_alerts(&queues).await;
    assert!(
        traffic.try_join_next().is_none(),
        "sending requests must not end"
    );
}

/// A target with the labels that the PodMonitor of a system gives its pods.
fn target(admin: &str, system: &str, component: &str) -> Value {
    let pod = format!("{system}-{component}-0");
    let labels =
        json!({ "namespace": "chat", "chatsystem": system, "component": component, "pod": pod });
    json!({ "targets": [host_of(admin)], "labels": labels })
}

fn host_of(url: &str) -> &str {
    url.trim_start_matches("http://")
}

/// Starts Prometheus with the rules in `dashboards/`. The files are JSON, which is valid YAML.
async fn start_prometheus(dir: &Path, scrapes: &Value) -> (Process, Prometheus) {
    let mut groups = rule_groups();
    change_rules(&mut groups, fire_at_once);
    let write = |name: &str, content: Value| {
        let file = dir.join(name);
        std::fs::write(&file, content.to_string()).expect("a file can be written");
        file
    };
    let rules = write("rules.json", json!({ "groups": groups }));
    let configuration = write(
        "prometheus.json",
        json!({
            "global": { "scrape_interval": "1s", "scrape_timeout": "1s", "evaluation_interval": "1s" },
            "rule_files": [rules],
            "scrape_configs": scrapes,
        }),
    );
    let mut command = Command::new("prometheus");
    command
        .arg(format!("--config.file={}", configuration.display()))
        .arg(format!(
            "--storage.tsdb.path={}",
            dir.join("tsdb").display()
        ))
        .args(["--web.listen-address=127.0.0.1:0", "--log.format=json"]);
    let (process, _) = Process::spawn(command, &dir.join("prometheus.log"));
    let prometheus = Prometheus::at(&process.url("address").await);
    (process, prometheus)
}

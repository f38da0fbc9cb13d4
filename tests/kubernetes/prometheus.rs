//! Prometheus on the cluster finds every pod by PodMonitors, may connect to it by NetworkPolicies,
//! and gets all data that rules and dashboards need.

use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use testkit::client::Client;
use testkit::dashboards::{change_rules, fire_at_once, list, text};
use testkit::eventually::eventually;
use testkit::kubernetes::{SOON, System, fetched};
use testkit::prometheus::Prometheus;
use testkit::repository::repository;
use testkit::traffic::send_traffic;
use tokio::task::JoinSet;

const MANIFEST: &str = "tests/kubernetes/prometheus.yaml";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn prometheus_finds_every_pod_and_data_for_every_panel_rule_and_alert() {
    let system = System::installed().await;
    // A low rate limit, so that rejected requests have data, too.
    system
        .patch(r#"{"spec": {"api": {"rateLimit": {"enabled": true, "keyRequestsPerSecond": 2}}}}"#);
    let prometheus = install_prometheus(&system, fire_at_once).await;
    // The CronJob runs only at night.
    system.run_audit();
    let mut traffic = JoinSet::new();
    traffic.spawn(send_traffic(Client::new(system.addresses()).await));
    let absent = [(
        "ChatSystem / Search and counts / Fold duration",
        "a CronJob folds counts, and its pods end before Prometheus scrapes them",
    )];
    prometheus.wait_for_all_data(&absent).await;
    let queues = system.addresses().queues.as_ref();
    prometheus
        .check_dead_letter_alerts(queues.expect("a cluster has queues"))
        .await;
    assert!(traffic.try_join_next().is_none(), "the clients ended early");
    remove_prometheus(&system);
}

/// Installs Prometheus, and enables monitoring of the operator and of the system as in
/// docs/operations.md. Only the namespace of Prometheus may read metrics. `change_rule` is called
/// with every rule.
pub(crate) async fn install_prometheus(system: &System, change_rule: fn(&mut Value)) -> Prometheus {
    remove_prometheus(system);
    let kubectl =
        |arguments: &[&str]| system.kubectl(&[&["--namespace=monitoring"], arguments].concat());
    let definitions = fetched("monitoring");
    kubectl(&["apply", "--server-side", "--filename", &definitions]);
    let established = ["wait", "--for=condition=Established", "--filename"];
    kubectl(&[&established[..], &[&definitions]].concat());
    kubectl(&["apply", "--filename", &repository(MANIFEST)]);
    // The operator looks for new kinds when it starts, and then only once a minute.
    system.kubectl(&["rollout", "restart", "deployment/chat-operator"]);

    let readers = json!([{ "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": "monitoring" } } }]);
    install_operator(
        system,
        &[
            &format!("--set-json=networkPolicy.metricsFrom={readers}"),
            "--set=podMonitor.enabled=true,monitoring.rules.enabled=true",
        ],
    );
    let monitoring = json!({ "podMonitor": { "enabled": true } });
    let spec = json!({ "monitoring": monitoring, "networkPolicy": { "metricsFrom": readers } });
    system.patch(&json!({ "spec": spec }).to_string());
    system.wait_for(&["get", "podmonitor/acme"]).await;
    system.wait_until_ready().await;

    let rules = system.list(&["prometheusrules", "--all-namespaces"]);
    let groups = rules
        .iter()
        .flat_map(|object| list(&object["spec"]["groups"]));
    let mut groups: Vec<Value> = groups.cloned().collect();
    change_rules(&mut groups, change_rule);
    let monitors = system.list(&["podmonitors", "--all-namespaces"]);
    let configuration = json!({
        // A process waits up to 1 s for a server before it reports the server as unavailable.
        "global": { "scrape_interval": "2s", "scrape_timeout": "2s", "evaluation_interval": "1s" },
        "rule_files": ["/etc/prometheus/rules.json"],
        "scrape_configs": monitors.iter().flat_map(scrape_configs).collect::<Vec<_>>(),
    });
    let configuration = format!("--from-literal=prometheus.json={configuration}");
    let rules = format!("--from-literal=rules.json={}", json!({ "groups": groups }));
    kubectl(&["create", "configmap", "prometheus", &configuration, &rules]);
    kubectl(&["scale", "deployment/prometheus", "--replicas=1"]);
    kubectl(&[
        "rollout",
        "status",
        "deployment/prometheus",
        "--timeout=180s",
    ]);

    let port = "--output=jsonpath={.spec.ports[0].nodePort}";
    let port = kubectl(&["get", "service/prometheus", port]);
    let (node, _) = system.addresses().apis[0]
        .rsplit_once(':')
        .expect("the API has a port on a node");
    let prometheus = Prometheus::at(&format!("{node}:{port}"));
    wait_for_targets(&prometheus, system).await;
    prometheus
}

/// Removes Prometheus. The kinds of its operator stay, because without them helm could not change
/// the release of chat-operator.
pub(crate) fn remove_prometheus(system: &System) {
    let delete = ["delete", "--namespace=monitoring", "--ignore-not-found"];
    system.kubectl(&[&delete[..], &["--filename", &repository(MANIFEST)]].concat());
}

pub(crate) fn install_operator(system: &System, arguments: &[&str]) {
    let chart = repository("charts/chat-operator");
    let upgrade = ["upgrade", "chat-operator", &chart];
    system.helm(&[&upgrade[..], &["--reuse-values", "--wait"], arguments].concat());
}

/// The labels that identify a pod. Pods of the operator have no system and no component.
type PodLabels = [String; 4];

/// Waits until Prometheus scrapes every pod with metrics.
async fn wait_for_targets(prometheus: &Prometheus, system: &System) {
    let pod = |labels: &Value, names: [&str; 4]| names.map(|name| text(&labels[name]).to_owned());
    let pods = async || {
        let targets = prometheus.targets().await.unwrap_or_default();
        let labels = ["namespace", "pod", "chatsystem", "component"];
        let scraped: BTreeSet<PodLabels> =
            targets.iter().map(|target| pod(target, labels)).collect();
        (scraped, pods_with_metrics(system))
    };
    let all = |(scraped, pods): &(BTreeSet<PodLabels>, BTreeSet<PodLabels>)| {
        scraped == pods && pods.len() > 4
    };
    eventually(SOON, pods, all).await;
}

/// All running pods with an admin port.
fn pods_with_metrics(system: &System) -> BTreeSet<PodLabels> {
    let running = "--field-selector=status.phase=Running";
    let pods = system.list(&["pods", "--all-namespaces", running]);
    let has_metrics = |pod: &&Value| {
        let containers = list(&pod["spec"]["containers"]);
        containers
            .flat_map(|container| list(&container["ports"]))
            .any(|port| port["name"] == "admin")
    };
    let labels = |pod: &Value| {
        let metadata = &pod["metadata"];
        let labels = &metadata["labels"];
        let system_labels = |label: &str| {
            if labels["app.kubernetes.io/name"] == "chatsystem" {
                text(&labels[label]).to_owned()
            } else {
                String::new()
            }
        };
        [
            text(&metadata["namespace"]).to_owned(),
            text(&metadata["name"]).to_owned(),
            system_labels("app.kubernetes.io/instance"),
            system_labels("app.kubernetes.io/component"),
        ]
    };
    pods.iter().filter(has_metrics).map(labels).collect()
}

/// The fields of a PodMonitor that this project uses. Any other field is an error.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct PodMonitorSpec {
    selector: Selector,
    pod_metrics_endpoints: Vec<Endpoint>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Selector {
    match_labels: BTreeMap<String, String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Endpoint {
    port: String,
    path: String,
    #[serde(default)]
    honor_labels: bool,
    #[serde(default)]
    relabelings: Vec<Relabeling>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Relabeling {
    action: String,
    source_labels: Vec<String>,
    target_label: String,
}

/// The configuration that the Prometheus Operator would generate from a PodMonitor.
fn scrape_configs(object: &Value) -> Vec<Value> {
    let monitor =
        PodMonitorSpec::deserialize(&object["spec"]).expect("a PodMonitor has only known fields");
    let namespace = text(&object["metadata"]["namespace"]);
    let job = format!("{namespace}/{}", text(&object["metadata"]["name"]));
    let scrape = |(index, endpoint): (usize, Endpoint)| {
        let keep = |label: &str, value: &str| json!({ "action": "keep", "source_labels": [label], "regex": value });
        let copy = |from: &[String], to: &str| json!({ "source_labels": from, "target_label": to });
        let meta = |name: &str| format!("__meta_kubernetes_{name}");
        let mut relabelings = vec![keep(&meta("pod_container_port_name"), &endpoint.port)];
        for (label, value) in &monitor.selector.match_labels {
            let label = label.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
            relabelings.push(keep(&meta(&format!("pod_label_{label}")), value));
        }
        relabelings.push(keep(&meta("pod_phase"), "Pending|Running|Unknown"));
        relabelings.push(copy(&[meta("namespace")], "namespace"));
        relabelings.push(copy(&[meta("pod_name")], "pod"));
        for Relabeling {
            action,
            source_labels,
            target_label,
        } in endpoint.relabelings
        {
            assert_eq!(action, "replace");
            relabelings.push(copy(&source_labels, &target_label));
        }
        json!({
            "job_name": format!("{job}/{index}"),
            "honor_labels": endpoint.honor_labels,
            "metrics_path": endpoint.path,
            "kubernetes_sd_configs": [{ "role": "pod", "namespaces": { "names": [namespace] } }],
            "relabel_configs": relabelings,
        })
    };
    monitor
        .pod_metrics_endpoints
        .into_iter()
        .enumerate()
        .map(scrape)
        .collect()
}

//! Installs a ready system on a running cluster, in whatever state an earlier test has left it. So
//! the tests can run alone and in any order.

use super::{CONDITION_MET, Installer, NODES, SOON, System, VERSION, docker, parse_json, run};
use crate::addresses::Addresses;
use crate::eventually::eventually;
use crate::http::http;
use crate::queues::Queues;
use crate::repository::repository;
use crate::tour::shell_blocks;
use serde_json::{Value, json};
use std::process::Command;
use std::sync::Once;

pub(super) const NAMESPACE: &str = "chat";
const CHARTS: &str = "oci://ghcr.io/chatsystem/charts/";
const SAMPLES: &str = "https://github.com/chatsystem/chatsystem/releases/latest/download/";

/// The directory of a download that the cluster's scripts keep, such as the definitions of optional
/// kinds.
pub fn fetched(download: &str) -> String {
    let fetch = run(
        Command::new(repository("tests/scripts/offline/fetch")).arg(download),
        "",
    );
    fetch.unwrap_or_else(|error| panic!("{download}: {error}"))
}

impl System {
    /// The system of `examples/trial.yaml`, created by the operator.
    pub async fn installed() -> Self {
        Self::installed_by(Installer::Operator).await
    }

    /// The system on the servers of the chart chat-operator, ready, with a second version of its
    /// images on the nodes.
    pub async fn installed_by(installer: Installer) -> Self {
        print_cluster_state_on_panic();
        docker(&[&["start"], &NODES[..]].concat());
        tag_next_version();
        let mut system = Self {
            namespace: NAMESPACE.to_owned(),
            addresses: Addresses {
                apis: Vec::new(),
                admins: Vec::new(),
                admin_key: None,
                queues: None,
            },
            installer,
        };
        system.create_namespaces();
        system.install_operator(&[]);
        match installer {
            Installer::Chart => system.install_with_chart(),
            Installer::Operator => system.install_with_operator(),
        }
        system.wait_until_ready().await;
        system.addresses = system.expose().await;
        system.wait_for_status("localhost", 200).await;
        system
    }

    /// Waits until the ingress controller answers requests to this host with this status.
    pub async fn wait_for_status(&self, host: &str, status: u16) {
        let http = http();
        let get_status = async || {
            let request = http.get("http://127.0.0.1/openapi.json");
            let response = request.header("Host", host).send().await;
            response.map(|response| response.status().as_u16())
        };
        let is_expected = |now: &reqwest::Result<u16>| now.as_ref().is_ok_and(|now| *now == status);
        eventually(SOON, get_status, is_expected)
            .await
            .expect(CONDITION_MET);
    }

    /// All namespaces enforce the Pod Security Standard `restricted`, and warn of Deployments that
    /// violate it.
    fn create_namespaces(&self) {
        let namespace = |name: &str| {
            let labels = json!({
                "pod-security.kubernetes.io/enforce": "restricted",
                "pod-security.kubernetes.io/warn": "restricted",
            });
            json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": name, "labels": labels } })
        };
        let all = [NAMESPACE, "default"].map(namespace);
        self.apply(&json!({ "apiVersion": "v1", "kind": "List", "items": all }));
    }

    /// Installs the operator and the servers, with the first documented command and these
    /// arguments. All servers run on one node, so that the tests can kill the other one without
    /// stopping a server.
    pub fn install_operator(&self, arguments: &[&str]) {
        let [install, _] = documented_commands();
        let node = format!(
            r"--set=servers.nodeSelector.kubernetes\.io/hostname={}",
            NODES[1]
        );
        // An earlier test may have installed the release already.
        let upgrade = install.replacen("helm install ", "helm upgrade --install ", 1);
        assert_ne!(upgrade, install, "the first command installs a chart");
        run_bash(&format!("{upgrade} '{node}' {}", arguments.join(" ")));
    }

    fn install_with_chart(&self) {
        let delete = ["delete", "chatsystem/acme", "--ignore-not-found"];
        self.kubectl(&[&delete[..], &["--cascade=foreground"]].concat());
        let chart = repository("charts/chat-system");
        let values = format!("{chart}/ci/trial-values.yaml");
        self.helm(&["upgrade", "--install", "acme", &chart, "--values", &values]);
    }

    /// The workers get little CPU and are scaled at a short backlog, so that a few thousand
    /// messages are enough to scale them.
    fn install_with_operator(&self) {
        self.helm(&["uninstall", "acme", "--ignore-not-found", "--wait"]);
        let [_, apply] = documented_commands();
        run_bash(&apply);
        let file = repository("examples/trial.yaml");
        let example = ["create", "--dry-run=client", "--output=json", "--filename"];
        let mut spec = parse_json(&self.kubectl(&[&example[..], &[&file]].concat()))["spec"].take();
        spec["api"]["rateLimit"] = json!({ "enabled": false });
        spec["workers"] = json!({ "messages": {
            "autoscaling": { "maxReplicas": 5, "backlogPerReplica": 50, "scaleDownStabilizationSeconds": 30 },
            "resources": { "requests": { "cpu": "50m", "memory": "128Mi" }, "limits": { "cpu": "50m", "memory": "512Mi" } },
        }});
        self.set_spec(&spec);
    }

    /// Exposes the API and the management API of RabbitMQ. The addresses stay the same when pods
    /// are replaced.
    async fn expose(&self) -> Addresses {
        let api =
            json!({ "app.kubernetes.io/instance": "acme", "app.kubernetes.io/component": "api" });
        let broker = json!({ "app.kubernetes.io/name": "chat-trial", "app.kubernetes.io/component": "rabbitmq" });
        let api = self.node_port("e2e-api", &api, "http").await;
        let management = self
            .node_port("e2e-management", &broker, "management")
            .await;
        let account = self.secret_value("chat-rabbitmq", "managementUrl");
        let (account, _) = account.rsplit_once('@').expect("the URL has an account");
        Addresses {
            apis: vec![format!("http://{api}")],
            admins: Vec::new(),
            admin_key: Some(self.secret_value("chat-admin", "key")),
            queues: Some(Queues::new(&format!("{account}@{management}"), "%2f")),
        }
    }

    /// Creates a Service on a port of every node. Returns its address once a pod answers there.
    pub async fn node_port(&self, name: &str, selector: &Value, port: &str) -> String {
        self.apply(&json!({
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": { "name": name },
            "spec": { "type": "NodePort", "selector": selector, "ports": [{ "port": 80, "targetPort": port }] },
        }));
        let host = r#"jsonpath={.status.addresses[?(@.type=="InternalIP")].address}"#;
        let host = self.kubectl(&["get", "node", NODES[0], "--output", host]);
        let port = "jsonpath={.spec.ports[0].nodePort}";
        let port = self.kubectl(&["get", "service", name, "--output", port]);
        let address = format!("{host}:{port}");
        let http = http();
        let get = async || http.get(format!("http://{address}/")).send().await;
        eventually(SOON, get, Result::is_ok)
            .await
            .expect(CONDITION_MET);
        address
    }
}

/// The two commands in the README that install a system, as they are written. After a release, the
/// files of this repository replace the published ones.
fn documented_commands() -> [String; 2] {
    let readme = std::fs::read_to_string(repository("README.md"));
    let mut blocks = shell_blocks(&readme.expect("README.md can be read")).into_iter();
    let block = blocks.find(|block| block.starts_with("helm install "));
    let block = block
        .expect("the README installs a system")
        .replace(CHARTS, "charts/")
        .replace(SAMPLES, "examples/");
    let (install, apply) = block
        .trim_end()
        .split_once("\nkubectl ")
        .expect("the second command runs kubectl");
    [install.to_owned(), format!("kubectl {apply}")]
}

fn run_bash(command: &str) {
    let mut bash = Command::new("bash");
    let ran = run(bash.args(["-euc", command]).current_dir(repository("")), "");
    ran.unwrap_or_else(|error| panic!("{command}: {error}"));
}

/// Gives the images on the worker nodes a second tag, as a version to upgrade to.
fn tag_next_version() {
    let tag = format!(
        "for program in api worker operator; do
            ctr --namespace k8s.io images tag --force ghcr.io/chatsystem/chat-$program:{VERSION}{{,-next}}
        done"
    );
    for node in &NODES[1..] {
        docker(&["exec", node, "bash", "-euc", &tag]);
    }
}

/// Prints the state of the cluster before the message of a panic.
fn print_cluster_state_on_panic() {
    static ONCE: Once = Once::new();
    let kubectl = |arguments: &str| {
        let arguments = arguments.split(' ');
        Command::new("kubectl").args(arguments).status().ok();
    };
    ONCE.call_once(|| {
        let print_panic = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            kubectl("--namespace=chat get pods --output=wide");
            kubectl("--namespace=chat events --types=Warning");
            kubectl("--namespace=chat describe chatsystems");
            kubectl("--namespace=chat logs deployment/chat-operator --tail=20");
            kubectl("--namespace=chat logs --selector=app.kubernetes.io/component=api --prefix --tail=20");
            print_panic(panic);
        }));
    });
}

//! Starts `chat-operator` with one `ChatSystem`, on a control plane without nodes.

use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use testkit::cluster::Cluster;
use testkit::dashboards::{list, text};
use testkit::kubernetes::run;
use testkit::process::{Process, built};
use testkit::repository::repository;
use tokio::task::JoinSet;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct Operator {
    /// The address of its metrics.
    pub(super) url: String,
    _process: Process,
    _controllers: JoinSet<()>,
}

impl Operator {
    /// The `ChatSystem` has the queues of `cluster`, so the operator reports their lengths.
    pub(super) async fn start(cluster: &Cluster, dir: &Path) -> Self {
        let kubeconfig = kubeconfig();
        let kubectl = |arguments: &[&str]| {
            let ran = kubectl(&kubeconfig, arguments);
            ran.unwrap_or_else(|error| panic!("kubectl {arguments:?}: {error}"))
        };
        let apply = |file: &str| {
            kubectl(&["apply", "--server-side", "--filename", &repository(file)]);
        };
        apply("crds/chatsystem.yaml");
        let definition = "crd/chatsystems.chatsystem.io";
        kubectl(&["wait", definition, "--for=condition=Established"]);
        for namespace in ["chat", "chat-operator"] {
            kubectl(&["create", "namespace", namespace]);
        }
        // No pod is started, so only the operator connects to a server: to RabbitMQ.
        let values = [
            ("url", cluster.setting("CHAT_RABBITMQ_URL")),
            (
                "managementUrl",
                cluster.setting("CHAT_RABBITMQ_MANAGEMENT_URL"),
            ),
            ("migrationUrl", "unused"),
            ("key", "unused"),
        ];
        let values = values.map(|(key, value)| format!("--from-literal={key}={value}"));
        for server in ["mysql", "redis", "rabbitmq", "elasticsearch", "admin"] {
            let name = format!("chat-{server}");
            let mut create = vec!["create", "secret", "generic", &name];
            create.extend(values.iter().map(String::as_str));
            kubectl(&create);
        }
        apply("examples/trial.yaml");

        let mut command = Command::new(built("chat-operator"));
        command
            .args(["run", "--namespace=chat-operator", "--listen=127.0.0.1:0"])
            .env("KUBECONFIG", &kubeconfig);
        let (process, _) = Process::spawn(command, &dir.join("operator.log"));
        let mut controllers = JoinSet::new();
        controllers.spawn(report_success(kubeconfig));
        Self {
            url: process.url("admin").await,
            _process: process,
            _controllers: controllers,
        }
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "tests/scripts/offline/control-plane sets this variable"
)]
fn kubeconfig() -> String {
    std::env::var("CONTROL_PLANE_KUBECONFIG").expect("`make monitoring` starts a control plane")
}

/// Runs kubectl in the namespace of the `ChatSystem`. Returns what it printed, or its error
/// message.
fn kubectl(kubeconfig: &str, arguments: &[&str]) -> Result<String, String> {
    let mut command = Command::new("kubectl");
    command
        .args(["--kubeconfig", kubeconfig, "--namespace=chat"])
        .args(arguments);
    run(&mut command, "")
}

/// Sets the status of all Jobs, Deployments and CronJobs as if their pods ran successfully.
async fn report_success(kubeconfig: String) {
    loop {
        let objects = kubectl(
            &kubeconfig,
            &["get", "jobs,deployments,cronjobs", "--output=json"],
        );
        let objects: Value = serde_json::from_str(&objects.unwrap_or_default()).unwrap_or_default();
        for object in list(&objects["items"]) {
            let Some(status) = status_to_write(object) else {
                continue;
            };
            let name = format!(
                "{}/{}",
                text(&object["kind"]),
                text(&object["metadata"]["name"])
            );
            let patch = json!({ "status": status }).to_string();
            // The object may be gone by now.
            let _ = kubectl(
                &kubeconfig,
                &[
                    "patch",
                    &name,
                    "--subresource=status",
                    "--type=merge",
                    "--patch",
                    &patch,
                ],
            );
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// `None` if the object already has this status.
fn status_to_write(object: &Value) -> Option<Value> {
    let (metadata, status) = (&object["metadata"], &object["status"]);
    let now = &metadata["creationTimestamp"];
    match text(&object["kind"]) {
        "Job" if status["conditions"].is_null() => {
            let condition =
                |name: &str| json!({ "type": name, "status": "True", "lastTransitionTime": now });
            Some(json!({
                "startTime": now,
                "completionTime": now,
                "succeeded": 1,
                "uncountedTerminatedPods": {},
                "conditions": [condition("SuccessCriteriaMet"), condition("Complete")],
            }))
        }
        "Deployment" if status["observedGeneration"] != metadata["generation"] => {
            let replicas = &object["spec"]["replicas"];
            Some(json!({
                "observedGeneration": metadata["generation"],
                "replicas": replicas,
                "updatedReplicas": replicas,
                "readyReplicas": replicas,
                "availableReplicas": replicas,
            }))
        }
        "CronJob" if status["lastSuccessfulTime"].is_null() => {
            Some(json!({ "lastScheduleTime": now, "lastSuccessfulTime": now }))
        }
        _ => None,
    }
}

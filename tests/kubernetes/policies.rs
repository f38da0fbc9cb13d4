//! Network policies: which connections to and from the pods of a system and of the operator they
//! allow.

use serde_json::{Value, json};
use testkit::eventually::eventually;
use testkit::kubernetes::{SOON, System};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Connection {
    Allowed,
    /// A timeout, because network policies drop packets.
    Denied,
    /// Any other failure.
    Failed,
}
use Connection::{Allowed, Denied};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn pods_reach_only_what_their_network_policies_allow() {
    let system = System::installed().await;
    // By default, all pods may read metrics.
    let monitoring = json!({ "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": "monitoring" } } });
    let spec = json!({ "networkPolicy": { "metricsFrom": [monitoring] } });
    system.patch(&json!({ "spec": spec }).to_string());
    let address = |selector: &str| {
        let pods = system.list(&["pods", selector]);
        // Pods that were replaced a moment ago may still exist.
        let stays = |pod: &&Value| pod["metadata"]["deletionTimestamp"].is_null();
        let pod = pods.iter().find(stays).expect("a pod is ready");
        let address = pod["status"]["podIP"].as_str();
        address.expect("a ready pod has an address").to_owned()
    };
    let api = address("--selector=app.kubernetes.io/component=api");
    let ingress = address("--namespace=ingress");

    let foreign = Probe::start(&system, "default", &json!({ "app": "foreign" }));
    foreign.wait_for(&api, 8080, Allowed).await;
    foreign.wait_for(&api, 8081, Denied).await;
    foreign.wait_for(&ingress, 8000, Allowed).await;
    let s3 = address("--selector=app.kubernetes.io/component=s3");
    foreign.wait_for(&s3, 18333, Denied).await;

    let labels = json!({
        "app.kubernetes.io/name": "chatsystem",
        "app.kubernetes.io/instance": "acme",
        "app.kubernetes.io/component": "probe",
    });
    let system_pod = Probe::start(&system, system.namespace(), &labels);
    system_pod
        .wait_for("chat-mysql.chat.svc", 3306, Allowed)
        .await;
    system_pod.wait_for("chat-s3.chat.svc", 8333, Allowed).await;
    system_pod.wait_for(&ingress, 8000, Denied).await;

    let labels = json!({
        "app.kubernetes.io/name": "chat-operator",
        "app.kubernetes.io/instance": "chat-operator",
    });
    // The same pod with other labels.
    let operator = Probe::start(&system, system.namespace(), &labels);
    operator
        .wait_for("kubernetes.default.svc", 443, Allowed)
        .await;
    operator
        .wait_for("chat-rabbitmq.chat.svc", 15672, Allowed)
        .await;
    operator.wait_for(&api, 8080, Allowed).await;
    operator.wait_for("chat-mysql.chat.svc", 3306, Denied).await;
}

/// A pod with a shell, which network policies select by its labels. Deleted when dropped.
struct Probe<'a> {
    system: &'a System,
    namespace: String,
}

impl<'a> Probe<'a> {
    fn start(system: &'a System, namespace: &str, labels: &Value) -> Self {
        let pod = json!({
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": { "name": "probe", "labels": labels },
            "spec": {
                "automountServiceAccountToken": false,
                "terminationGracePeriodSeconds": 0,
                "securityContext": { "runAsNonRoot": true, "runAsUser": 999, "seccompProfile": { "type": "RuntimeDefault" } },
                "containers": [{
                    "name": "probe",
                    "image": "mysql:9",
                    "command": ["sleep", "infinity"],
                    "securityContext": { "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] } },
                }],
            },
        });
        let namespace = format!("--namespace={namespace}");
        let apply = ["apply", "--filename=-", &namespace];
        system.kubectl_with(&pod.to_string(), &apply);
        system.kubectl(&[
            "wait",
            "pod/probe",
            "--for=condition=Ready",
            "--timeout=5m",
            &namespace,
        ]);
        Self { system, namespace }
    }

    /// Connects until the result is `expected`, because it takes a moment until network policies
    /// apply to a new pod.
    async fn wait_for(&self, host: &str, port: u16, expected: Connection) {
        let connect =
            format!("timeout 3 bash -c 'exec 3<> /dev/tcp/{host}/{port}' 2> /dev/null; echo $?");
        let connect_once = async || {
            let exec = [
                "exec",
                "probe",
                &self.namespace,
                "--",
                "bash",
                "-c",
                &connect,
            ];
            let code = self.system.try_kubectl(&exec);
            let connection = match code.as_deref() {
                Ok("0") => Allowed,
                Ok("124") => Denied,
                _ => Connection::Failed,
            };
            (host, port, connection)
        };
        eventually(SOON, connect_once, |(_, _, connection)| {
            *connection == expected
        })
        .await;
    }
}

impl Drop for Probe<'_> {
    fn drop(&mut self) {
        let delete = ["delete", "pod/probe", "--wait=false", &self.namespace];
        self.system.try_kubectl(&delete).ok();
    }
}

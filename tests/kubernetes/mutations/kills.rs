//! Kills the operator during a change, right after one of its writes was seen.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};
use testkit::kubernetes::{NEXT_VERSION, System, VERSION};

/// The kinds of changes during which the operator is killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum ChangeKind {
    Install,
    Upgrade,
    Scaling,
    Settings,
}

pub(super) const CHANGE_KINDS: [ChangeKind; 4] = [
    ChangeKind::Install,
    ChangeKind::Upgrade,
    ChangeKind::Scaling,
    ChangeKind::Settings,
];

impl ChangeKind {
    /// The next change of this kind, which alternates between two values.
    pub(super) fn next_change(self, spec: &Value) -> Value {
        let other = |now: &Value, one: Value, two: Value| match *now == one {
            true => two,
            false => one,
        };
        match self {
            Self::Install => json!({}),
            Self::Upgrade => {
                json!({ "version": other(&spec["version"], json!(NEXT_VERSION), json!(VERSION)) })
            }
            Self::Scaling => {
                let replicas = other(&spec["api"]["replicas"], json!(2), json!(1));
                let bounds = json!({ "minReplicas": replicas, "maxReplicas": 2 });
                json!({
                    "api": { "replicas": replicas, "autoscaling": null },
                    "workers": { "chats": { "autoscaling": bounds } },
                })
            }
            Self::Settings => json!({
                "logLevel": other(&spec["logLevel"], json!("Debug"), json!("Warn")),
                "api": { "trustedProxies": other(&spec["api"]["trustedProxies"], json!(1), json!(0)) },
                "audit": { "schedule": other(&spec["audit"]["schedule"], json!("1 4 * * *"), json!("2 5 * * *")) },
            }),
        }
    }
}

const OPERATOR: &str = "--selector=app.kubernetes.io/name=chat-operator";
/// Finds the process first, so that the kill itself takes no time. Kills it only after a line of input.
const KILL_ON_INPUT: &str = "until pids=$(pgrep --exact chat-operator); do sleep 0.1; done; \
                             echo ready; read -r && kill -KILL $pids";

/// A shell on the node of the operator that can kill it at once.
pub(super) struct PreparedKill {
    docker: Child,
}

impl PreparedKill {
    pub(super) fn new(system: &System) -> Self {
        let path = "--output=jsonpath={.items[?(@.status.phase==\"Running\")].spec.nodeName}";
        let nodes = system.kubectl(&["get", "pods", OPERATOR, path]);
        let node = nodes.split(' ').next_back().unwrap_or_default();
        let mut docker = Command::new("docker")
            .args(["exec", "--interactive", node, "bash", "-c", KILL_ON_INPUT])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("docker can be started");
        let output = docker.stdout.take().expect("it is piped");
        let mut line = String::new();
        tokio::task::block_in_place(|| BufReader::new(output).read_line(&mut line))
            .expect("docker prints the output of bash");
        assert_eq!(line.trim(), "ready", "no operator runs on {node:?}");
        Self { docker }
    }

    /// Kills the operator with `kill -9`.
    pub(super) fn kill(mut self) {
        let input = self.docker.stdin.as_mut().expect("it is piped");
        input.write_all(b"\n").expect("bash reads its input");
        let status = tokio::task::block_in_place(|| self.docker.wait());
        let status = status.expect("docker can be waited for");
        assert!(status.success(), "the operator had already ended: {status}");
    }
}

impl Drop for PreparedKill {
    fn drop(&mut self) {
        self.docker.kill().ok();
        self.docker.wait().ok();
    }
}

/// Replaces the operator's pod, because Kubernetes restarts a container with an increasing back-off if it
/// is killed again and again.
pub(super) fn replace_pod(system: &System) {
    let force = ["--grace-period=0", "--force", "--wait=false"];
    system.kubectl(&["delete", "pod", OPERATOR, force[0], force[1], force[2]]);
}

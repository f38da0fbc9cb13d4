//! A system on the Kubernetes cluster of `make cluster-up`, managed with kubectl and helm, like a
//! user does.

mod children;
mod install;
mod rollout;

pub use children::Children;
pub use install::fetched;
pub use rollout::DEPLOYMENTS;

use crate::addresses::Addresses;
use crate::eventually::eventually;
use crate::repository::repository;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::Write;
use std::process::{Command, Stdio};
use std::time::Duration;

/// Time for anything that Kubernetes does by itself on a busy machine. By default, it leaves pods
/// on a dead node for five minutes.
pub const SOON: Duration = Duration::from_secs(420);
/// The nodes of kind-config.yaml: the control plane, the one with the servers, and one without.
pub const NODES: [&str; 3] = [
    "chatsystem-control-plane",
    "chatsystem-worker",
    "chatsystem-worker2",
];
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
/// A second name of the same images.
pub const NEXT_VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), "-next");
/// Longer than the grace period after which a missing number is explained.
const GRACE_SECONDS: u32 = 3_600;
/// Four passes are usually enough: the first explains the numbers that an earlier one marked, the
/// second marks the rest, the third explains them, and the fourth finds no more numbers.
const MAX_PASSES: u32 = 6;

const CONDITION_MET: &str = "the condition accepts only `Ok`";

/// The tool that creates the pods of a system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Installer {
    /// The Helm chart `charts/chat-system`.
    Chart,
    /// The operator, from a `ChatSystem`.
    Operator,
}

/// The system `acme` in one namespace, on the servers of the chart chat-operator there.
#[derive(Clone, Debug)]
pub struct System {
    namespace: String,
    addresses: Addresses,
    pub installer: Installer,
}

impl System {
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    pub fn addresses(&self) -> &Addresses {
        &self.addresses
    }

    /// Runs kubectl in the system's namespace, and returns its output. Panics with its error
    /// message if it fails.
    #[track_caller]
    pub fn kubectl(&self, arguments: &[&str]) -> String {
        self.kubectl_with("", arguments)
    }

    /// Like `kubectl`, with this text on its standard input.
    #[track_caller]
    pub fn kubectl_with(&self, input: &str, arguments: &[&str]) -> String {
        let output = self.run("kubectl", input, arguments);
        output.unwrap_or_else(|error| panic!("kubectl {arguments:?}: {error}"))
    }

    /// Like `kubectl`, but returns the error message instead of panicking.
    pub fn try_kubectl(&self, arguments: &[&str]) -> Result<String, String> {
        self.run("kubectl", "", arguments)
    }

    /// The objects that `kubectl get` finds with these arguments.
    pub fn list(&self, arguments: &[&str]) -> Vec<Value> {
        let found = self.try_list(arguments);
        found.unwrap_or_else(|error| panic!("{arguments:?}: {error}"))
    }

    /// Like `list`, but returns the error message instead of panicking.
    pub fn try_list(&self, arguments: &[&str]) -> Result<Vec<Value>, String> {
        let get = ["get", "--output=json"];
        let mut list = parse_json(&self.try_kubectl(&[&get, arguments].concat())?);
        Ok(serde_json::from_value(list["items"].take()).expect("kubectl prints a list"))
    }

    /// Runs helm in the system's namespace, and returns its output.
    #[track_caller]
    pub fn helm(&self, arguments: &[&str]) -> String {
        let output = self.run("helm", "", arguments);
        output.unwrap_or_else(|error| panic!("helm {arguments:?}: {error}"))
    }

    fn run(&self, program: &str, input: &str, arguments: &[&str]) -> Result<String, String> {
        let namespace = ["--namespace", &self.namespace];
        run(Command::new(program).args(namespace).args(arguments), input)
    }

    /// Merges `patch` into the `ChatSystem`.
    #[track_caller]
    pub fn patch(&self, patch: &str) {
        let patched = self.try_patch(patch);
        patched.unwrap_or_else(|error| panic!("{patch}: {error}"));
    }

    /// Like `patch`, but returns the error message if the API server refuses the change.
    pub fn try_patch(&self, patch: &str) -> Result<String, String> {
        self.try_kubectl(&["patch", "chatsystem/acme", "--type=merge", "--patch", patch])
    }

    /// Replaces the whole specification of the `ChatSystem`.
    pub fn set_spec(&self, spec: &Value) {
        let patch = json!([{ "op": "replace", "path": "/spec", "value": spec }]).to_string();
        self.kubectl(&["patch", "chatsystem/acme", "--type=json", "--patch", &patch]);
    }

    /// Creates the object, or changes the existing one to match.
    pub fn apply(&self, object: &Value) {
        self.kubectl_with(&object.to_string(), &["apply", "--filename=-"]);
    }

    /// Waits until a condition of the `ChatSystem` has this reason. Returns the reason and the
    /// message.
    pub async fn wait_for_condition(&self, condition: &str, reason: &str) -> String {
        let path = format!(
            "jsonpath={{range .status.conditions[?(@.type==\"{condition}\")]}}{{.reason}}: {{.message}}{{end}}"
        );
        let get = ["get", "chatsystem/acme", "--output", &path];
        let start = format!("{reason}:");
        let has_reason = |output: &String| output.starts_with(&start);
        self.wait_for_output(&get, has_reason).await
    }

    /// Reads a Secret, in a form that can be applied again.
    pub fn secret(&self, name: &str) -> Value {
        let secret = self.kubectl(&["get", "secret", name, "--output=json"]);
        let secret = parse_json(&secret);
        json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {
                "name": name,
                "labels": secret["metadata"]["labels"],
                "annotations": secret["metadata"]["annotations"],
            },
            "type": secret["type"],
            "data": secret["data"],
        })
    }

    pub fn secret_value(&self, name: &str, key: &str) -> String {
        let template = format!("--output=go-template={{{{.data.{key} | base64decode}}}}");
        self.kubectl(&["get", "secret", name, &template])
    }

    pub fn set_secret(&self, name: &str, values: &[(&str, &str)]) {
        let values: BTreeMap<_, _> = values.iter().copied().collect();
        let patch = json!({ "stringData": values }).to_string();
        self.kubectl(&["patch", "secret", name, "--patch", &patch]);
    }

    /// Makes the operator reconcile the system completely, by changing an annotation. It then reads
    /// the Secrets, which it otherwise does once a minute.
    pub fn trigger_reconcile(&self) {
        let version = "--output=jsonpath={.metadata.resourceVersion}";
        let version = self.kubectl(&["get", "chatsystem/acme", version]);
        let annotation = format!("test/reconcile={version}");
        self.kubectl(&["annotate", "chatsystem/acme", "--overwrite", &annotation]);
    }

    /// Repeats a kubectl command until it succeeds.
    pub async fn wait_for(&self, arguments: &[&str]) {
        self.wait_for_output(arguments, |_| true).await;
    }

    /// Repeats a kubectl command until it succeeds and `condition` accepts its output.
    pub async fn wait_for_output(
        &self,
        arguments: &[&str],
        condition: impl Fn(&String) -> bool,
    ) -> String {
        let condition = |output: &Result<String, String>| output.as_ref().is_ok_and(&condition);
        let output = eventually(SOON, async || self.try_kubectl(arguments), condition).await;
        output.expect(CONDITION_MET)
    }

    /// Deletes the whole system except its servers, and creates it again with the same
    /// specification.
    pub async fn recreate(&self) {
        let signing_key = || self.secret_value("acme-signing-key", "key");
        let before = signing_key();
        match self.installer {
            Installer::Chart => {
                let values = self.helm(&["get", "values", "acme", "--output=json"]);
                self.helm(&["uninstall", "acme", "--wait"]);
                self.assert_no_children();
                let chart = repository("charts/chat-system");
                let install = ["install", "acme", &chart, "--values=-"];
                let installed = self.run("helm", &values, &install);
                installed.expect("the chart was installed with these values before");
            }
            Installer::Operator => {
                let saved = self.kubectl(&["get", "chatsystem/acme", "--output=json"]);
                let mut saved = parse_json(&saved);
                let resource = json!({
                    "apiVersion": saved["apiVersion"],
                    "kind": "ChatSystem",
                    "metadata": { "name": "acme" },
                    "spec": saved["spec"].take(),
                });
                self.kubectl(&[
                    "delete",
                    "chatsystem/acme",
                    "--cascade=foreground",
                    "--timeout=180s",
                ]);
                self.assert_no_children();
                self.apply(&resource);
            }
        }
        self.wait_until_ready().await;
        assert!(signing_key() == before, "the signing key has changed");
    }

    fn assert_no_children(&self) {
        // The operator's dashboards have the same name, but belong to no system.
        let selector =
            "--selector=app.kubernetes.io/name=chatsystem,app.kubernetes.io/instance=acme";
        let kinds = "deployments,cronjobs,configmaps,services,networkpolicies,ingresses";
        let children = self.kubectl(&["get", kinds, selector, "--output=name"]);
        assert_eq!(children, "", "the children of a deleted system still exist");
    }

    /// Kills every pod of a component without a grace period, as a failing node would.
    pub fn kill_pods(&self, component: &str) {
        let selector = format!("app.kubernetes.io/component={component}");
        self.kubectl(&[
            "delete",
            "pod",
            "--selector",
            &selector,
            "--grace-period=0",
            "--force",
            "--wait=false",
        ]);
    }

    /// Explains every number that was given and never stored, without waiting for the grace
    /// period. The system must be at rest.
    pub async fn explain_numbers(&self) {
        for _ in 0..MAX_PASSES {
            self.run_job("acme-explains", "acme-reconcile");
            // Each pass explains numbers up to the watermark of the previous pass, and sets a new
            // watermark.
            let unexplained = self.sql(&format!(
                "UPDATE gap_watermarks SET seen_at = seen_at - {GRACE_SECONDS}000 WHERE seen IS NOT NULL; \
                 SELECT COUNT(seen_at) FROM gap_watermarks"
            ));
            if unexplained.lines().last() == Some("0") {
                return;
            }
        }
        panic!("after {MAX_PASSES} passes there are still unexplained numbers");
    }

    /// Runs an audit. Panics unless it succeeds. The system must be at rest.
    pub fn run_audit(&self) {
        self.run_job("acme-audits", "acme-audit");
    }

    fn run_job(&self, job: &str, cron_job: &str) {
        let (name, from) = (format!("job/{job}"), format!("--from=cronjob/{cron_job}"));
        self.try_kubectl(&["delete", &name, "--ignore-not-found"])
            .ok();
        self.kubectl(&["create", "job", job, &from]);
        self.kubectl(&["wait", &name, "--for=condition=Complete", "--timeout=180s"]);
    }

    /// Deletes all data in Redis.
    pub fn wipe_redis(&self) {
        let command = "REDISCLI_AUTH=$(sed -n 's/^requirepass //p' /usr/local/etc/redis/redis.conf) redis-cli FLUSHALL";
        let output = self.kubectl(&["exec", "chat-redis-0", "--", "sh", "-c", command]);
        assert_eq!(output, "OK");
    }

    /// Executes SQL as the database's root user, and returns the output of the client.
    pub fn sql(&self, statement: &str) -> String {
        let command = format!(
            "MYSQL_PWD=$(cat /run/secrets/root-password) mysql --user=root --execute=\"{statement}\" chat"
        );
        self.kubectl(&["exec", "chat-mysql-0", "--", "bash", "-c", &command])
    }
}

fn parse_json(text: &str) -> Value {
    serde_json::from_str(text).expect("kubectl prints JSON")
}

/// Runs docker: to kill or start a node of the cluster, or to run a command on one.
#[track_caller]
pub fn docker(arguments: &[&str]) -> String {
    let output = run(Command::new("docker").args(arguments), "");
    output.unwrap_or_else(|error| panic!("docker {arguments:?}: {error}"))
}

/// Runs a program with this input. Returns its output, or its error message if it fails.
pub fn run(command: &mut Command, input: &str) -> Result<String, String> {
    let piped = command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = piped
        .stderr(Stdio::piped())
        .spawn()
        .expect("the program can be started");
    // Other tasks of the runtime continue while this one waits for the program.
    let output = tokio::task::block_in_place(|| {
        let mut stdin = child.stdin.take().expect("it is piped");
        // A program that fails early does not read all of its input. Its own error message is more
        // useful than this one.
        stdin.write_all(input.as_bytes()).ok();
        drop(stdin);
        child.wait_with_output()
    });
    let output = output.expect("a child can be waited for");
    if output.status.success() {
        Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
    } else {
        Err(String::from_utf8_lossy(&output.stderr).trim().to_owned())
    }
}

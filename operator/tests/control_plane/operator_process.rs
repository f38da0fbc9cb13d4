//! `chat-operator run` as a process: it reports its state, ends cleanly when it is stopped, and a
//! new process takes over. And `chat-operator preview`.

use crate::control_plane::{eventually, in_a_namespace, log_filter};
use crate::embedded_operator::OPERATOR_NAMESPACE;
use crate::fake_kubelet::FakeKubelet;
use crate::fixtures::with_an_operator;
use crate::namespace::TestNamespace;
use k8s_openapi::api::batch::v1::CronJob;
use kube::api::{Patch, PatchParams};
use kube::config::Kubeconfig;
use serde_json::json;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

/// A running `chat-operator`. Dropping it kills the process.
pub(crate) struct OperatorProcess {
    child: Child,
    admin_url: String,
    dir: PathBuf,
}

impl OperatorProcess {
    fn start(namespace: &TestNamespace, name: &str) -> Self {
        Self::start_executable(env!("CARGO_BIN_EXE_chat-operator"), namespace, name)
    }

    /// Starts an executable that may be another build than that of the tests.
    pub(crate) fn start_executable(path: &str, namespace: &TestNamespace, name: &str) -> Self {
        // Beside the original kubeconfig, so that it is deleted with the control plane.
        let dir = format!("{}-{name}", namespace.name);
        let dir = Path::new(&namespace.kubeconfig).with_file_name(dir);
        std::fs::create_dir(&dir).unwrap();
        let kubeconfig = dir.join("kubeconfig");
        let mut config = Kubeconfig::read_from(&namespace.kubeconfig).unwrap();
        config.current_context = Some("operator".to_owned());
        std::fs::write(&kubeconfig, serde_json::to_string(&config).unwrap()).unwrap();
        let ports = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../tests/scripts/offline/ports"
        );
        let port = Command::new(ports).arg(&dir).arg("1").output().unwrap();
        let listen = format!(
            "127.0.0.1:{}",
            String::from_utf8(port.stdout).unwrap().trim()
        );
        let child = Command::new(path)
            .args(["run", "--listen", &listen])
            .args([
                "--namespace",
                &namespace.name,
                "--watch-namespaces",
                &namespace.name,
            ])
            .env("KUBECONFIG", &kubeconfig)
            .env("CHAT_LOG", log_filter())
            .stdin(Stdio::null())
            .spawn()
            .unwrap();
        Self {
            child,
            admin_url: format!("http://{listen}"),
            dir,
        }
    }

    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }

    /// Status and body of the response; `None` without a response.
    pub(crate) async fn get(&self, path: &str) -> Option<(u16, String)> {
        let response = reqwest::get(format!("{}{path}", self.admin_url))
            .await
            .ok()?;
        Some((response.status().as_u16(), response.text().await.ok()?))
    }

    /// Waits until the response has the status 200 and contains `expected`.
    pub(crate) async fn wait_for_response(&self, path: &str, expected: &str) {
        eventually(&format!("{path} contains {expected}"), async || {
            let (status, text) = self.get(path).await?;
            (status == 200 && text.contains(expected)).then_some(())
        })
        .await;
    }

    fn terminate(&self) {
        let kill = Command::new("kill")
            .arg(self.child.id().to_string())
            .status();
        assert!(kill.unwrap().success());
    }

    async fn wait_for_exit(&mut self) -> ExitStatus {
        let child = std::cell::RefCell::new(&mut self.child);
        eventually("the process ends", async || {
            child.borrow_mut().try_wait().unwrap()
        })
        .await
    }
}

impl Drop for OperatorProcess {
    fn drop(&mut self) {
        // An error does not matter: the process may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
        let _ = std::fs::remove_dir_all(&self.dir);
    }
}

/// Records in the status of a CronJob that a Job has succeeded, as the CronJob controller would.
async fn record_success(namespace: &TestNamespace, cron_job: &str, at: &str) {
    let status = Patch::Merge(json!({ "status": { "lastSuccessfulTime": at } }));
    let params = PatchParams::default();
    let cron_jobs = namespace.api::<CronJob>();
    cron_jobs
        .patch_status(cron_job, &params, &status)
        .await
        .unwrap();
}

#[test]
fn a_new_process_takes_over_from_one_that_was_stopped_or_killed() {
    in_a_namespace(async |namespace| {
        let _kubelet = FakeKubelet::start(&namespace);
        let mut first = OperatorProcess::start(&namespace, "first");
        first.wait_for_response("/readyz", "ready").await;
        first.wait_for_response("/livez", "ok").await;

        namespace.install(|_| ()).await;
        namespace.wait_until_rolled_out().await;
        let ready = format!(
            "chat_operator_condition{{chatsystem=\"acme\",namespace=\"{}\",type=\"Ready\"}} 1",
            namespace.name
        );
        first.wait_for_response("/metrics", &ready).await;
        record_success(&namespace, "acme-reconcile", "2026-01-01T00:01:00Z").await;
        record_success(&namespace, "acme-audit", "2026-01-01T00:02:00Z").await;
        for (job, seconds) in [("reconciliation", 1_767_225_660), ("audit", 1_767_225_720)] {
            let last = format!(
                "chat_operator_{job}_last_success_timestamp_seconds{{chatsystem=\"acme\",namespace=\"{}\"}} {seconds}",
                namespace.name
            );
            first.wait_for_response("/metrics", &last).await;
        }

        first.terminate();
        let status = first.wait_for_exit().await;
        assert!(status.success(), "{status}");
        let second = OperatorProcess::start(&namespace, "second");
        namespace
            .patch(json!({ "spec": { "version": "0.2.0" } }))
            .await;
        namespace.wait_until_rolled_out().await;

        drop(second);
        let _third = OperatorProcess::start(&namespace, "third");
        namespace
            .patch(json!({ "spec": { "version": "0.1.0" } }))
            .await;
        namespace.wait_until_rolled_out().await;
    });
}

#[test]
fn a_preview_expects_the_operator_in_the_namespace_of_the_context() {
    with_an_operator(async |namespace, _| {
        // The NetworkPolicy then names the operator's namespace, too.
        let metrics_from = json!([{ "podSelector": {} }]);
        let metrics_from = serde_json::from_value(metrics_from).unwrap();
        namespace
            .install(|system| system.spec.network_policy.metrics_from = metrics_from)
            .await;
        namespace.wait_until_rolled_out().await;
        let kubeconfig = Path::new(&namespace.kubeconfig);
        let mut config = Kubeconfig::read_from(kubeconfig).unwrap();
        for context in &mut config.contexts {
            let context = context.context.as_mut().unwrap();
            context.namespace = Some(OPERATOR_NAMESPACE.to_owned());
        }
        let kubeconfig = kubeconfig.with_file_name(format!("{}-preview", namespace.name));
        std::fs::write(&kubeconfig, serde_json::to_string(&config).unwrap()).unwrap();
        let output = Command::new(env!("CARGO_BIN_EXE_chat-operator"))
            .args(["preview", "--namespace", &namespace.name])
            .env("KUBECONFIG", &kubeconfig)
            .output()
            .unwrap();
        let expected = format!("{}/acme: nothing changes\n", namespace.name);
        assert_eq!(String::from_utf8(output.stdout).unwrap(), expected);
    });
}

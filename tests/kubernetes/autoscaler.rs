//! A HorizontalPodAutoscaler scales the API by the CPU usage that metrics-server reports, and the
//! operator does not interfere.

use crate::load_test::LoadTest;
use serde_json::{Value, json};
use std::io::Read;
use std::process::Command;
use testkit::kubernetes::System;
use testkit::process::Process;
use testkit::repository::repository;

const AUTOSCALER: &str = "horizontalpodautoscaler/acme-api";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn an_autoscaler_scales_the_api_and_the_operator_does_not_interfere() {
    let run = LoadTest::start().await;
    let system = &run.system;
    let manifest = repository("tests/kubernetes/metrics-server.yaml");
    system.kubectl(&["apply", "--filename", &manifest, "--namespace=kube-system"]);
    set_replicas(system, json!(1), "1").await;
    let watch = ReplicasWatch::start(system);

    let target =
        json!({ "minReplicas": 1, "maxReplicas": 3, "targetCPUUtilizationPercentage": 10 });
    set_api(system, json!({ "autoscaling": target }));
    let several = |ready: &String| ready.parse().is_ok_and(|ready: u32| ready > 1);
    let ready = [
        "get",
        "deployment/acme-api",
        "--output=jsonpath={.status.readyReplicas}",
    ];
    system.wait_for_output(&ready, several).await;
    // The operator applies the Deployment again, and reconciles many times during the rollout.
    system.patch(r#"{"spec":{"logLevel":"Debug"}}"#);
    system.wait_until_ready().await;
    let replicas = watch.finish();
    assert!(
        replicas.is_sorted(),
        "pods were removed under load: {replicas:?}"
    );
    assert_scaled_by_autoscaler(system);
    run.writers.load.end();

    set_replicas(system, json!(1), "1").await;
    system.kubectl(&["wait", AUTOSCALER, "--for=delete", "--timeout=60s"]);
    set_replicas(system, Value::Null, "2").await;
    system.kubectl(&["delete", "--filename", &manifest, "--namespace=kube-system"]);
    println!(
        "found: {replicas:?} pods under load while the operator rolled out a change; without autoscaling 1, then 2"
    );
}

fn set_api(system: &System, api: Value) {
    system.patch(&json!({ "spec": { "api": api } }).to_string());
}

/// Removes the autoscaler and sets `api.replicas`. Waits until the operator has scaled the API.
async fn set_replicas(system: &System, replicas: Value, expected: &str) {
    set_api(system, json!({ "autoscaling": null, "replicas": replicas }));
    system.wait_for_replicas("acme-api", expected).await;
}

/// Panics if any other manager has set the number of replicas. The API server may record no manager
/// for a field that is written through the subresource `scale`.
fn assert_scaled_by_autoscaler(system: &System) {
    let deployments = system.list(&[
        "deployments",
        "--selector=app.kubernetes.io/component=api",
        "--show-managed-fields",
    ]);
    let fields = deployments[0]["metadata"]["managedFields"]
        .as_array()
        .expect("fields are managed");
    let scaled = |entry: &&Value| !entry["fieldsV1"]["f:spec"]["f:replicas"].is_null();
    for entry in fields.iter().filter(scaled) {
        assert_eq!(entry["manager"], "kube-controller-manager");
    }
}

/// Records every number of replicas that the API gets.
struct ReplicasWatch {
    kubectl: Process,
    output: std::process::ChildStdout,
    _log: tempfile::TempDir,
}

impl ReplicasWatch {
    fn start(system: &System) -> Self {
        let log = tempfile::tempdir().expect("a directory can be created");
        let mut command = Command::new("kubectl");
        command.args([
            "get",
            "deployment/acme-api",
            "--watch",
            "--namespace",
            system.namespace(),
        ]);
        command.arg("--output=jsonpath={.spec.replicas}{\"\\n\"}");
        let (kubectl, output) = Process::spawn(command, &log.path().join("watch"));
        Self {
            kubectl,
            output,
            _log: log,
        }
    }

    fn finish(mut self) -> Vec<u32> {
        self.kubectl.kill();
        let mut text = String::new();
        let read = self.output.read_to_string(&mut text);
        read.expect("kubectl prints text");
        let replicas = text.lines().map(str::parse).collect();
        let mut replicas: Vec<_> = Result::expect(replicas, "kubectl prints numbers");
        replicas.dedup();
        replicas
    }
}

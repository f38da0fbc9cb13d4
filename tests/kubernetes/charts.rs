//! The charts: their objects, their own tests, and what an upgrade or a removal must keep.

use serde_json::{Value, json};
use std::fs::DirEntry;
use std::path::Path;
use testkit::kubernetes::{Children, Installer, System, repository};
use testkit::tour;

/// A namespace without any objects.
const EMPTY: &str = "--namespace=default";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn the_api_server_accepts_the_objects_of_every_chart_without_a_warning() {
    let system = System::installed().await;
    let mut checked = 0;
    for chart in files(&repository("charts")) {
        let values = files(&format!("{chart}/ci"));
        let values = values.iter().map(|file| format!("--values={file}"));
        // The first time with the default values.
        for values in std::iter::once("--debug=false".to_owned()).chain(values) {
            let objects = system.helm(&["template", "try", &chart, &values, EMPTY]);
            Children::completed(&objects, &["--validate=strict", "--warnings-as-errors"]);
            checked += 1;
        }
    }
    assert!(
        checked >= 8,
        "only {checked} charts and values were checked"
    );
}

/// The paths in a directory, or an empty list if it does not exist.
fn files(directory: &str) -> Vec<String> {
    let entries = Path::new(directory).read_dir().into_iter().flatten();
    let path = |entry: DirEntry| entry.path().to_string_lossy().into_owned();
    entries.flatten().map(path).collect()
}

/// A system can be moved between the chart and the operator.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn the_operator_and_the_chart_create_the_same_objects() {
    let system = System::installed().await;
    assert_same_objects(&system, &json!({}));
    let host = "chat.example.com";
    let settings = json!({
        "commonLabels": { "team": "chat" },
        "commonAnnotations": { "example.com/owner": "chat" },
        "service": { "type": "NodePort" },
        "exposure": { "type": "Ingress", "host": host, "additionalHosts": ["www.example.com"], "path": "/chat" },
        "api": { "page": true, "corsOrigins": ["https://app.example.com"] },
        "webhookNetworks": ["10.20.0.0/16"],
    });
    assert_same_objects(&system, &settings);
}

/// Compares the objects for the ten-line sample with further settings, which are both fields and values.
fn assert_same_objects(system: &System, settings: &Value) {
    let sample = repository("examples/ten-lines.yaml");
    let patch = format!("--patch={}", json!({ "spec": settings }));
    let local = ["patch", "--local", "--type=merge", "--output=json", EMPTY];
    let sample = system.kubectl(&[&local[..], &[&patch, "--filename", &sample]].concat());
    let render = "exec --stdin deployment/chat-operator -- chat-operator render -f -";
    let sample = system.kubectl_with(&sample, &render.split(' ').collect::<Vec<_>>());
    let further = tempfile::NamedTempFile::new().expect("a file can be created");
    std::fs::write(&further, settings.to_string()).expect("the file can be written");
    let further = format!("--values={}", further.path().display());
    let chart = repository("charts/chat-system");
    let values = format!("{chart}/ci/ten-lines-values.yaml");
    let template = [
        "template",
        "acme",
        &chart,
        "--skip-tests",
        "--values",
        &values,
        &further,
    ];
    let by_chart = system.helm(&[&template[..], &[EMPTY]].concat());
    // The labels of the creator, the deadline of a rollout, the migration, which is an init container or a Job, and what tells
    // the operator whether pods have the current settings. The port on the nodes is random.
    let differing_fields = [
        "app.kubernetes.io/managed-by",
        "app.kubernetes.io/version",
        "chatsystem.io/settings-checksum",
        "helm.sh/chart",
        "initContainers",
        "nodePort",
        "progressDeadlineSeconds",
    ];
    let [mut by_operator, mut by_chart] = [sample, by_chart]
        .map(|objects| Children::completed(&objects, &[]).without(&differing_fields));
    by_operator.migrations.clear();
    // The operator creates this Secret once, with a random key, so it is not among the expected children.
    by_chart.others.remove("Secret acme-signing-key");
    assert!(by_chart.others.len() >= 12, "{:?}", by_chart.others.keys());
    assert_eq!(by_chart.differences(&by_operator), Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn charts_alone_install_a_system_and_pass_their_own_tests() {
    let system = System::installed_by(Installer::Chart).await;
    let key = system.addresses().admin_key.as_deref();
    tour::run_at("http://localhost", key).await;
    system.helm(&["test", "acme"]);
    system.helm(&["test", "chat-operator"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn upgrading_or_removing_the_servers_keeps_their_passwords_and_data() {
    let system = System::installed().await;
    let original = passwords_and_volumes(&system);
    assert_eq!(
        original.len(),
        9,
        "a Secret and a volume for each of four servers, and the admin key"
    );
    let redis = [
        "get",
        "pod/chat-redis-0",
        "--output=jsonpath={.metadata.uid}",
    ];
    let before = system.kubectl(&redis);
    system.install_operator(&["--set=servers.redis.resources.requests.memory=65Mi"]);
    assert_ne!(
        system.kubectl(&redis),
        before,
        "a changed value restarts the server"
    );
    assert!(
        passwords_and_volumes(&system) == original,
        "the upgrade changed a password or a volume"
    );

    system.helm(&["uninstall", "chat-operator", "--wait", "--timeout=3m"]);
    assert!(
        passwords_and_volumes(&system) == original,
        "the removal changed a password or a volume"
    );
    System::installed().await.recreate().await;
    assert!(
        passwords_and_volumes(&system) == original,
        "the installation changed a password or a volume"
    );
}

fn passwords_and_volumes(system: &System) -> Vec<[Value; 2]> {
    let objects = system.list(&[
        "secrets,persistentvolumeclaims",
        "--selector=app.kubernetes.io/name=chat-trial",
    ]);
    let identity = |mut object: Value| [object["metadata"]["uid"].take(), object["data"].take()];
    objects.into_iter().map(identity).collect()
}

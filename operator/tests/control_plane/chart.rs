//! The chart `chat-system` and the operator make the same objects, so that a system can be moved
//! from one to the other. The API server adds its defaults to both, and stores nothing.

use crate::control_plane::with_control_plane;
use crate::kinds::install_optional_kinds;
use crate::namespace::{TEN_LINES, TestNamespace};
use crate::rules::merge;
use crate::state::{DIFFERING_FIELDS, State, differences, remove_fields};
use kube::api::{Patch, PatchParams};
use operator::kinds::Kind;
use serde_json::{Value, json};
use std::io::Write;
use std::process::Command;

const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const FULL: &str = include_str!("../../../examples/full.yaml");

/// Fields, labels and annotations in which the two differ on purpose.
const OWN_FIELDS: [&str; 8] = [
    "app.kubernetes.io/managed-by",
    "app.kubernetes.io/version",
    "helm.sh/chart",
    "chatsystem.io/settings-checksum",
    // The operator writes this through the subresource `scale`.
    "replicas",
    // The chart migrates in an init container, the operator in a Job.
    "initContainers",
    // The operator waits for a rollout itself.
    "progressDeadlineSeconds",
    // The API server chooses it.
    "nodePort",
];

#[test]
fn the_operator_and_the_chart_create_the_same_objects() {
    let spec = |sample| serde_saphyr::from_str::<Value>(sample).unwrap()["spec"].take();
    let mut full = spec(FULL);
    merge(&mut full, &without_fields_of_the_operator());
    let mut changed = full.clone();
    merge(&mut changed, &other_values());
    with_control_plane(async |control_plane| {
        install_optional_kinds(&control_plane).await;
        let test = async |namespace: TestNamespace| {
            for spec in [spec(TEN_LINES), full, changed] {
                let expected = completed(&namespace, by_operator(&namespace, &spec)).await;
                let found = completed(&namespace, by_chart(&namespace, &spec)).await;
                assert!(found.len() >= 12, "{:?}", found.keys());
                let differences = differences(&expected, &found);
                assert!(differences.is_empty(), "in the chart, {differences:#?}");
            }
        };
        control_plane.in_a_namespace(test).await;
    });
}

/// A merge patch that removes the fields for which the chart has no value. Helm refuses unknown
/// values, so a new field in the full sample has to be added to the chart or to this list.
fn without_fields_of_the_operator() -> Value {
    let role = json!({ "autoscaling": null, "nodeSelector": null });
    json!({
        "paused": null,
        "hibernate": null,
        "maintenanceWindow": null,
        "adoptDatabase": null,
        "mysql": { "migrationDeadlineSeconds": null },
        "api": { "auth": { "mode": null }, "autoscaling": { "behavior": null } },
        "workers": { "chats": role, "messages": role, "indexing": role, "webhooks": role },
        "podTemplate": { "securityContext": null, "initContainers": null, "volumes": null, "volumeMounts": null },
        "podDisruptionBudget": null,
    })
}

/// A merge patch for fields that have their default in the full sample.
fn other_values() -> Value {
    let password = |key: &str| json!({ "name": "passwords", "key": key });
    json!({
        "image": { "registry": "registry.example.com/chat", "pullPolicy": "Always" },
        "logLevel": "Debug",
        "dataPrefix": "acme",
        "numbering": { "mode": "MySQL" },
        "partitions": 32,
        "journal": { "enabled": false, "maxAgeSeconds": 2_592_000, "maxSize": "512Mi" },
        "mysql": { "passwordSecretRef": password("mysql") },
        "redis": { "passwordSecretRef": password("redis"), "tls": { "mode": "Plaintext" } },
        "elasticsearch": { "passwordSecretRef": password("elastic") },
        "s3": { "passwordSecretRef": password("s3"), "tls": { "mode": "Plaintext" } },
        "api": { "rateLimit": { "enabled": false }, "trustedProxies": 2, "files": { "maxBytes": 1 << 30 } },
        "exposure": { "ingress": { "annotations": { "nginx.ingress.kubernetes.io/proxy-read-timeout": "900" } } },
        "reconciliation": { "schedule": "*/5 * * * *" },
        "audit": { "suspend": true },
        "service": { "type": "NodePort" },
        "networkPolicy": { "apiFrom": [{ "ipBlock": { "cidr": "10.0.0.0/8" } }], "egressPorts": [3306] },
    })
}

/// What `chat-operator render` prints, without the migration and the operator's own access.
fn by_operator(namespace: &TestNamespace, spec: &Value) -> Vec<Value> {
    let mut resource = json!(namespace.sample());
    resource["spec"] = spec.clone();
    let mut render = Command::new(env!("CARGO_BIN_EXE_chat-operator"));
    let mut objects = printed_objects(render.args(["render", "--filename"]), &resource);
    objects.retain(|object| object["kind"] != "Job");
    for object in &mut objects {
        // If only some peers may connect, the operator adds itself as the last one.
        if let Some(Value::Array(peers)) = object.pointer_mut("/spec/ingress/0/from")
            && peers.len() > 1
        {
            peers.pop();
        }
    }
    objects
}

/// What `helm template` prints, without the signing key. The operator creates that Secret once, so
/// it is not among its children.
fn by_chart(namespace: &TestNamespace, spec: &Value) -> Vec<Value> {
    let mut values = spec.clone();
    let version = json!({ "version": null, "image": { "tag": spec["version"] } });
    merge(&mut values, &version);
    let mut fetch = Command::new(format!("{REPOSITORY}/tests/scripts/offline/fetch"));
    let mut helm = Command::new(format!("{}/helm", output(fetch.arg("helm")).trim()));
    helm.args(["template", "acme", "charts/chat-system", "--skip-tests"])
        .arg("--api-versions=monitoring.coreos.com/v1/PodMonitor")
        .args(["--namespace", &namespace.name, "--values"]);
    let mut objects = printed_objects(&mut helm, &values);
    objects.retain(|object| object["metadata"]["name"] != "acme-signing-key");
    objects
}

/// Runs a command with a file that contains `input` as its last argument.
fn printed_objects(command: &mut Command, input: &Value) -> Vec<Value> {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    write!(file, "{input}").unwrap();
    serde_saphyr::from_multiple(&output(command.arg(file.path()))).unwrap()
}

fn output(command: &mut Command) -> String {
    let output = command.current_dir(REPOSITORY).output().unwrap();
    assert!(output.status.success(), "{command:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// The objects as the API server would store them, without what differs on purpose.
async fn completed(namespace: &TestNamespace, objects: Vec<Value>) -> State {
    let params = PatchParams::apply("test").dry_run().validation_strict();
    let mut state = State::new();
    for object in objects {
        let kind = Kind::of(&object).unwrap_or_else(|| panic!("the operator has no {object}"));
        let (resource, name) = (
            kind.resource(),
            object["metadata"]["name"].as_str().unwrap(),
        );
        let api = namespace.dynamic_api(&resource.api_version, &resource.kind, &resource.plural);
        let patch = Patch::Apply(&object);
        let mut stored = json!(api.patch(name, &params, &patch).await.unwrap());
        remove_fields(&mut stored, &[&DIFFERING_FIELDS[..], &OWN_FIELDS].concat());
        if let Some(Value::Array(volumes)) = stored.pointer_mut("/spec/template/spec/volumes") {
            // It belongs to the init container.
            volumes.retain(|volume| volume["name"] != "migration-secrets");
        }
        state.insert(format!("{} {name}", kind.name()), stored);
    }
    state
}

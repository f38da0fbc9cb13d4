//! The chart of the operator is upgraded, as previewed, rolled back, removed and installed again.
//! Meanwhile no child of the system changes.

use crate::restore::documented_commands;
use serde_json::Value;
use std::collections::BTreeMap;
use std::process::Command;
use testkit::eventually::eventually;
use testkit::kubernetes::{NEXT_VERSION, SOON, System, VERSION, run};
use testkit::repository::repository;

const PODS: &str = "--selector=app.kubernetes.io/name=chat-operator";
const WAIT: [&str; 2] = ["--wait", "--timeout=2m"];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn upgrading_or_removing_the_operator_changes_no_child() {
    let system = System::installed().await;
    wait_for_operator(&system, VERSION).await;
    let before = last_writes(&system);
    assert!(before.len() >= 15, "{:?}", before.keys());
    let [next_operator, next_system] = previews(&system);
    assert!(
        next_operator.contains("chat/acme: nothing changes"),
        "{next_operator}"
    );
    for change in ["migrates the database", "restarts the pods of"] {
        assert!(next_system.contains(change), "{next_system}");
    }
    let chart = repository("charts/chat-operator");
    let helm = |arguments: &[&str]| system.helm(&[arguments, &WAIT].concat());

    let image = format!("--set=image.tag={NEXT_VERSION}");
    let values =
        "--set=logLevel=debug,resources.limits.memory=160Mi,podTemplate.annotations.upgraded=yes";
    helm(&[
        "upgrade",
        "chat-operator",
        &chart,
        "--reuse-values",
        &image,
        values,
    ]);
    wait_for_operator(&system, NEXT_VERSION).await;
    delete_ingress_and_wait(&system).await;
    assert_eq!(last_writes(&system), before, "after an upgrade");

    helm(&["rollback", "chat-operator"]);
    wait_for_operator(&system, VERSION).await;
    delete_ingress_and_wait(&system).await;
    assert_eq!(last_writes(&system), before, "after a rollback");

    // This also removes the servers.
    helm(&["uninstall", "chat-operator"]);
    system.kubectl(&["wait", "pods", PODS, "--for=delete", "--timeout=60s"]);
    system.kubectl(&["get", "chatsystem/acme", "ingress/acme-api"]);
    assert_eq!(last_writes(&system), before, "after a removal");

    system.install_operator(&[]);
    wait_for_operator(&system, VERSION).await;
    delete_ingress_and_wait(&system).await;
    assert_eq!(last_writes(&system), before, "after a new installation");
    system.wait_until_ready().await;
}

/// What the documented commands print for the next version of the operator, and for the next
/// version of the system.
fn previews(system: &System) -> [String; 2] {
    let resource = system.kubectl(&["get", "chatsystem/acme", "--output=json"]);
    let mut resource: Value = serde_json::from_str(&resource).expect("kubectl prints JSON");
    resource["spec"]["version"] = NEXT_VERSION.into();
    let dir = tempfile::tempdir().expect("a directory can be created");
    let file = dir.path().join("acme.yaml");
    std::fs::write(file, resource.to_string()).expect("the file can be written");
    documented_commands("docs/operations.md", "### Preview").map(|commands: String| {
        let commands = commands.replace(":NEXT", &format!(":{NEXT_VERSION}"));
        let commands = commands.replace("REGISTRY/", "ghcr.io/chatsystem/");
        let bash = ["-euo", "pipefail", "-c", &commands];
        let preview = run(Command::new("bash").args(bash).current_dir(dir.path()), "");
        preview.unwrap_or_else(|error| panic!("{commands}: {error}"))
    })
}

/// The last write of the operator to each child, except the Ingress, which the test deletes. For
/// kinds that have a status or are scaled by others this is a time, otherwise the resourceVersion.
fn last_writes(system: &System) -> BTreeMap<String, Value> {
    let kinds = "serviceaccounts,configmaps,networkpolicies,services,poddisruptionbudgets,jobs,deployments,cronjobs";
    let mut writes = BTreeMap::new();
    for child in system.list(&[kinds, "--show-managed-fields"]) {
        let (kind, metadata) = (&child["kind"], &child["metadata"]);
        if metadata["ownerReferences"][0]["kind"] != "ChatSystem" {
            continue;
        }
        let fields = metadata["managedFields"].as_array().into_iter().flatten();
        let mut applied = fields
            .filter(|entry| entry["manager"] == "chat-operator" && entry["operation"] == "Apply");
        let write = match kind.as_str() {
            Some("ServiceAccount" | "ConfigMap" | "NetworkPolicy" | "Service") => {
                &metadata["resourceVersion"]
            }
            _ => &applied.next().expect("the operator has applied it")["time"],
        };
        writes.insert(
            format!("{kind} {} {}", metadata["name"], metadata["uid"]),
            write.clone(),
        );
    }
    writes
}

/// Waits until the operator has exactly one pod, which is of this version.
async fn wait_for_operator(system: &System, version: &str) {
    let images = "--output=jsonpath={.items[*].spec.containers[0].image}";
    let images = async || system.try_kubectl(&["get", "pods", PODS, images]);
    let expected = format!("ghcr.io/chatsystem/chat-operator:{version}");
    let is_only_pod = |images: &Result<String, String>| *images == Ok(expected.clone());
    _ = eventually(SOON, images, is_only_pod).await;
}

/// Deletes the Ingress, and waits until the operator has created it again. The operator applies it
/// last, so it has then checked all other children.
async fn delete_ingress_and_wait(system: &System) {
    system.kubectl(&["delete", "ingress/acme-api"]);
    system.wait_for(&["get", "ingress/acme-api"]).await;
}

//! The charts: their objects, their own tests, and what an upgrade or a removal must keep.

use serde_json::Value;
use std::fs::DirEntry;
use std::path::Path;
use std::process::Command;
use testkit::kubernetes::{Installer, System, run};
use testkit::repository::repository;
use testkit::tour;

/// A namespace without any objects.
const EMPTY: &str = "--namespace=default";
const DRY_RUN: &str = "apply --server-side --dry-run=server --force-conflicts --filename=- \
                       --validate=strict --warnings-as-errors";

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
            run(Command::new("kubectl").args(DRY_RUN.split(' ')), &objects)
                .unwrap_or_else(|error| panic!("{chart} {values}: {error}"));
            checked += 1;
        }
    }
    assert!(
        checked >= 7,
        "only {checked} charts and values were checked"
    );
}

/// The paths in a directory, or an empty list if it does not exist.
fn files(directory: &str) -> Vec<String> {
    let entries = Path::new(directory).read_dir().into_iter().flatten();
    let path = |entry: DirEntry| entry.path().to_string_lossy().into_owned();
    entries.flatten().map(path).collect()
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
        11,
        "a Secret and a volume for each of five servers, and the admin key"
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

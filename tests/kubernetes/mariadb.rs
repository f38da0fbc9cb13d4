//! The same as `restore.rs`, but the database, its copy and the restore are resources of the
//! MariaDB Operator, which must be installed in the cluster already.

use crate::restore::{PAGE, copy_and_restore, documented_commands, run};
use serde_json::{Value, json};
use std::path::Path;
use testkit::kubernetes::System;
use tokio::runtime::Handle;

/// In a namespace of its own, because these tests enforce `restricted` in the namespace `default`.
const INSTALL: &str = "\
helm install mariadb-operator-crds oci://ghcr.io/mariadb-operator/charts/mariadb-operator-crds
helm install mariadb-operator oci://ghcr.io/mariadb-operator/charts/mariadb-operator \\
  --namespace mariadb-operator --create-namespace --wait";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`, with the MariaDB Operator"]
async fn a_backup_of_the_mariadb_operator_is_restored_as_documented() {
    let system = System::installed().await;
    let definition = ["get", "crd/mariadbs.k8s.mariadb.com"];
    if system.try_kubectl(&definition).is_err() {
        println!("found: SKIPPED, because the cluster has no MariaDB Operator");
        println!("These commands install it:\n{INSTALL}");
        return;
    }
    let [create, copy, restore] = documented_commands(PAGE, "### With the MariaDB Operator");
    let _database = OtherDatabase::create(&system, &create).await;
    copy_and_restore(&system, [copy, restore]).await;
    system.run_audit();
}

/// A database of the MariaDB Operator, which the system uses instead of its previous one until this
/// is dropped.
struct OtherDatabase<'a> {
    system: &'a System,
    previous_spec: Value,
}

impl<'a> OtherDatabase<'a> {
    async fn create(system: &'a System, commands: &str) -> Self {
        // An earlier run may have been killed.
        delete(system).expect("the databases of earlier runs can be deleted");
        // The pods of the MariaDB Operator do not satisfy `restricted`. The next test enforces it
        // again.
        let level = "pod-security.kubernetes.io/enforce=baseline";
        system.kubectl(&[
            "label",
            "namespace",
            system.namespace(),
            level,
            "--overwrite",
        ]);
        let database = Self {
            system,
            previous_spec: system.list(&["chatsystems"]).remove(0)["spec"].take(),
        };
        release_virtual_host(system).await;
        tokio::task::block_in_place(|| run(commands, Path::new(".")));
        system.patch(r#"{"spec": {"hibernate": false}}"#);
        system.wait_until_ready().await;
        database
    }
}

impl Drop for OtherDatabase<'_> {
    fn drop(&mut self) {
        let patch = json!([{ "op": "replace", "path": "/spec", "value": self.previous_spec }]);
        let patch = patch.to_string();
        let release = release_virtual_host(self.system);
        tokio::task::block_in_place(|| Handle::current().block_on(release));
        for arguments in [
            &["patch", "chatsystem/acme", "--type=json", "--patch", &patch][..],
            &[
                "wait",
                "chatsystem/acme",
                "--for=condition=Ready",
                "--timeout=5m",
            ],
        ] {
            self.system.try_kubectl(arguments).ok();
        }
        delete(self.system).ok();
    }
}

/// Lets the system hibernate and removes its mark, because with another database it is another
/// system.
async fn release_virtual_host(system: &System) {
    let pods = system.pods();
    system.patch(r#"{"spec": {"hibernate": true}}"#);
    system.wait_until_deleted(&pods).await;
    let queues = system.addresses().queues.as_ref();
    let queues = queues.expect("the system has a broker");
    queues.delete_exchange("chat.owner").await;
}

/// Deletes the databases of the MariaDB Operator with their data and copies.
fn delete(system: &System) -> Result<(), String> {
    let kinds = "restores.k8s.mariadb.com,backups.k8s.mariadb.com,mariadbs.k8s.mariadb.com";
    let volumes = ["acme-backup", "storage-mariadb-0"];
    system.try_kubectl(&[
        "delete",
        kinds,
        "--all",
        "--cascade=foreground",
        "--timeout=3m",
    ])?;
    let delete = ["delete", "pvc", "--ignore-not-found", "--timeout=3m"];
    system.try_kubectl(&[&delete[..], &volumes].concat())?;
    Ok(())
}

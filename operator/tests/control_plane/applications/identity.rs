//! The application of a ChatApplication follows from its namespace and its name.

use super::{
    FakeChatApi, create, create_secret, delete_resource, install_system, rotate_key, secret_values,
    wait_for_key, wait_for_reason, with_a_chat_api,
};
use crate::control_plane::{eventually, object_meta, with_control_plane};
use crate::embedded_operator::EmbeddedOperator;
use crate::fake_kubelet::FakeKubelet;
use crate::namespace::TestNamespace;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use kube::api::{DeleteParams, ObjectMeta, PostParams};
use operator::crd::ChatApplication;
use std::sync::atomic::Ordering;
use tokio::task::JoinSet;

/// A ChatApplication and its Secret, as a backup contains them.
struct Backup {
    resource: ChatApplication,
    secret: Secret,
}

impl Backup {
    async fn of(namespace: &TestNamespace, name: &str) -> Self {
        wait_for_reason(namespace, name, "KeyIssued").await;
        let secret = format!("{name}-credentials");
        Self {
            resource: namespace.api().get(name).await.unwrap(),
            secret: namespace.api().get(&secret).await.unwrap(),
        }
    }

    async fn restore_resource(&self, namespace: &TestNamespace, name: &str) -> ChatApplication {
        let mut resource = self.resource.clone();
        resource.metadata = restored(resource.metadata, name);
        let params = PostParams::default();
        namespace.api().create(&params, &resource).await.unwrap()
    }

    /// Without its owner reference, as Velero does.
    async fn restore_secret(&self, namespace: &TestNamespace, name: &str) -> Secret {
        let mut secret = self.secret.clone();
        secret.metadata = restored(secret.metadata, &format!("{name}-credentials"));
        create_secret(namespace, &secret).await
    }
}

fn restored(saved: ObjectMeta, name: &str) -> ObjectMeta {
    ObjectMeta {
        labels: saved.labels,
        annotations: saved.annotations,
        finalizers: saved.finalizers,
        ..object_meta(name)
    }
}

/// Deletes a resource and its Secret, without waiting for the garbage collector.
async fn delete_with_secret(namespace: &TestNamespace, name: &str) {
    delete_resource(namespace, name).await;
    let (secrets, name) = (namespace.api::<Secret>(), format!("{name}-credentials"));
    match secrets.delete(&name, &DeleteParams::default()).await {
        Err(kube::Error::Api(status)) if status.code == 404 => {}
        deleted => drop(deleted.unwrap()),
    }
}

/// Creates a resource as it is in Git. Returns its token.
async fn apply(namespace: &TestNamespace, name: &str, deletion_policy: &str) -> String {
    create(namespace, name, deletion_policy).await;
    wait_for_reason(namespace, name, "KeyIssued").await;
    wait_for_key(namespace, name, "").await.0
}

#[test]
fn a_resource_that_is_applied_again_or_restored_takes_over_its_application() {
    with_a_chat_api(async |namespace, api| {
        // The longest name.
        let name = &"a".repeat(200);
        let token = apply(&namespace, name, "Retain").await;
        let backup = Backup::of(&namespace, name).await;
        let values = secret_values(&namespace, name).await;
        assert!(namespace.events("ApplicationAdopted").await.is_empty());

        // Restored with its Secret, it keeps its key.
        delete_with_secret(&namespace, name).await;
        backup.restore_secret(&namespace, name).await;
        let uid = backup.restore_resource(&namespace, name).await.uid();
        let secret = Backup::of(&namespace, name).await.secret;
        assert_eq!(Some(&secret.owner_references()[0].uid), uid.as_ref());
        assert_eq!(secret_values(&namespace, name).await, values);
        assert_eq!(api.only_application().keys.len(), 1);

        // Without the Secret it gets a new key, and running clients keep theirs.
        delete_with_secret(&namespace, name).await;
        assert_eq!(apply(&namespace, name, "Retain").await, token);
        let (_, key) = wait_for_key(&namespace, name, &values["key"]).await;
        let expected = [values["key"].clone(), key];
        assert_eq!(api.only_application().active_keys(), expected);
        assert_eq!(namespace.events("ApplicationAdopted").await.len(), 2);
    });
}

#[test]
fn a_name_whose_application_was_deleted_or_lost_gets_a_new_one_and_keeps_it() {
    with_a_chat_api(async |namespace, api| {
        assert_eq!(apply(&namespace, "billing", "Delete").await, "token0");
        delete_with_secret(&namespace, "billing").await;
        assert_eq!(apply(&namespace, "billing", "Delete").await, "token1");

        // A backup does not bring back what was deleted.
        let backup = Backup::of(&namespace, "billing").await;
        delete_with_secret(&namespace, "billing").await;
        backup.restore_secret(&namespace, "billing").await;
        backup.restore_resource(&namespace, "billing").await;
        wait_for_reason(&namespace, "billing", "KeyIssued").await;
        assert_eq!(
            secret_values(&namespace, "billing").await["token"],
            "token2"
        );
        delete_with_secret(&namespace, "billing").await;

        api.is_rate_limited.store(true, Ordering::SeqCst);
        assert_eq!(apply(&namespace, "billing", "Retain").await, "token3");
        api.is_rate_limited.store(false, Ordering::SeqCst);
        assert!(namespace.events("ApplicationAdopted").await.is_empty());

        // The database comes back empty.
        api.applications.lock().unwrap().clear();
        rotate_key(&namespace, "billing", "1").await;
        wait_for_reason(&namespace, "billing", "ApplicationMissing").await;
        delete_with_secret(&namespace, "billing").await;
        assert_eq!(apply(&namespace, "billing", "Retain").await, "token4");
    });
}

#[test]
fn an_application_that_is_missing_for_a_while_is_neither_replaced_nor_forgotten() {
    with_a_chat_api(async |namespace, api| {
        let kept = apply(&namespace, "kept", "Retain").await;
        let deleted = apply(&namespace, "deleted", "Delete").await;
        let lost = std::mem::take(&mut *api.applications.lock().unwrap());
        rotate_key(&namespace, "kept", "1").await;
        let resources = namespace.api::<ChatApplication>();
        resources
            .delete("deleted", &DeleteParams::default())
            .await
            .unwrap();
        for name in ["kept", "deleted"] {
            wait_for_reason(&namespace, name, "ApplicationMissing").await;
        }
        assert!(api.applications().is_empty());

        // The journal brings them back.
        *api.applications.lock().unwrap() = lost;
        wait_for_reason(&namespace, "kept", "KeyIssued").await;
        assert_eq!(secret_values(&namespace, "kept").await["token"], kept);
        eventually("the application is deleted", async || {
            api.with(&deleted, |one| one.is_deleted).then_some(())
        })
        .await;

        // Another database has another application under this name.
        api.with(&kept, |one| one.token = "other".to_owned());
        rotate_key(&namespace, "kept", "2").await;
        namespace.wait_for_event("ApplicationReplaced").await;
    });
}

#[test]
fn a_copy_with_another_name_or_namespace_takes_over_neither_the_application_nor_the_secret() {
    let test = async |namespace: TestNamespace, other: TestNamespace| {
        let mut tasks = JoinSet::new();
        // Both systems have the same database, as after `adoptDatabase`.
        let api = FakeChatApi::default();
        let mut running = Vec::new();
        for namespace in [&namespace, &other] {
            let kubelet = FakeKubelet::start(namespace);
            running.push((kubelet, EmbeddedOperator::start(namespace)));
            api.serve(&mut tasks, namespace).await;
            install_system(namespace).await;
        }
        let token = apply(&namespace, "billing", "Delete").await;
        let backup = Backup::of(&namespace, "billing").await;
        for (namespace, name) in [(&namespace, "shop"), (&other, "billing")] {
            let copy = backup.restore_secret(namespace, name).await;
            backup.restore_resource(namespace, name).await;
            wait_for_reason(namespace, name, "NameTaken").await;
            let found: Secret = namespace.api().get(&copy.name_any()).await.unwrap();
            assert_eq!(found, copy);

            namespace.delete_secret(&copy.name_any()).await;
            rotate_key(namespace, name, "1").await;
            assert_ne!(wait_for_key(namespace, name, "").await.0, token);
            delete_resource(namespace, name).await;
        }
        let original = api.with(&token, |one| (one.is_deleted, one.keys.len()));
        assert_eq!(original, (false, 1));
    };
    with_control_plane(async |control_plane| {
        let with_another = async |namespace| {
            let both = async |other| test(namespace, other).await;
            control_plane.in_a_namespace(both).await;
        };
        control_plane.in_a_namespace(with_another).await;
    });
}

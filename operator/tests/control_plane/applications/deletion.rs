//! Deleting a ChatApplication: it waits only while there is an application to delete and a system
//! to delete it in.

use super::{
    FakeChatApi, create, create_secret, delete_resource, install_system, patch, start_deletion,
    wait_for_key, wait_for_reason, wait_until_deleted, with_a_chat_api,
};
use crate::fixtures::with_an_operator;
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use kube::api::DeleteParams;
use operator::crd::ChatApplication;
use serde_json::json;
use tokio::task::JoinSet;

#[test]
fn an_application_is_only_deleted_if_the_policy_says_so() {
    with_a_chat_api(async |namespace, api| {
        for (policy, is_deleted) in [("Retain", false), ("Delete", true)] {
            let name = policy.to_lowercase();
            create(&namespace, &name, policy).await;
            let (token, _) = wait_for_key(&namespace, &name, "").await;
            delete_resource(&namespace, &name).await;
            assert_eq!(api.with(&token, |one| one.is_deleted), is_deleted);
        }
    });
}

#[test]
fn a_resource_without_an_application_says_why_and_has_no_finalizer() {
    with_an_operator(async |namespace, _| {
        let expect = async |reason: &str| {
            let name = reason.to_lowercase();
            create(&namespace, &name, "Delete").await;
            wait_for_reason(&namespace, &name, reason).await;
            let resource = namespace.api::<ChatApplication>().get(&name).await.unwrap();
            assert!(resource.finalizers().is_empty(), "{reason}");
            delete_resource(&namespace, &name).await;
        };
        expect("SystemNotFound").await;
        install_system(&namespace).await;
        expect("ApiUnavailable").await;
        let mut tasks = JoinSet::new();
        namespace.delete_secret("acme-admin").await;
        let api = FakeChatApi::start(&mut tasks, &namespace).await;
        expect("AdminKeyMissing").await;
        let wrong =
            json!({ "metadata": { "name": "acme-admin" }, "stringData": { "key": "wrong" } });
        create_secret(&namespace, &serde_json::from_value(wrong).unwrap()).await;
        expect("AdminKeyRefused").await;
        assert!(api.applications().is_empty());
    });
}

#[test]
fn a_deletion_that_waits_for_the_api_ends_with_retain_or_with_the_system() {
    with_a_chat_api(async |namespace, api| {
        for name in ["retained", "during", "after"] {
            create(&namespace, name, "Delete").await;
            wait_for_key(&namespace, name, "").await;
        }
        let params = DeleteParams::default();
        namespace.api::<Pod>().delete("api", &params).await.unwrap();
        for name in ["retained", "during"] {
            start_deletion(&namespace, name).await;
            wait_for_reason(&namespace, name, "ApiUnavailable").await;
        }
        let note = namespace
            .wait_for_event("ApiUnavailable")
            .await
            .note
            .unwrap();
        assert!(note.contains("set spec.deletionPolicy to Retain"), "{note}");
        let retain = json!({ "spec": { "deletionPolicy": "Retain" } });
        patch(&namespace, "retained", retain).await.unwrap();
        wait_until_deleted(&namespace, "retained").await;

        // The system stays while it is being deleted, as with `--cascade=foreground`.
        let finalizers = |names: &[&str]| json!({ "metadata": { "finalizers": names } });
        namespace.patch(finalizers(&["example.com/test"])).await;
        namespace.systems().delete("acme", &params).await.unwrap();
        wait_until_deleted(&namespace, "during").await;
        namespace.patch(finalizers(&[])).await;
        delete_resource(&namespace, "after").await;
        namespace.wait_for_event("ApplicationRetained").await;
        assert!(api.applications().iter().all(|one| !one.is_deleted));
    });
}

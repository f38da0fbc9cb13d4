//! Changes of what a ChatApplication depends on are noticed, although the resource itself stays the
//! same.

use super::{
    create, create_system, patch, patch_secret, secret_values, wait_for_key, wait_for_reason,
    with_a_chat_api,
};
use crate::control_plane::eventually;
use kube::ResourceExt;
use kube::api::DeleteParams;
use operator::crd::ChatApplication;
use serde_json::json;
use std::collections::BTreeMap;

/// Each is the name of the resource to which it happens.
const CHANGES: [&str; 9] = [
    "secret-deleted",
    "key-changed",
    "url-changed",
    "credentials-of-another",
    "key-revoked",
    "quota-changed",
    "retention-changed",
    "finalizer-removed",
    "application-deleted",
];

#[test]
fn changes_of_the_secret_and_of_the_application_are_undone_or_reported() {
    with_a_chat_api(async |namespace, api| {
        let mut before = BTreeMap::new();
        for name in CHANGES {
            create(&namespace, name, "Delete").await;
            wait_for_reason(&namespace, name, "KeyIssued").await;
            before.insert(name, secret_values(&namespace, name).await);
        }

        namespace.delete_secret("secret-deleted-credentials").await;
        for (name, values) in [
            ("key-changed", json!({ "key": "other" })),
            ("url-changed", json!({ "url": "http://example.com" })),
            ("credentials-of-another", json!(before["url-changed"])),
        ] {
            patch_secret(&namespace, name, json!({ "stringData": values })).await;
        }
        let token = |name: &str| &before[name]["token"];
        api.with(token("key-revoked"), |one| one.keys[0].1 = true);
        api.with(token("quota-changed"), |one| one.quota["bytes"] = json!(1));
        api.with(token("retention-changed"), |one| {
            one.retention_days = json!(1)
        });
        let removed = json!({ "metadata": { "finalizers": null } });
        patch(&namespace, "finalizer-removed", removed)
            .await
            .unwrap();
        api.with(token("application-deleted"), |one| one.is_deleted = true);

        wait_for_reason(&namespace, "application-deleted", "ApplicationDeleted").await;
        for name in CHANGES
            .into_iter()
            .filter(|name| *name != "application-deleted")
        {
            eventually(&format!("{name} is undone"), async || {
                let resource = namespace.api::<ChatApplication>().get(name).await.unwrap();
                let application = api.with(token(name), |one| one.clone());
                let values = secret_values(&namespace, name).await;
                let is_undone = values.get("token")? == token(name)
                    && values.get("url") == before[name].get("url")
                    && application.active_keys().contains(&values["key"])
                    && application.quota["bytes"].is_null()
                    && application.retention_days.is_null()
                    && !resource.finalizers().is_empty();
                is_undone.then_some(())
            })
            .await;
        }
        assert_eq!(api.applications().len(), CHANGES.len());
    });
}

#[test]
fn the_secret_and_the_status_follow_the_system() {
    with_a_chat_api(async |namespace, _| {
        create(&namespace, "billing", "Retain").await;
        let (token, key) = wait_for_key(&namespace, "billing", "").await;
        let url = format!("http://acme-api.{}.svc", namespace.name);
        let external_url = namespace.system().await.status.unwrap().url.unwrap();
        let all = json!({ "token": token, "key": key, "url": url, "externalUrl": external_url });
        assert_eq!(json!(secret_values(&namespace, "billing").await), all);

        namespace
            .patch(json!({ "spec": { "exposure": null } }))
            .await;
        let internal = json!({ "token": token, "key": key, "url": url });
        eventually("the Secret has no external URL", async || {
            (json!(secret_values(&namespace, "billing").await) == internal).then_some(())
        })
        .await;

        let params = DeleteParams::default();
        namespace.systems().delete("acme", &params).await.unwrap();
        wait_for_reason(&namespace, "billing", "SystemNotFound").await;
        create_system(&namespace).await;
        wait_for_reason(&namespace, "billing", "KeyIssued").await;
        assert_eq!(json!(secret_values(&namespace, "billing").await), all);
    });
}

//! Drift: the operator restores children that others have changed or deleted, and deletes children
//! that no longer belong to the system.

use crate::control_plane::{
    DEFAULT_INGRESS_CLASS, eventually, in_a_namespace, object_meta, with_control_plane,
};
use crate::embedded_operator::EmbeddedOperator;
use crate::fake_kubelet::FakeKubelet;
use crate::fixtures::with_a_running_system;
use crate::kinds::install_optional_kinds;
use crate::namespace::TestNamespace;
use crate::state::{State, state, wait_for_state};
use k8s_openapi::api::networking::v1::Ingress;
use kube::Api;
use kube::ResourceExt;
use kube::api::{
    DeleteParams, DynamicObject, ListParams, ObjectMeta, Patch, PatchParams, PostParams,
};
use operator::kinds::Kind;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use strum::IntoEnumIterator;

/// A merge patch that changes a field of the operator. `None` if its fields are immutable.
fn unwanted_change(kind: Kind) -> Option<Value> {
    Some(match kind {
        Kind::ServiceAccount => json!({ "automountServiceAccountToken": true }),
        Kind::ConfigMap => json!({ "data": { "CHAT_LOG": "trace" } }),
        Kind::NetworkPolicy => json!({ "spec": { "ingress": [] } }),
        Kind::Service => {
            json!({ "spec": { "selector": { "app.kubernetes.io/instance": "other" } } })
        }
        Kind::PodDisruptionBudget => json!({ "spec": { "maxUnavailable": 0 } }),
        Kind::Deployment => {
            let pod = json!({ "terminationGracePeriodSeconds": 45 });
            json!({ "spec": { "template": { "spec": pod } } })
        }
        Kind::HorizontalPodAutoscaler => json!({ "spec": { "maxReplicas": 99 } }),
        Kind::CronJob => json!({ "spec": { "schedule": "1 1 1 1 1" } }),
        Kind::Ingress => json!({ "spec": { "rules": [{ "host": "other.example.com" }] } }),
        // The specification of a Job is immutable.
        Kind::Job => return None,
        Kind::HTTPRoute => json!({ "spec": { "hostnames": ["other.example.com"] } }),
        Kind::PodMonitor => json!({ "spec": { "podMetricsEndpoints": [] } }),
    })
}

/// All objects that carry the operator's label, with their kind and API.
async fn children(namespace: &TestNamespace) -> Vec<(Kind, Api<DynamicObject>, DynamicObject)> {
    let mut children = Vec::new();
    for kind in Kind::iter() {
        let resource = kind.resource();
        let api = namespace.dynamic_api(&resource.api_version, &resource.kind, &resource.plural);
        let managed = ListParams::default().labels("app.kubernetes.io/managed-by=chat-operator");
        for object in api.list(&managed).await.unwrap() {
            children.push((kind, api.clone(), object));
        }
    }
    children
}

async fn wait_until_restored(namespace: &TestNamespace, before: &State, context: &str) {
    wait_for_state(namespace, before, |state| state, context).await;
}

fn autoscaling() -> Value {
    json!({ "minReplicas": 2, "maxReplicas": 5, "targetCPUUtilizationPercentage": 70 })
}

/// Installs a system with a child of every kind except HTTPRoute; it has an Ingress instead.
async fn install_all_kinds(namespace: &TestNamespace) {
    namespace
        .install(|system| {
            system.spec.api.autoscaling = serde_json::from_value(autoscaling()).unwrap();
            system.spec.monitoring.pod_monitor.enabled = true;
        })
        .await;
    namespace.wait_until_ready().await;
}

/// Replaces the Ingress with an HTTPRoute.
async fn switch_to_http_route(namespace: &TestNamespace) {
    let exposure =
        json!({ "type": "HTTPRoute", "httpRoute": { "parentRefs": [{ "name": "public" }] } });
    namespace
        .patch(json!({ "spec": { "exposure": exposure } }))
        .await;
    eventually("an HTTPRoute has replaced the Ingress", async || {
        let now = state(namespace).await;
        let exists = |name: &str| now.contains_key(name);
        (exists("HTTPRoute acme-api") && !exists("Ingress acme-api")).then_some(())
    })
    .await;
    namespace.wait_until_ready().await;
}

#[test]
fn every_changed_or_deleted_child_is_restored() {
    with_control_plane(async |control_plane| {
        install_optional_kinds(&control_plane).await;
        let test = async |namespace: TestNamespace| {
            let _kubelet = FakeKubelet::start(&namespace);
            let _operator = EmbeddedOperator::start(&namespace);
            install_all_kinds(&namespace).await;
            let mut tested = BTreeSet::new();
            change_and_delete_children(&namespace, &mut tested).await;
            switch_to_http_route(&namespace).await;
            change_and_delete_children(&namespace, &mut tested).await;
            let kinds: BTreeSet<_> = tested.iter().map(|(kind, _)| *kind).collect();
            assert_eq!(kinds.len(), Kind::iter().len());
        };
        control_plane.in_a_namespace(test).await;
    });
}

/// Changes and deletes every child that is not in `tested` yet, and waits until the operator
/// restores it.
async fn change_and_delete_children(
    namespace: &TestNamespace,
    tested: &mut BTreeSet<(Kind, String)>,
) {
    let before = state(namespace).await;
    let label = json!({ "metadata": { "labels": { "app.kubernetes.io/managed-by": null } } });
    // Optional kinds are not watched: the operator sees their changes only in its next complete
    // reconcile.
    let reconcile = async |kind: Kind| {
        if Kind::OPTIONAL.contains(&kind) {
            namespace.trigger_reconcile().await;
        }
    };
    for (kind, api, object) in children(namespace).await {
        let name = object.name_any();
        if !tested.insert((kind, name.clone())) {
            continue;
        }
        let child = format!("{} {name}", kind.name());
        for change in unwanted_change(kind).into_iter().chain([label.clone()]) {
            let params = PatchParams::default();
            api.patch(&name, &params, &Patch::Merge(&change))
                .await
                .unwrap();
            reconcile(kind).await;
            let context = format!("{child} is restored after {change}");
            wait_until_restored(namespace, &before, &context).await;
        }
        api.delete(&name, &DeleteParams::background())
            .await
            .unwrap();
        reconcile(kind).await;
        let context = format!("{child} is created again");
        wait_until_restored(namespace, &before, &context).await;
        namespace.wait_until_ready().await;
    }
}

#[test]
fn children_of_disabled_features_are_deleted_and_foreign_objects_are_kept() {
    with_a_running_system(async |namespace, _| {
        let before = state(&namespace).await;
        namespace
            .patch(json!({ "spec": { "api": { "autoscaling": autoscaling() } } }))
            .await;
        namespace.wait_until_ready().await;
        eventually("there is an autoscaler", async || {
            state(&namespace)
                .await
                .contains_key("HorizontalPodAutoscaler acme-api")
                .then_some(())
        })
        .await;

        // An Ingress with the same labels, but without an owner reference.
        let ingresses = namespace.api::<Ingress>();
        let child = ingresses.get("acme-api").await.unwrap();
        let mut foreign = child.clone();
        foreign.metadata = object_meta("foreign");
        foreign.metadata.labels = child.metadata.labels.clone();
        ingresses
            .create(&PostParams::default(), &foreign)
            .await
            .unwrap();

        let disabled = json!({
            "exposure": { "type": "None", "host": null },
            "networkPolicy": { "enabled": false },
            "api": { "autoscaling": null },
        });
        namespace.patch(json!({ "spec": disabled })).await;
        namespace.wait_until_ready().await;
        let are_deleted = async || {
            let now = state(&namespace).await;
            let is_new = |name: &&String| !before.contains_key(*name);
            let new: Vec<_> = now.keys().filter(is_new).collect();
            let deleted = [
                "Ingress acme-api",
                "NetworkPolicy acme-api",
                "NetworkPolicy acme-pods",
            ];
            (new == ["Ingress foreign"] && deleted.iter().all(|name| !now.contains_key(*name)))
                .then_some(())
        };
        eventually("children of disabled features are deleted", are_deleted).await;
    });
}

#[test]
fn an_ingress_whose_class_is_removed_gets_the_default_class() {
    in_a_namespace(async |namespace| {
        let _kubelet = FakeKubelet::start(&namespace);
        let operator = EmbeddedOperator::start(&namespace);
        namespace.install(|_| ()).await;
        // The class, host and uid of the Ingress.
        let ingress = async || {
            let ingress = namespace.api::<Ingress>().get("acme-api").await.ok()?;
            let spec = ingress.spec?;
            let host = spec.rules?.pop()?.host?;
            Some((spec.ingress_class_name?, host, ingress.metadata.uid?))
        };
        let wait_for = async |class: &str, host: &str| {
            eventually(
                &format!("the Ingress has the class {class} and the host {host}"),
                async || {
                    ingress()
                        .await
                        .filter(|now| (now.0.as_str(), now.1.as_str()) == (class, host))
                },
            )
            .await
        };
        let expose = async |exposure: Value| {
            namespace
                .patch(json!({ "spec": { "exposure": exposure } }))
                .await
        };
        let host = "chat.example.com";
        let (.., first) = wait_for(DEFAULT_INGRESS_CLASS, host).await;
        expose(json!({ "ingress": { "className": "other" } })).await;
        let (.., other) = wait_for("other", host).await;
        assert_eq!(other, first, "a class can be set on an existing Ingress");
        expose(json!({ "ingress": null })).await;
        let (.., recreated) = wait_for(DEFAULT_INGRESS_CLASS, host).await;
        // A newly started operator must keep the class that the cluster assigned.
        drop(operator);
        let _operator = EmbeddedOperator::start(&namespace);
        expose(json!({ "host": "b.example.com" })).await;
        let (.., last) = wait_for(DEFAULT_INGRESS_CLASS, "b.example.com").await;
        assert_eq!(last, recreated, "the Ingress was recreated without need");
    });
}

#[test]
fn children_that_another_operator_version_has_left_are_deleted() {
    with_control_plane(async |control_plane| {
        install_optional_kinds(&control_plane).await;
        let test = async |namespace: TestNamespace| {
            let _kubelet = FakeKubelet::start(&namespace);
            let _operator = EmbeddedOperator::start(&namespace);
            install_all_kinds(&namespace).await;
            let mut all_children = children(&namespace).await;
            switch_to_http_route(&namespace).await;
            all_children.extend(children(&namespace).await);
            let before = state(&namespace).await;
            let mut kinds = BTreeSet::new();
            for (kind, api, object) in all_children {
                // Old migration Jobs are kept on purpose, so that people can inspect them.
                if kind != Kind::Job && kinds.insert(kind) {
                    create_leftover(kind, &api, object).await;
                }
            }
            assert_eq!(kinds.len(), Kind::iter().len() - 1);
            // Optional kinds are not watched, so the operator sees them only in its next complete
            // reconcile.
            namespace.trigger_reconcile().await;
            wait_until_restored(&namespace, &before, "leftovers are deleted").await;
        };
        control_plane.in_a_namespace(test).await;
    });
}

/// Creates an object named `leftover` with the labels, owner and specification of `object`, as
/// another version of the operator could have left it.
async fn create_leftover(kind: Kind, api: &Api<DynamicObject>, mut object: DynamicObject) {
    object.metadata = ObjectMeta {
        labels: object.metadata.labels,
        owner_references: object.metadata.owner_references,
        ..object_meta("leftover")
    };
    // The cluster IP of a Service is unique, so its specification cannot be copied.
    if kind == Kind::Service {
        object.data["spec"] = json!({ "ports": [{ "port": 80 }] });
    }
    api.create(&PostParams::default(), &object).await.unwrap();
}

//! Installing a system from ten lines of YAML, and what can prevent it, such as a missing Secret.

use crate::control_plane::{eventually, in_a_namespace};
use crate::embedded_operator::EmbeddedOperator;
use crate::fake_kubelet::FakeKubelet;
use crate::fixtures::{with_a_running_system, with_an_operator};
use crate::namespace::TestNamespace;
use crate::state::{delete_system, state, wait_for_state};
use k8s_openapi::api::core::v1::{Secret, Service};
use k8s_openapi::api::networking::v1::Ingress;
use kube::ResourceExt;
use kube::api::{DeleteParams, Patch, PatchParams, PostParams};
use serde_json::{Value, json};
use std::time::Duration;

/// The operator looks for a missing Secret every five seconds, and then installs the system.
const NOTICED_SOON: Duration = Duration::from_secs(30);

#[test]
fn the_ten_line_sample_becomes_ready() {
    with_a_running_system(async |namespace, _| {
        let state = state(&namespace).await;
        let names: Vec<_> = state.keys().map(String::as_str).collect();
        assert_eq!(
            names,
            [
                "ConfigMap acme-config",
                "CronJob acme-audit",
                "CronJob acme-reconcile",
                "Deployment acme-api",
                "Deployment acme-worker-chats",
                "Deployment acme-worker-indexing",
                "Deployment acme-worker-messages",
                "Deployment acme-worker-webhooks",
                "Ingress acme-api",
                "Job migration",
                "NetworkPolicy acme-api",
                "NetworkPolicy acme-pods",
                "PodDisruptionBudget acme-api",
                "PodDisruptionBudget acme-worker-chats",
                "PodDisruptionBudget acme-worker-indexing",
                "PodDisruptionBudget acme-worker-messages",
                "PodDisruptionBudget acme-worker-webhooks",
                "Service acme-api",
                "ServiceAccount acme-api",
                "ServiceAccount acme-worker",
            ]
        );
        assert_eq!(state["Deployment acme-api"]["spec"]["replicas"], 2);
        let status = namespace.system().await.status.unwrap();
        assert_eq!(status.version.as_deref(), Some("0.1.0"));
        assert_eq!(status.worker_replicas, Some(4));
        assert_eq!(status.api.unwrap().ready_replicas, 2);
    });
}

#[test]
fn labels_the_type_of_the_service_and_a_path_reach_the_objects_and_can_be_changed() {
    in_a_namespace(async |namespace| {
        let _kubelet = FakeKubelet::start(&namespace);
        namespace.install(|_| ()).await;
        let spec = json!({
            "commonLabels": { "team": "chat" },
            "service": { "type": "LoadBalancer" },
            "exposure": { "path": "/chat" },
        });
        namespace.patch(json!({ "spec": spec })).await;
        let _operator = EmbeddedOperator::start(&namespace);
        namespace.wait_until_ready().await;
        let objects = state(&namespace).await;
        for (name, object) in &objects {
            assert_eq!(object["metadata"]["labels"]["team"], "chat", "{name}");
        }
        let secret = namespace.api::<Secret>().get("acme-signing-key").await;
        assert_eq!(secret.unwrap().labels()["team"], "chat");
        assert_eq!(objects["Service acme-api"]["spec"]["type"], "LoadBalancer");
        let url = namespace.system().await.status.unwrap().url;
        assert_eq!(url.as_deref(), Some("http://chat.example.com/chat"));

        for type_ in ["NodePort", "ClusterIP"] {
            let spec = json!({ "commonLabels": null, "service": { "type": type_ } });
            namespace.patch(json!({ "spec": spec })).await;
            namespace.wait_until_ready().await;
            let service = &state(&namespace).await["Service acme-api"];
            assert_eq!(service["spec"]["type"], type_);
            assert_eq!(service["metadata"]["labels"].get("team"), None);
        }
    });
}

#[test]
fn ready_mentions_the_ingress_until_a_controller_reports_its_address() {
    with_a_running_system(async |namespace, _| {
        let is_mentioned = async || {
            let conditions = namespace.system().await.status?.conditions;
            let ready = conditions.iter().find(|found| found.type_ == "Ready")?;
            Some(ready.message.contains("for the Ingress"))
        };
        eventually("Ready mentions the Ingress", async || {
            is_mentioned().await?.then_some(())
        })
        .await;
        let address = json!({ "loadBalancer": { "ingress": [{ "ip": "192.0.2.1" }] } });
        let status = Patch::Merge(json!({ "status": address }));
        let ingresses = namespace.api::<Ingress>();
        ingresses
            .patch_status("acme-api", &PatchParams::default(), &status)
            .await
            .unwrap();
        eventually("Ready does not mention the Ingress", async || {
            (!is_mentioned().await?).then_some(())
        })
        .await;
    });
}

#[test]
fn programs_are_not_installed_before_the_migration_has_succeeded() {
    with_an_operator(async |namespace, kubelet| {
        kubelet.fail_jobs(true);
        namespace.install(|_| ()).await;
        namespace
            .wait_for_reason("MigrationsApplied", "MigrationFailed")
            .await;
        let state = state(&namespace).await;
        // The migration may also have failed because the database belongs to another system.
        for name in [
            "Deployment acme-api",
            "Deployment acme-worker-chats",
            "CronJob acme-reconcile",
        ] {
            assert!(!state.contains_key(name), "{name}");
        }
    });
}

#[test]
fn a_missing_secret_is_reported_once_and_delays_the_installation() {
    with_an_operator(async |namespace, _| {
        namespace.delete_secret("acme-redis").await;
        namespace.install(|_| ()).await;
        namespace.wait_for_reason("Ready", "SecretNotFound").await;
        let event = namespace.wait_for_event("SecretNotFound").await;
        assert_eq!(event.type_.as_deref(), Some("Warning"));
        let note = event.note.unwrap();
        assert!(note.contains("spec.redis.urlSecretRef.name"), "{note}");
        assert_eq!(state(&namespace).await.len(), 0, "there are no children");
        for _ in 0..3 {
            let before = reconciles(&namespace);
            namespace.trigger_reconcile().await;
            eventually("there is another reconcile", async || {
                (reconciles(&namespace) > before).then_some(())
            })
            .await;
        }
        let events = namespace.events("SecretNotFound").await;
        assert_eq!(events.len(), 1, "it is reported once: {events:?}");

        namespace.put_secret("acme-redis", "1").await;
        tokio::time::timeout(NOTICED_SOON, namespace.wait_until_ready())
            .await
            .expect("the new Secret is noticed soon");
    });
}

/// The number of complete reconciles so far. Each one reads this Secret.
fn reconciles(namespace: &TestNamespace) -> usize {
    let requests = namespace.requests();
    let reads = requests
        .iter()
        .filter(|request| request.name == "acme-redis");
    reads.count()
}

#[test]
fn an_unreadable_resource_is_reported_and_installed_once_it_is_readable() {
    in_a_namespace(async |namespace| {
        let _kubelet = FakeKubelet::start(&namespace);
        namespace.install(|_| ()).await;
        let systems = namespace.dynamic_api("chatsystem.io/v1alpha1", "ChatSystem", "chatsystems");
        let set_conditions = async |conditions: Value| {
            let patch = Patch::Merge(json!({ "status": { "conditions": conditions } }));
            let params = PatchParams::default();
            systems.patch_status("acme", &params, &patch).await.unwrap();
        };
        // The API server accepts this offset in a time; the operator cannot parse it.
        let condition = json!({
            "type": "Ready", "status": "True", "reason": "AllReady", "message": "",
            "lastTransitionTime": "2026-01-01T00:00:00+99:99",
        });
        set_conditions(json!([condition])).await;
        let _operator = EmbeddedOperator::start(&namespace);
        let event = namespace.wait_for_event("Unreadable").await;
        assert_eq!(event.type_.as_deref(), Some("Warning"));
        assert_eq!(state(&namespace).await.len(), 0, "there are no children");

        set_conditions(Value::Null).await;
        namespace.trigger_reconcile().await;
        namespace.wait_until_ready().await;
    });
}

#[test]
fn a_missing_secret_does_not_change_a_running_system() {
    with_a_running_system(async |namespace, _| {
        let before = state(&namespace).await;
        namespace.delete_secret("acme-redis").await;
        namespace
            .patch(json!({ "spec": { "version": "0.2.0" } }))
            .await;
        namespace.wait_for_reason("Ready", "SecretNotFound").await;
        namespace
            .wait_for_reason("MigrationsApplied", "JobSucceeded")
            .await;
        assert_eq!(state(&namespace).await, before);
    });
}

#[test]
fn a_foreign_object_with_the_name_of_a_child_is_kept_and_reported() {
    with_an_operator(async |namespace, _| {
        let services = namespace.api::<Service>();
        let foreign: Service = serde_json::from_value(json!({
            "metadata": { "name": "acme-api", "labels": { "app.kubernetes.io/name": "acme" } },
            "spec": { "selector": { "app": "other" }, "ports": [{ "port": 80 }] },
        }))
        .unwrap();
        let before = services
            .create(&PostParams::default(), &foreign)
            .await
            .unwrap();
        namespace.install(|_| ()).await;
        namespace.wait_for_reason("Ready", "NameTaken").await;
        let note = namespace.wait_for_event("NameTaken").await.note.unwrap();
        assert!(note.contains("Service acme-api"), "{note}");
        assert_eq!(services.get("acme-api").await.unwrap(), before);
        services
            .delete("acme-api", &DeleteParams::default())
            .await
            .unwrap();
        namespace.wait_until_ready().await;
    });
}

#[test]
fn a_refused_child_is_reported_and_does_not_block_other_changes() {
    with_a_running_system(async |namespace, _| {
        let before = state(&namespace).await;
        let audit = |schedule: &str| json!({ "spec": { "audit": { "schedule": schedule } } });
        // The range ends before it begins. The rules of the definition accept this, but the API
        // server refuses the CronJob.
        namespace.patch(audit("30-10 * * * *")).await;
        namespace.wait_for_reason("Ready", "ApplyRefused").await;
        namespace
            .wait_for_reason("Progressing", "ApplyRefused")
            .await;
        let event = namespace.wait_for_event("ApplyRefused").await;
        let note = event.note.unwrap();
        assert!(note.contains("CronJob acme-audit"), "{note}");
        assert_eq!(state(&namespace).await, before);
        namespace
            .patch(json!({ "spec": { "api": { "replicas": 3 } } }))
            .await;
        namespace.wait_for_replicas("acme-api", 3).await;

        namespace.patch(audit("10-30 * * * *")).await;
        namespace.wait_until_ready().await;
        let now = state(&namespace).await;
        assert_eq!(
            now["CronJob acme-audit"]["spec"]["schedule"],
            "10-30 * * * *"
        );
    });
}

#[test]
fn a_child_that_a_broken_webhook_blocks_is_reported_and_applied_later() {
    with_a_running_system(async |namespace, _| {
        let ingresses = json!({ "rules": [{ "apiGroups": ["networking.k8s.io"], "apiVersions": ["v1"],
            "operations": ["CREATE", "UPDATE"], "resources": ["ingresses"] }] });
        namespace.install_broken_webhook(ingresses).await;
        namespace
            .patch(json!({ "spec": { "exposure": { "host": "other.example.com" } } }))
            .await;
        let first = eventually("the status covers the change", async || {
            namespace.condition("Ready").await
        })
        .await;
        namespace.remove_webhook().await;
        assert_eq!(first, ("False".to_owned(), "ApplyFailed".to_owned()));

        namespace.wait_until_ready().await;
        let now = state(&namespace).await;
        let host = &now["Ingress acme-api"]["spec"]["rules"][0]["host"];
        assert_eq!(host, "other.example.com");
    });
}

#[test]
fn a_paused_system_is_only_scaled() {
    with_an_operator(async |namespace, _| {
        namespace.install(|system| system.spec.paused = true).await;
        namespace.wait_for_reason("Ready", "Paused").await;
        assert_eq!(
            state(&namespace).await.len(),
            0,
            "a system that is paused from the beginning has no children"
        );
        namespace
            .patch(json!({ "spec": { "paused": false } }))
            .await;
        namespace.wait_until_ready().await;

        let before = state(&namespace).await;
        namespace
            .patch(json!({ "spec": { "paused": true, "version": "0.2.0" } }))
            .await;
        namespace.wait_for_reason("Progressing", "Paused").await;
        assert_eq!(state(&namespace).await, before);
        let workers = json!({ "messages": { "autoscaling": { "minReplicas": 3 } } });
        namespace
            .patch(json!({ "spec": { "workers": workers } }))
            .await;
        namespace.wait_for_message_workers(3).await;
    });
}

#[test]
fn a_deleted_system_can_be_installed_again_and_keeps_its_signing_key() {
    with_a_running_system(async |namespace, _| {
        let before = state(&namespace).await;
        let secrets = namespace.api::<Secret>();
        let signing_key = secrets.get("acme-signing-key").await.unwrap();
        let uid = namespace.system().await.uid();
        delete_system(&namespace).await;
        namespace.install(|_| ()).await;
        namespace.wait_until_ready().await;
        assert_ne!(namespace.system().await.uid(), uid);
        assert_eq!(state(&namespace).await, before);

        // Children without an owner, as after a restore, are taken over.
        let (systems, orphan) = (namespace.systems(), DeleteParams::orphan());
        systems.delete("acme", &orphan).await.unwrap();
        eventually("the system is deleted", async || {
            systems
                .get_opt("acme")
                .await
                .unwrap()
                .is_none()
                .then_some(())
        })
        .await;
        namespace.install(|_| ()).await;
        namespace.wait_until_ready().await;
        wait_for_state(&namespace, &before, |state| state, "after the restore").await;
        assert_eq!(secrets.get("acme-signing-key").await.unwrap(), signing_key);
    });
}

//! A system that was changed many times, in random order, must equal a new system with the same
//! specification.
//!
//! Several systems are changed concurrently. Together they get each change once, or as many as the
//! environment variable MUTATIONS says. SEED selects the order.

use crate::control_plane::{ControlPlane, env_or, with_control_plane};
use crate::embedded_operator::EmbeddedOperator;
use crate::fake_kubelet::FakeKubelet;
use crate::kinds::install_optional_kinds;
use crate::namespace::TestNamespace;
use crate::random::shuffle;
use crate::state::{State, state, wait_for_state};
use futures::FutureExt;
use futures::future::join_all;
use operator::crd::ChatSystemSpec;
use serde_json::{Value, json};
use std::panic::AssertUnwindSafe;

const DEFAULT_SEED: u64 = 0x0c4a_7000_5eed_0001;
/// Systems that are changed concurrently.
const SYSTEMS: usize = 6;
/// After this many changes a system is compared with a new one.
const CHANGES_PER_COMPARISON: usize = 10;

/// Merge patches for `spec`, like the changes that people make. `null` restores the default.
fn mutations() -> Vec<Value> {
    let api = |api: Value| json!({ "api": api });
    let pods = |pods: Value| json!({ "podTemplate": pods });
    let role = |role: &str, worker: Value| json!({ "workers": { role: worker } });
    let server = |server: &str, change: Value| json!({ server: change });
    let key = json!({ "name": "acme-elasticsearch", "key": "url" });
    let other_key = json!({ "urlSecretRef": { "key": "managementUrl" } });
    let url_key = json!({ "urlSecretRef": { "key": null } });
    let plaintext = json!({ "tls": { "mode": "Plaintext", "caSecretRef": null } });
    let authority = json!({ "tls": { "mode": "Verify", "caSecretRef": key } });
    let trusted = json!({ "tls": null });
    let exposure = |exposure: Value| json!({ "exposure": exposure });
    let route = json!({ "parentRefs": [{ "name": "public", "sectionName": "https" }] });
    let memory = json!({ "limits": { "memory": "1Gi" }, "requests": { "cpu": "50m" } });
    let env = json!([{ "name": "CHAT_LOG_FORMAT", "value": "json" }]);
    let toleration = json!([{ "key": "dedicated", "operator": "Exists" }]);
    let slow_scale_down = json!({ "scaleDown": { "stabilizationWindowSeconds": 600 } });
    let mount = json!({ "name": "scratch", "mountPath": "/scratch" });
    let volume = json!({ "name": "scratch", "emptyDir": {} });
    let shipper = json!({ "name": "shipper", "image": "shipper", "restartPolicy": "Always", "volumeMounts": [mount] });
    let peer = json!([{ "namespaceSelector": { "matchLabels": { "team": "chat" } } }]);
    vec![
        json!({ "version": "0.1.0" }),
        json!({ "version": "0.2.0" }),
        json!({ "logLevel": "Debug" }),
        json!({ "logLevel": null }),
        json!({ "image": { "registry": "registry.example.com/chat", "pullPolicy": "Always" } }),
        json!({ "image": { "pullSecrets": [{ "name": "registry" }] } }),
        json!({ "image": null }),
        api(json!({ "replicas": 3 })),
        api(json!({ "replicas": 0 })),
        api(json!({ "replicas": null })),
        api(json!({ "autoscaling": { "minReplicas": 1, "maxReplicas": 4 } })),
        api(json!({ "autoscaling": { "maxReplicas": 4, "behavior": slow_scale_down } })),
        api(json!({ "autoscaling": null })),
        api(json!({ "trustedProxies": 2, "rateLimit": { "enabled": false } })),
        api(json!({ "trustedProxies": null, "rateLimit": null })),
        api(json!({ "resources": memory })),
        api(json!({ "resources": null })),
        api(json!({ "env": env })),
        api(json!({ "env": null })),
        role(
            "messages",
            json!({ "autoscaling": { "minReplicas": 2, "maxReplicas": 7 } }),
        ),
        role("messages", json!({ "resources": memory, "env": env })),
        role("messages", Value::Null),
        role(
            "chats",
            json!({ "autoscaling": { "minReplicas": 3, "maxReplicas": 3 } }),
        ),
        role("chats", json!({ "nodeSelector": { "pool": "chats" } })),
        role("chats", Value::Null),
        role(
            "indexing",
            json!({ "autoscaling": { "backlogPerReplica": 100 } }),
        ),
        role("indexing", Value::Null),
        json!({ "reconciliation": { "schedule": "*/5 * * * *", "suspend": true } }),
        json!({ "reconciliation": null }),
        json!({ "audit": { "suspend": true } }),
        json!({ "audit": null }),
        exposure(json!({ "type": "None", "host": null, "ingress": null, "httpRoute": null })),
        exposure(json!({ "type": "Ingress", "host": "a.example.com", "httpRoute": null })),
        exposure(
            json!({ "type": "Ingress", "host": "b.example.com", "httpRoute": null,
            "ingress": { "className": "x", "tlsSecretName": "t", "annotations": { "a": "b" } } }),
        ),
        exposure(
            json!({ "type": "HTTPRoute", "host": "c.example.com", "ingress": null, "httpRoute": route }),
        ),
        json!({ "monitoring": { "podMonitor": { "enabled": true, "labels": { "release": "a" } } } }),
        json!({ "monitoring": null }),
        json!({ "paused": true }),
        json!({ "paused": false }),
        json!({ "hibernate": true }),
        json!({ "hibernate": false }),
        server("mysql", other_key.clone()),
        server("mysql", url_key.clone()),
        server("mysql", json!({ "migrationURLSecretRef": key })),
        server("mysql", json!({ "migrationURLSecretRef": null })),
        server("mysql", plaintext.clone()),
        server("mysql", authority.clone()),
        server("mysql", trusted.clone()),
        server("redis", other_key.clone()),
        server("redis", url_key.clone()),
        server("redis", plaintext.clone()),
        server("redis", authority.clone()),
        server("redis", trusted.clone()),
        server("rabbitmq", json!({ "managementURLSecretRef": key })),
        server(
            "rabbitmq",
            json!({ "managementURLSecretRef": { "name": "acme-rabbitmq", "key": "managementUrl" } }),
        ),
        server("rabbitmq", other_key.clone()),
        server("rabbitmq", url_key.clone()),
        server("rabbitmq", plaintext.clone()),
        server("rabbitmq", authority.clone()),
        server("rabbitmq", trusted.clone()),
        server("elasticsearch", other_key),
        server("elasticsearch", url_key),
        server("elasticsearch", plaintext),
        server("elasticsearch", authority),
        server("elasticsearch", trusted),
        server("s3", json!({ "urlSecretRef": key })),
        server("s3", Value::Null),
        api(json!({ "files": { "maxBytes": 1_000, "types": ["image/*"] } })),
        api(json!({ "files": null })),
        api(json!({ "auth": { "adminKeySecretRef": key } })),
        api(json!({ "auth": { "signingKeySecretRef": key } })),
        api(json!({ "auth": null })),
        json!({ "networkPolicy": { "enabled": false } }),
        json!({ "networkPolicy": { "enabled": true, "apiFrom": peer, "metricsFrom": peer } }),
        json!({ "networkPolicy": null }),
        pods(json!({ "labels": { "team": "a" }, "annotations": { "note": "b" } })),
        pods(
            json!({ "tolerations": toleration, "nodeSelector": { "disk": "fast" }, "priorityClassName": "high" }),
        ),
        pods(json!({ "topologySpreadConstraints": [] })),
        pods(
            json!({ "securityContext": { "fsGroup": 2_000 }, "affinity": { "nodeAffinity": {} } }),
        ),
        pods(json!({ "initContainers": [shipper], "volumes": [volume], "volumeMounts": [mount] })),
        pods(Value::Null),
        json!({ "serviceAccount": { "annotations": { "role": "chat" } } }),
        json!({ "serviceAccount": null }),
        json!({ "service": { "annotations": { "pool": "public" } } }),
        json!({ "service": null }),
        json!({ "podDisruptionBudget": { "maxUnavailable": "25%" } }),
        json!({ "podDisruptionBudget": null }),
    ]
}

/// Changes that the API server refuses.
fn refused() -> [Value; 6] {
    [
        json!({ "version": null }),
        json!({ "logLevel": "Loud" }),
        json!({ "dataPrefix": "other" }),
        json!({ "exposure": { "type": "HTTPRoute", "httpRoute": null } }),
        json!({ "api": { "env": [{ "name": "CHAT_REDIS_URL", "value": "mine" }] } }),
        json!({ "api": { "replicas": -1 } }),
    ]
}

/// This many changes in random order. None is repeated before all others were made.
fn shuffled_mutations(count: usize, mut random: u64) -> Vec<Value> {
    let mut shuffled = Vec::new();
    while shuffled.len() < count {
        let mut all = mutations();
        shuffle(&mut all, &mut random);
        shuffled.extend(all);
    }
    shuffled.truncate(count);
    shuffled
}

#[test]
fn a_system_that_was_changed_many_times_equals_a_new_one() {
    let seed = env_or("SEED", DEFAULT_SEED);
    let count = env_or("MUTATIONS", mutations().len());
    let changes = shuffled_mutations(count, seed);
    with_control_plane(async |control_plane| {
        let control_plane = &control_plane;
        install_optional_kinds(control_plane).await;
        let runs = changes.chunks(count.div_ceil(SYSTEMS)).map(|changes| {
            let run = control_plane.in_a_namespace(move |namespace| {
                change_and_compare(control_plane, namespace, changes)
            });
            AssertUnwindSafe(run).catch_unwind()
        });
        // Wait for all, even if one fails, so that each can delete its namespace.
        let results = join_all(runs).await;
        let failed = results.iter().filter(|result| result.is_err()).count();
        assert_eq!(
            failed, 0,
            "number of systems that differ; SEED={seed} MUTATIONS={count} repeats this run"
        );
    });
}

async fn change_and_compare(
    control_plane: &ControlPlane,
    namespace: TestNamespace,
    changes: &[Value],
) {
    let _kubelet = FakeKubelet::start(&namespace);
    let _operator = EmbeddedOperator::start(&namespace);
    namespace.install(|_| ()).await;
    for change in refused() {
        let result = namespace.try_patch(json!({ "spec": change })).await;
        assert!(result.is_err(), "{change} was accepted");
    }
    let mut accepted = Vec::new();
    for (number, change) in (1..).zip(changes) {
        if namespace.try_patch(json!({ "spec": change })).await.is_ok() {
            accepted.push(change);
        }
        // Not after every change, so that some arrive while the previous one is being applied.
        if number % CHANGES_PER_COMPARISON == 0 || number == changes.len() {
            // The operator does not apply all changes of a paused or hibernating system.
            namespace
                .patch(json!({ "spec": { "paused": false, "hibernate": false } }))
                .await;
            let spec = namespace.system().await.spec;
            let expected = control_plane
                .in_a_namespace(|namespace| install_new(namespace, spec))
                .await;
            namespace.wait_until_rolled_out().await;
            let context = format!("differences from a new system after {accepted:?}");
            wait_for_state(&namespace, &expected, without_replicas, &context).await;
        }
    }
    // Kubernetes replaces pods only if their template changes, or if their Deployment is deleted.
    let mut deletions = namespace.requests();
    deletions.retain(|request| request.verb == "delete" && request.resource == "deployments");
    assert!(deletions.is_empty(), "{deletions:?}");
}

async fn install_new(namespace: TestNamespace, spec: ChatSystemSpec) -> State {
    let _kubelet = FakeKubelet::start(&namespace);
    let _operator = EmbeddedOperator::start(&namespace);
    namespace.install(|system| system.spec = spec).await;
    namespace.wait_until_rolled_out().await;
    without_replicas(state(&namespace).await)
}

/// Removes the replicas and the status of Deployments: within its bounds, the number of pods also
/// depends on earlier specifications.
fn without_replicas(mut state: State) -> State {
    for (name, object) in &mut state {
        if name.starts_with("Deployment ") {
            let object = object.as_object_mut().unwrap();
            object.remove("status");
            object["spec"].as_object_mut().unwrap().remove("replicas");
        }
    }
    state
}

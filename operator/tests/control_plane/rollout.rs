//! Rollouts: a new version, a rotated password, and pods or migrations that fail.

use crate::control_plane::{eventually, in_a_namespace};
use crate::embedded_operator::{EmbeddedOperator, OPERATOR_NAMESPACE};
use crate::fake_kubelet::FakeKubelet;
use crate::fixtures::{with_a_running_system, with_an_operator};
use crate::namespace::TestNamespace;
use crate::state::state;
use axum::Router;
use http::StatusCode;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{ConfigMap, Event, Pod, PodTemplateSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::ResourceExt;
use kube::api::{DeleteParams, ListParams, Patch, PatchParams, PostParams};
use operator::build::CHECKSUM;
use operator::crd::{ChatSystemSpec, MaintenanceWindow};
use operator::preview::preview;
use serde_json::{Value, json};
use std::net::Ipv4Addr;
use tokio::net::TcpListener;

/// The uids of the migration Jobs. One that runs again has the same name.
pub(crate) async fn migrations(namespace: &TestNamespace) -> Vec<String> {
    let jobs = namespace
        .api::<Job>()
        .list(&ListParams::default())
        .await
        .unwrap();
    jobs.iter().filter_map(ResourceExt::uid).collect()
}

/// The version in the image of each Deployment.
async fn versions(namespace: &TestNamespace) -> Vec<String> {
    let deployments = namespace
        .api::<Deployment>()
        .list(&ListParams::default())
        .await
        .unwrap();
    let version = |deployment: Deployment| {
        let pod = deployment.spec.unwrap().template.spec.unwrap();
        let image = pod.containers[0].image.clone().unwrap();
        image.rsplit_once(':').unwrap().1.to_owned()
    };
    deployments.into_iter().map(version).collect()
}

#[test]
fn a_rotated_password_replaces_the_pods_and_one_of_mysql_also_runs_a_migration() {
    with_a_running_system(async |namespace, _| {
        let (before, jobs) = (
            namespace.pod_annotation("acme-api", CHECKSUM).await,
            migrations(&namespace).await,
        );

        namespace.put_secret("acme-redis", "2").await;
        namespace.trigger_reconcile().await;
        let changed_checksum = async |before: &str| {
            let now = namespace.pod_annotation("acme-api", CHECKSUM).await;
            (now != before).then_some(now)
        };
        let after = eventually("the pods of the API are replaced", async || {
            changed_checksum(&before).await
        })
        .await;
        assert_eq!(
            migrations(&namespace).await,
            jobs,
            "a migration does not depend on Redis"
        );

        namespace.put_secret("acme-mysql", "2").await;
        namespace.trigger_reconcile().await;
        eventually("the pods of the API are replaced", async || {
            changed_checksum(&after).await
        })
        .await;
        namespace.wait_until_ready().await;
        eventually("only the new migration is kept", async || {
            let now = migrations(&namespace).await;
            (now.len() == 1 && now != jobs).then_some(())
        })
        .await;
    });
}

#[test]
fn a_changed_secret_or_config_map_of_a_variable_replaces_the_pods() {
    in_a_namespace(async |namespace| {
        let _kubelet = FakeKubelet::start(&namespace);
        let put_config_map = async |value: &str| {
            let map = json!({
                "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "mine" }, "data": { "url": value },
            });
            let (maps, params) = (namespace.api::<ConfigMap>(), PatchParams::apply("test"));
            maps.patch("mine", &params, &Patch::Apply(map))
                .await
                .unwrap();
        };
        namespace.put_secret("mine", "1").await;
        put_config_map("1").await;
        let key = json!({ "name": "mine", "key": "url" });
        let env = json!([
            { "name": "A", "valueFrom": { "secretKeyRef": key } },
            { "name": "B", "valueFrom": { "configMapKeyRef": key } },
        ]);
        let env = serde_json::from_value(env).unwrap();
        namespace.install(|system| system.spec.api.env = env).await;
        let _operator = EmbeddedOperator::start(&namespace);
        namespace.wait_until_ready().await;

        let before = namespace.pod_annotation("acme-api", CHECKSUM).await;
        namespace.put_secret("mine", "2").await;
        namespace.trigger_reconcile().await;
        namespace
            .wait_until_rolled_out_after(&before, CHECKSUM)
            .await;
        let before = namespace.pod_annotation("acme-api", CHECKSUM).await;
        put_config_map("2").await;
        namespace.trigger_reconcile().await;
        namespace
            .wait_until_rolled_out_after(&before, CHECKSUM)
            .await;
    });
}

#[test]
fn a_new_version_reaches_the_workers_before_the_api() {
    with_a_running_system(async |namespace, kubelet| {
        kubelet.hold_pods(true);
        namespace
            .patch(json!({ "spec": { "version": "0.2.0" } }))
            .await;
        let workers_first = ["0.1.0", "0.2.0", "0.2.0", "0.2.0", "0.2.0"];
        eventually("the workers have the new version", async || {
            (versions(&namespace).await == workers_first).then_some(())
        })
        .await;
        namespace.wait_for_reason("Progressing", "RollingOut").await;
        namespace.trigger_reconcile().await;
        namespace.wait_for_reason("Progressing", "RollingOut").await;
        assert_eq!(versions(&namespace).await, workers_first);
        assert_eq!(
            namespace.system().await.status.unwrap().version.as_deref(),
            Some("0.1.0")
        );

        kubelet.hold_pods(false);
        namespace.touch_deployments().await;
        namespace.wait_until_ready().await;
        assert_eq!(versions(&namespace).await, ["0.2.0"; 5]);
        assert_eq!(
            namespace.system().await.status.unwrap().version.as_deref(),
            Some("0.2.0")
        );
    });
}

#[test]
fn a_preview_says_what_is_migrated_and_restarted_and_changes_nothing() {
    with_a_running_system(async |namespace, _| {
        let before = state(&namespace).await;
        let preview = async |change: fn(&mut ChatSystemSpec)| {
            let mut system = namespace.system().await;
            change(&mut system.spec);
            let changes = preview(&namespace.admin, &system, OPERATOR_NAMESPACE).await;
            changes.unwrap()
        };
        assert_eq!(preview(|_| ()).await, [""; 0]);
        let upgrade = [
            "migrates the database",
            "restarts the pods of Deployment acme-worker-chats, Deployment acme-worker-messages, \
             Deployment acme-worker-indexing, Deployment acme-worker-webhooks, Deployment acme-api",
            "changes CronJob acme-reconcile, CronJob acme-audit",
        ];
        let new_version = preview(|spec| spec.version = "0.2.0".to_owned()).await;
        assert_eq!(new_version, upgrade);
        let paused = preview(|spec| {
            spec.paused = true;
            spec.version = "0.2.0".to_owned();
        });
        assert_eq!(paused.await, [""; 0]);
        let hibernating = preview(|spec| {
            spec.hibernate = true;
            spec.version = "0.2.0".to_owned();
        });
        let cron_jobs = ["deletes CronJob acme-audit, CronJob acme-reconcile"];
        assert_eq!(hibernating.await, cron_jobs);
        let more_pods = preview(|spec| spec.api.replicas = 3).await;
        assert_eq!(more_pods, ["changes ConfigMap acme-config"]);
        let open_network = preview(|spec| spec.network_policy.enabled = false).await;
        assert_eq!(
            open_network,
            ["deletes NetworkPolicy acme-api, NetworkPolicy acme-pods"]
        );
        namespace.delete_secret("acme-redis").await;
        let missing_secret = "changes nothing until this is valid: spec.redis.urlSecretRef.name: \
                              the Secret acme-redis does not exist: create it with the key url";
        assert_eq!(preview(|_| ()).await, [missing_secret]);
        assert_eq!(state(&namespace).await, before);
    });
}

#[test]
fn a_preview_expects_the_signing_key_that_the_operator_would_create() {
    in_a_namespace(async |namespace| {
        let _kubelet = FakeKubelet::start(&namespace);
        let operator = EmbeddedOperator::start(&namespace);
        namespace.install(|_| ()).await;
        namespace.wait_until_rolled_out().await;
        drop(operator);
        namespace.delete_secret("acme-signing-key").await;
        let system = namespace.system().await;
        let changes = preview(&namespace.admin, &system, OPERATOR_NAMESPACE).await;
        let expected = ["restarts the pods of Deployment acme-api"];
        assert_eq!(changes.unwrap(), expected);
    });
}

/// Reports the pods of one worker role as not ready, with these conditions of its Deployment.
async fn make_worker_unready(namespace: &TestNamespace, conditions: Value) {
    let status = json!({ "readyReplicas": 0, "availableReplicas": 0, "conditions": conditions });
    let status = Patch::Merge(json!({ "status": status }));
    let deployments = namespace.api::<Deployment>();
    deployments
        .patch_status("acme-worker-chats", &PatchParams::default(), &status)
        .await
        .unwrap();
}

#[test]
fn only_a_new_version_of_the_api_waits_for_workers_that_are_not_ready() {
    with_a_running_system(async |namespace, kubelet| {
        kubelet.hold_pods(true);
        make_worker_unready(&namespace, json!([])).await;
        namespace.wait_for_reason("Progressing", "RollingOut").await;
        let resources = json!({ "limits": { "memory": "1Gi" } });
        namespace
            .patch(json!({ "spec": { "api": { "resources": resources } } }))
            .await;
        eventually("the pods of the API have another limit", async || {
            (memory_limit(&namespace).await == "1Gi").then_some(())
        })
        .await;
    });
}

/// The memory limit of the API's pods.
async fn memory_limit(namespace: &TestNamespace) -> String {
    let api = namespace.api::<Deployment>().get("acme-api").await.unwrap();
    let pod = api.spec.unwrap().template.spec.unwrap();
    let resources = pod.containers[0].resources.as_ref().unwrap();
    resources.limits.as_ref().unwrap()["memory"].0.clone()
}

fn window_in_an_hour_or_two() -> MaintenanceWindow {
    let hour = model::clock::now().get() / (60 * 60 * 1_000);
    MaintenanceWindow {
        days: Vec::new(),
        start_hour: i32::try_from((hour + 2) % 24).unwrap(),
        duration_hours: 1,
    }
}

#[test]
fn a_new_version_waits_for_its_window_and_other_changes_do_not() {
    with_an_operator(async |namespace, _| {
        let window = window_in_an_hour_or_two();
        namespace
            .install(|system| system.spec.maintenance_window = Some(window))
            .await;
        namespace.wait_until_ready().await;
        let jobs = migrations(&namespace).await;

        let resources = json!({ "limits": { "memory": "1Gi" } });
        namespace
            .patch(json!({ "spec": { "version": "0.2.0", "api": { "resources": resources } } }))
            .await;
        namespace
            .wait_for_reason("Progressing", "MaintenanceWindow")
            .await;
        assert_eq!(memory_limit(&namespace).await, "1Gi");
        assert_eq!(versions(&namespace).await, ["0.1.0"; 5]);
        assert_eq!(migrations(&namespace).await, jobs);

        namespace
            .patch(json!({ "spec": { "maintenanceWindow": null } }))
            .await;
        namespace.wait_until_rolled_out().await;
        assert_eq!(versions(&namespace).await, ["0.2.0"; 5]);
    });
}

#[test]
fn a_password_that_was_rotated_while_no_operator_was_running_does_not_wait_for_the_window() {
    in_a_namespace(async |namespace| {
        let _kubelet = FakeKubelet::start(&namespace);
        let operator = EmbeddedOperator::start(&namespace);
        let window = window_in_an_hour_or_two();
        namespace
            .install(|system| system.spec.maintenance_window = Some(window))
            .await;
        namespace.wait_until_rolled_out().await;
        let before = namespace.pod_annotation("acme-api", CHECKSUM).await;
        drop(operator);
        namespace.put_secret("acme-redis", "2").await;
        let _operator = EmbeddedOperator::start(&namespace);
        namespace
            .wait_until_rolled_out_after(&before, CHECKSUM)
            .await;
    });
}

#[test]
fn a_change_that_waits_for_its_migration_does_not_wait_for_the_window_after_a_restart() {
    in_a_namespace(async |namespace| {
        let kubelet = FakeKubelet::start(&namespace);
        let operator = EmbeddedOperator::start(&namespace);
        let window = window_in_an_hour_or_two();
        namespace
            .install(|system| system.spec.maintenance_window = Some(window))
            .await;
        namespace.wait_until_rolled_out().await;

        kubelet.hold_jobs(true);
        let annotations = json!({ "example.com/team": "chat" });
        namespace
            .patch(json!({ "spec": { "podTemplate": { "annotations": annotations } } }))
            .await;
        namespace.wait_for_reason("Progressing", "Migrating").await;
        drop((operator, kubelet));
        let _kubelet = FakeKubelet::start(&namespace);
        let _operator = EmbeddedOperator::start(&namespace);
        eventually("the pods of the API have the annotation", async || {
            let api = namespace.api::<Deployment>().get("acme-api").await.unwrap();
            let annotations = api.spec?.template.metadata?.annotations?;
            annotations.contains_key("example.com/team").then_some(())
        })
        .await;
    });
}

/// Creates a pod from `template` and sets its status.
async fn create_pod(namespace: &TestNamespace, template: PodTemplateSpec, status: Value) {
    let name = "acme-5d4f8-x2b7k";
    let pod = Pod {
        metadata: ObjectMeta {
            name: Some(name.to_owned()),
            ..template.metadata.unwrap()
        },
        spec: template.spec,
        status: None,
    };
    let pods = namespace.api::<Pod>();
    pods.create(&PostParams::default(), &pod).await.unwrap();
    let status = Patch::Merge(json!({ "status": status }));
    pods.patch_status(name, &PatchParams::default(), &status)
        .await
        .unwrap();
}

#[test]
fn failures_of_new_pods_are_reported_while_the_old_ones_are_ready() {
    with_a_running_system(async |namespace, kubelet| {
        namespace
            .wait_for_reason("BackendsReady", "AllReachable")
            .await;

        kubelet.hold_pods(true);
        namespace
            .patch(json!({ "spec": { "version": "0.2.0" } }))
            .await;
        let api = namespace.api::<Deployment>().get("acme-api").await.unwrap();
        let unschedulable = json!({ "conditions": [{
            "type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "no node is left",
        }] });
        create_pod(&namespace, api.spec.unwrap().template, unschedulable).await;
        namespace
            .wait_for_reason("BackendsReady", "Unschedulable")
            .await;
        namespace.wait_for_reason("Ready", "Unschedulable").await;
        namespace
            .wait_for_reason("Available", "MinimumReplicasAvailable")
            .await;
    });
}

/// The status of a migration's pod whose image does not exist.
fn missing_image() -> Value {
    json!({ "containerStatuses": [{
        "name": "migrate", "image": "", "imageID": "", "ready": false, "restartCount": 0,
        "state": { "waiting": { "reason": "ErrImagePull", "message": "not found" } },
    }] })
}

#[test]
fn ready_says_why_the_first_migration_cannot_start() {
    with_an_operator(async |namespace, kubelet| {
        kubelet.hold_jobs(true);
        namespace.install(|_| ()).await;
        namespace.wait_for_reason("Ready", "Migrating").await;
        let jobs = namespace.api::<Job>().list(&ListParams::default()).await;
        let migration = jobs.unwrap().items.remove(0);

        let refusal: Event = serde_json::from_value(json!({
            "metadata": { "name": "refusal", "namespace": namespace.name },
            "involvedObject": { "kind": "Job", "name": migration.name_any(), "namespace": namespace.name },
            "reason": "FailedCreate",
            "message": "Error creating: pods \"acme-migrate-x2b7k\" is forbidden: failed quota: must specify limits.cpu",
        }))
        .unwrap();
        let events = namespace.api::<Event>();
        events
            .create(&PostParams::default(), &refusal)
            .await
            .unwrap();
        namespace.wait_for_reason("Ready", "FailedCreate").await;
        let conditions = namespace.system().await.status.unwrap().conditions;
        let ready = conditions.iter().find(|found| found.type_ == "Ready");
        let message = &ready.unwrap().message;
        let refusal = "cannot be created: failed quota: must specify limits.cpu";
        assert!(message.ends_with(refusal), "{message}");

        events
            .delete("refusal", &DeleteParams::default())
            .await
            .unwrap();
        create_pod(
            &namespace,
            migration.spec.unwrap().template,
            missing_image(),
        )
        .await;
        namespace.wait_for_reason("Ready", "ImagePullBackOff").await;
    });
}

#[test]
fn ready_says_why_the_first_migration_fails_while_kubernetes_repeats_it() {
    with_an_operator(async |namespace, kubelet| {
        kubelet.hold_jobs(true);
        namespace.install(|_| ()).await;
        namespace.wait_for_reason("Ready", "Migrating").await;
        let jobs = namespace.api::<Job>().list(&ListParams::default()).await;
        let migration = jobs.unwrap().items.remove(0);
        let denied = json!({ "exitCode": 1, "message": "starting\nAccess denied" });
        let failed = json!({ "phase": "Failed", "containerStatuses": [{
            "name": "migrate", "image": "", "imageID": "", "ready": false, "restartCount": 0,
            "state": { "terminated": denied },
        }] });
        create_pod(&namespace, migration.spec.unwrap().template, failed).await;
        namespace.wait_for_reason("Ready", "MigrationFailed").await;
        let conditions = namespace.system().await.status.unwrap().conditions;
        let ready = conditions.iter().find(|found| found.type_ == "Ready");
        assert_eq!(ready.unwrap().message, "Access denied");
    });
}

#[test]
fn ready_quotes_the_error_of_a_program_in_a_crash_loop_without_the_value_of_a_setting() {
    with_an_operator(async |namespace, kubelet| {
        kubelet.hold_pods(true);
        namespace.install(|_| ()).await;
        let api = eventually("the API has a Deployment", async || {
            namespace.api::<Deployment>().get("acme-api").await.ok()
        })
        .await;
        let output =
            "error: invalid settings\n  CHAT_MAX_STREAMS: invalid value 'canary': invalid digit\n";
        let crashed = json!({ "containerStatuses": [{
            "name": "api", "image": "", "imageID": "", "ready": false, "restartCount": 3,
            "state": { "waiting": { "reason": "CrashLoopBackOff", "message": "back-off 40s" } },
            "lastState": { "terminated": { "exitCode": 2, "message": output } },
        }] });
        create_pod(&namespace, api.spec.unwrap().template, crashed).await;
        namespace.wait_for_reason("Ready", "CrashLoopBackOff").await;
        let conditions = namespace.system().await.status.unwrap().conditions;
        let ready = conditions.iter().find(|found| found.type_ == "Ready");
        let expected = "pods of api: the container api ended with exit code 2: \
                        error: invalid settings CHAT_MAX_STREAMS: invalid value";
        assert_eq!(ready.unwrap().message, expected);
    });
}

#[test]
fn ready_says_why_pods_of_a_worker_cannot_be_created() {
    with_a_running_system(async |namespace, kubelet| {
        kubelet.hold_pods(true);
        let refusal = json!({
            "type": "ReplicaFailure", "status": "True", "reason": "FailedCreate", "message": "exceeded quota",
        });
        make_worker_unready(&namespace, json!([refusal])).await;
        namespace.wait_for_reason("Ready", "FailedCreate").await;
    });
}

#[test]
fn a_database_that_comes_back_empty_is_migrated_only_after_the_job_was_deleted() {
    in_a_namespace(async |namespace| {
        let kubelet = FakeKubelet::start(&namespace);
        let operator = EmbeddedOperator::start(&namespace);
        namespace.install(|_| ()).await;
        namespace.wait_until_ready().await;
        let jobs = migrations(&namespace).await;

        // The port is fixed, so each process has its own loopback address.
        let [_, high, middle, low] = std::process::id().to_be_bytes();
        let address = Ipv4Addr::new(127, 128 | high, middle, low);
        let listener = TcpListener::bind((address, 8081)).await.unwrap();
        let report = "[-] mysql: Table 'chat.schema_info' doesn't exist; run chat-worker migrate\nnot ready\n";
        let worker =
            Router::new().fallback(async move || (StatusCode::SERVICE_UNAVAILABLE, report));
        tokio::spawn(axum::serve(listener, worker).into_future());
        let running = json!({ "podIP": address, "containerStatuses": [{
            "name": "api", "image": "", "imageID": "", "ready": false, "restartCount": 0,
            "state": { "running": { "startedAt": "2020-01-01T00:00:00Z" } },
        }] });
        let api = namespace.api::<Deployment>().get("acme-api").await.unwrap();
        create_pod(&namespace, api.spec.unwrap().template, running).await;
        kubelet.hold_pods(true);
        make_worker_unready(&namespace, json!([])).await;
        namespace.wait_for_reason("Ready", "SchemaMissing").await;

        // Neither a new version nor a new operator migrates.
        drop(operator);
        namespace
            .patch(json!({ "spec": { "version": "0.2.0" } }))
            .await;
        let _operator = EmbeddedOperator::start(&namespace);
        namespace.wait_for_reason("Ready", "SchemaMissing").await;
        for (type_, status) in [("Stalled", "True"), ("MigrationsApplied", "False")] {
            let expected = (status.to_owned(), "SchemaMissing".to_owned());
            assert_eq!(namespace.condition(type_).await, Some(expected));
        }
        assert_eq!(migrations(&namespace).await, jobs);

        let conditions = namespace.system().await.status.unwrap().conditions;
        let (_, command) = conditions[0]
            .message
            .split_once("delete jobs --selector ")
            .unwrap();
        let selected = ListParams::default().labels(command.split(' ').next().unwrap());
        let (jobs, params) = (namespace.api::<Job>(), DeleteParams::background());
        jobs.delete_collection(&params, &selected).await.unwrap();
        kubelet.hold_pods(false);
        namespace.touch_deployments().await;
        namespace.wait_until_rolled_out().await;
    });
}

#[test]
fn a_missing_image_is_reported_while_the_migration_waits_for_it() {
    with_a_running_system(async |namespace, kubelet| {
        let before = migrations(&namespace).await;

        kubelet.hold_jobs(true);
        namespace
            .patch(json!({ "spec": { "version": "0.1.O" } }))
            .await;
        let migration = eventually("a migration of the new version is created", async || {
            let jobs = namespace.api::<Job>().list(&ListParams::default()).await;
            let mut jobs = jobs.unwrap().into_iter();
            jobs.find(|job| !before.contains(&job.uid().unwrap()))
        })
        .await;
        create_pod(
            &namespace,
            migration.spec.unwrap().template,
            missing_image(),
        )
        .await;
        namespace
            .wait_for_reason("BackendsReady", "ImagePullBackOff")
            .await;
        namespace.wait_for_reason("Ready", "ImagePullBackOff").await;
        namespace
            .wait_for_reason("Available", "MinimumReplicasAvailable")
            .await;
    });
}

#[test]
fn a_deleted_api_is_restored_while_the_migration_with_a_new_password_fails() {
    with_a_running_system(async |namespace, kubelet| {
        kubelet.fail_jobs(true);
        namespace.put_secret("acme-mysql", "2").await;
        namespace.trigger_reconcile().await;
        namespace
            .wait_for_reason("MigrationsApplied", "MigrationFailed")
            .await;
        let deployments = namespace.api::<Deployment>();
        let before = deployments.get("acme-api").await.unwrap().uid();
        let params = DeleteParams::background();
        deployments.delete("acme-api", &params).await.unwrap();
        eventually("there is another Deployment of the API", async || {
            let found = deployments.get_opt("acme-api").await.unwrap()?;
            (found.uid() != before).then_some(())
        })
        .await;
    });
}

#[test]
fn a_failed_migration_stops_the_rollout_and_keeps_the_old_version() {
    with_a_running_system(async |namespace, kubelet| {
        let before = state(&namespace).await;

        kubelet.fail_jobs(true);
        namespace
            .patch(json!({ "spec": { "version": "0.2.0" } }))
            .await;
        namespace
            .wait_for_reason("MigrationsApplied", "MigrationFailed")
            .await;
        namespace
            .wait_for_reason("Progressing", "MigrationFailed")
            .await;
        assert_eq!(versions(&namespace).await, ["0.1.0"; 5]);

        kubelet.fail_jobs(false);
        namespace
            .patch(json!({ "spec": { "version": "0.1.0" } }))
            .await;
        namespace.wait_until_ready().await;
        let mut after = state(&namespace).await;
        // The failed migration Job is kept for people to inspect, so `state` may contain it instead
        // of the successful one.
        after.insert("Job migration".to_owned(), before["Job migration"].clone());
        assert_eq!(after, before);
    });
}

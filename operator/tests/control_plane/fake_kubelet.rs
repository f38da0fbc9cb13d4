//! Replaces the nodes and controllers that would run pods: it reports the pods of every Deployment
//! as ready, and every Job as ended.

use crate::namespace::TestNamespace;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, TryStreamExt};
use k8s_openapi::api::apps::v1::{Deployment, DeploymentStatus};
use k8s_openapi::api::batch::v1::{Job, JobCondition, JobStatus, UncountedTerminatedPods};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, Patch, PatchParams, PostParams};
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Client, ResourceExt};
use operator::names::Component;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::task::JoinSet;

/// Works in the background until it is dropped.
pub(crate) struct FakeKubelet {
    _tasks: JoinSet<()>,
    switches: Arc<Switches>,
}

#[derive(Default)]
struct Switches {
    fail_jobs: AtomicBool,
    hold_jobs: AtomicBool,
    hold_pods: AtomicBool,
}

impl FakeKubelet {
    pub(crate) fn start(namespace: &TestNamespace) -> Self {
        let (client, namespace) = (&namespace.admin, &namespace.name);
        let switches = Arc::new(Switches::default());
        let mut tasks = JoinSet::new();
        let pod_switches = switches.clone();
        tasks.spawn(update_status::<Deployment, _>(
            client,
            namespace,
            move |deployment| {
                let hold = pod_switches.hold_pods.load(Ordering::Relaxed);
                (!hold).then(|| deployment_status(deployment)).flatten()
            },
        ));
        let job_switches = switches.clone();
        tasks.spawn(update_status::<Job, _>(client, namespace, move |job| {
            let hold = job_switches.hold_jobs.load(Ordering::Relaxed);
            let fails = job_switches.fail_jobs.load(Ordering::Relaxed);
            (!hold).then(|| job_status(job, fails)).flatten()
        }));
        Self {
            _tasks: tasks,
            switches,
        }
    }

    /// With `hold`, the status of Deployments is not updated from now on.
    pub(crate) fn hold_pods(&self, hold: bool) {
        self.switches.hold_pods.store(hold, Ordering::Relaxed);
    }

    /// With `hold`, Jobs do not end from now on.
    pub(crate) fn hold_jobs(&self, hold: bool) {
        self.switches.hold_jobs.store(hold, Ordering::Relaxed);
    }

    /// With `fail`, Jobs fail from now on; otherwise they succeed.
    pub(crate) fn fail_jobs(&self, fail: bool) {
        self.switches.fail_jobs.store(fail, Ordering::Relaxed);
    }
}

/// Creates a ready pod that is named like its component, and has one port on the loopback address.
pub(crate) async fn create_ready_pod(
    namespace: &TestNamespace,
    component: Component,
    port_name: &str,
    port: u16,
) {
    let labels = operator::build::selector("acme", component);
    let labels: BTreeMap<_, _> = labels
        .split(',')
        .filter_map(|label| label.split_once('='))
        .collect();
    let name = component.name();
    let pod = json!({
        "metadata": { "name": name, "labels": labels },
        "spec": { "containers": [{
            "name": name,
            "image": name,
            "ports": [{ "name": port_name, "containerPort": port }],
        }] },
    });
    let pods = namespace.api::<Pod>();
    let pod: Pod = serde_json::from_value(pod).unwrap();
    pods.create(&PostParams::default(), &pod).await.unwrap();
    let status = Patch::Merge(json!({ "status": {
        "phase": "Running",
        "podIP": "127.0.0.1",
        "podIPs": [{ "ip": "127.0.0.1" }],
        "conditions": [{ "type": "Ready", "status": "True" }],
    } }));
    let params = PatchParams::default();
    pods.patch_status(&name, &params, &status).await.unwrap();
}

/// Watches all objects of a kind, and writes the status that `status` returns for each, if any.
fn update_status<K, S>(
    client: &Client,
    namespace: &str,
    status: impl Fn(&K) -> Option<S> + Send + Sync + 'static,
) -> BoxFuture<'static, ()>
where
    K: kube::Resource<DynamicType = (), Scope = kube::core::NamespaceResourceScope>
        + Clone
        + Debug
        + DeserializeOwned
        + Send
        + Sync
        + 'static,
    S: Serialize + Send,
{
    let api: Api<K> = Api::namespaced(client.clone(), namespace);
    let mut objects = watcher(api.clone(), watcher::Config::default())
        .default_backoff()
        .applied_objects()
        .boxed();
    async move {
        loop {
            let Ok(Some(object)) = objects.try_next().await else {
                continue;
            };
            if let Some(status) = status(&object) {
                let patch = Patch::Merge(json!({ "status": status }));
                // An error does not matter: the object may be gone, or the watch reports it again.
                let _ = api
                    .patch_status(&object.name_any(), &PatchParams::default(), &patch)
                    .await;
            }
        }
    }
    .boxed()
}

fn deployment_status(deployment: &Deployment) -> Option<DeploymentStatus> {
    let before = deployment.status.clone().unwrap_or_default();
    let replicas = deployment.spec.as_ref()?.replicas;
    let status = DeploymentStatus {
        observed_generation: deployment.metadata.generation,
        replicas,
        updated_replicas: replicas,
        ready_replicas: replicas,
        available_replicas: replicas,
        ..before.clone()
    };
    // The API server omits a count of 0.
    let counts = |status: &DeploymentStatus| {
        let counts = [
            status.replicas,
            status.updated_replicas,
            status.ready_replicas,
            status.available_replicas,
        ];
        (
            status.observed_generation,
            counts.map(|count| count.unwrap_or(0)),
        )
    };
    (counts(&status) != counts(&before)).then_some(status)
}

fn job_status(job: &Job, fails: bool) -> Option<JobStatus> {
    let conditions = job
        .status
        .as_ref()
        .and_then(|status| status.conditions.as_ref());
    if conditions.is_some_and(|conditions| !conditions.is_empty()) {
        return None;
    }
    let now = Time(Timestamp::from_millisecond(model::clock::now().get()).unwrap());
    let condition = |type_: &str, reason: &str| JobCondition {
        type_: type_.to_owned(),
        status: "True".to_owned(),
        reason: Some(reason.to_owned()),
        message: Some(format!("set by a test: {reason}")),
        last_transition_time: Some(now.clone()),
        last_probe_time: Some(now.clone()),
    };
    let conditions = if fails {
        vec![
            condition("FailureTarget", "BackoffLimitExceeded"),
            condition("Failed", "BackoffLimitExceeded"),
        ]
    } else {
        vec![
            condition("SuccessCriteriaMet", "CompletionsReached"),
            condition("Complete", "CompletionsReached"),
        ]
    };
    Some(JobStatus {
        start_time: Some(now.clone()),
        completion_time: (!fails).then(|| now.clone()),
        succeeded: (!fails).then_some(1),
        failed: fails.then_some(1),
        ready: Some(0),
        terminating: Some(0),
        uncounted_terminated_pods: Some(UncountedTerminatedPods::default()),
        conditions: Some(conditions),
        ..JobStatus::default()
    })
}

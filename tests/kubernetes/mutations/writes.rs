//! Watches a `ChatSystem` and its child objects in the API server, to see every write of the operator as soon as
//! it is done.

use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use testkit::kubernetes::{ApiServer, DEPLOYMENTS};
use tokio::sync::watch;
use tokio::task::JoinSet;

pub(super) const SYSTEMS: (&str, &str) = ("chatsystem.io/v1alpha1", "chatsystems");
const WATCHED: [(&str, &str); 11] = [
    SYSTEMS,
    ("v1", "serviceaccounts"),
    ("v1", "configmaps"),
    ("v1", "services"),
    ("networking.k8s.io/v1", "networkpolicies"),
    ("networking.k8s.io/v1", "ingresses"),
    ("policy/v1", "poddisruptionbudgets"),
    ("apps/v1", "deployments"),
    ("autoscaling/v2", "horizontalpodautoscalers"),
    ("batch/v1", "jobs"),
    ("batch/v1", "cronjobs"),
];

const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Stops watching when dropped.
pub(super) struct WriteWatcher {
    observed: Arc<watch::Sender<ObservedWrites>>,
    _watches: JoinSet<()>,
}

#[derive(Debug, Default)]
pub(super) struct ObservedWrites {
    /// The parts of each object that the operator writes, by kind and name.
    objects: BTreeMap<String, Value>,
    pub(super) count: usize,
    /// The latest state of the `ChatSystem`.
    pub(super) system: Value,
    /// The Deployments whose pod template did not change since the last call of
    /// `WriteWatcher::take_unchanged_deployments`, each with the lowest number of replicas it had since then.
    unchanged_deployments: BTreeMap<String, u64>,
}

impl WriteWatcher {
    pub(super) fn start(api: &Arc<ApiServer>) -> Self {
        let observed = Arc::new(watch::Sender::new(ObservedWrites::default()));
        let mut watches = JoinSet::new();
        for resource in WATCHED {
            watches.spawn(watch(Arc::clone(api), resource, Arc::clone(&observed)));
        }
        Self {
            observed,
            _watches: watches,
        }
    }

    pub(super) fn count(&self) -> usize {
        self.observed.borrow().count
    }

    /// Returns as soon as `condition` holds.
    pub(super) async fn wait_until(&self, condition: impl FnMut(&ObservedWrites) -> bool) {
        let mut observed = self.observed.subscribe();
        observed
            .wait_for(condition)
            .await
            .expect("`self` has the sender");
    }

    pub(super) fn system(&self) -> Value {
        self.observed.borrow().system.clone()
    }

    /// For each Deployment whose pod template did not change since the last call: the lowest number of replicas
    /// since then. So many pods must not have been replaced.
    pub(super) fn take_unchanged_deployments(&self) -> BTreeMap<String, u64> {
        let mut unchanged = BTreeMap::new();
        self.observed.send_modify(|observed| {
            unchanged = std::mem::take(&mut observed.unchanged_deployments);
            let deployments = observed.objects.iter().filter_map(|(key, deployment)| {
                Some((
                    key.strip_prefix("deployments/")?.to_owned(),
                    replicas(deployment),
                ))
            });
            observed.unchanged_deployments = deployments.collect();
        });
        unchanged
    }
}

fn replicas(deployment: &Value) -> u64 {
    deployment["spec"]["replicas"].as_u64().unwrap_or_default()
}

async fn watch(
    api: Arc<ApiServer>,
    resource: (&str, &str),
    observed: Arc<watch::Sender<ObservedWrites>>,
) {
    loop {
        // Repeated without limit, because the callers of `wait_until` have their own timeouts.
        let Ok(list) = api.get(resource).await else {
            tokio::time::sleep(RETRY_DELAY).await;
            continue;
        };
        let objects = list["items"].as_array().map_or(&[][..], Vec::as_slice);
        observed.send_modify(|observed| observed.record_list(resource.1, objects));
        let Ok(mut events) = api.watch(resource, &list).await else {
            continue;
        };
        while let Some(event) = events.next().await {
            let type_ = event["type"].as_str().unwrap_or_default();
            if type_ == "ERROR" {
                break;
            }
            observed.send_modify(|observed| {
                observed.record_event(resource.1, type_, &event["object"]);
            });
        }
    }
}

impl ObservedWrites {
    /// Whether the Deployments of the API and of all worker roles exist.
    pub(super) fn has_all_deployments(&self) -> bool {
        let is_deployment = |key: &&String| key.starts_with("deployments/");
        self.objects.keys().filter(is_deployment).count() == DEPLOYMENTS
    }

    pub(super) fn has_no_children(&self) -> bool {
        self.objects.keys().all(|key| key.starts_with(SYSTEMS.1))
    }

    /// Whether the operator has begun to apply the current specification.
    pub(super) fn is_observed(&self) -> bool {
        self.system["status"]["observedGeneration"] == self.system["metadata"]["generation"]
    }

    /// Whether the condition of this type has this reason, for the current specification.
    pub(super) fn has_reason(&self, type_: &str, reason: &str) -> bool {
        let conditions = self.system["status"]["conditions"].as_array();
        let mut conditions = conditions.into_iter().flatten();
        self.is_observed()
            && conditions
                .any(|condition| condition["type"] == type_ && condition["reason"] == reason)
    }

    /// Whether the system is ready and no rollout is in progress.
    pub(super) fn is_rolled_out(&self) -> bool {
        self.has_reason("Ready", "AllReady") && self.has_reason("Progressing", "RolloutComplete")
    }

    /// Records a complete list of the objects of a kind. Some may have been deleted since the last watch ended.
    fn record_list(&mut self, kind: &str, objects: &[Value]) {
        let is_listed = |name: &str| {
            let mut objects = objects.iter();
            objects.any(|object| object["metadata"]["name"] == name)
        };
        let deleted = self.objects.keys().filter_map(|key| {
            let (its_kind, name) = key.split_once('/')?;
            (its_kind == kind && !is_listed(name)).then(|| name.to_owned())
        });
        for name in deleted.collect::<Vec<_>>() {
            self.record_deletion(kind, &name);
        }
        for object in objects {
            self.record_event(kind, "ADDED", object);
        }
    }

    fn record_deletion(&mut self, kind: &str, name: &str) {
        self.objects.remove(&format!("{kind}/{name}"));
        self.unchanged_deployments.remove(name);
        // The operator never deletes a `ChatSystem`, so this is not one of its writes.
        self.count += usize::from(kind != SYSTEMS.1);
    }

    fn record_event(&mut self, kind: &str, type_: &str, object: &Value) {
        let is_system = kind == SYSTEMS.1;
        if !is_system && object["metadata"]["ownerReferences"][0]["kind"] != "ChatSystem" {
            return;
        }
        let name = object["metadata"]["name"].as_str().unwrap_or_default();
        if is_system {
            self.system = object.clone();
        }
        if type_ == "DELETED" {
            self.record_deletion(kind, name);
            return;
        }
        let now = match is_system {
            // The test itself writes the specification.
            true => json!({ "status": object["status"] }),
            false => written_by_operator(object),
        };
        let before = self.objects.insert(format!("{kind}/{name}"), now.clone());
        if before.as_ref() == Some(&now) {
            return;
        }
        self.count += 1;
        if kind == "deployments" {
            self.record_deployment(name, before.as_ref(), &now);
        }
    }

    fn record_deployment(&mut self, name: &str, before: Option<&Value>, now: &Value) {
        let has_same_template =
            before.is_some_and(|before| before["spec"]["template"] == now["spec"]["template"]);
        match self.unchanged_deployments.get_mut(name) {
            Some(fewest) if has_same_template => *fewest = (*fewest).min(replicas(now)),
            _ => {
                self.unchanged_deployments.remove(name);
            }
        }
    }
}

/// The object without its status, and without what others write to it.
fn written_by_operator(object: &Value) -> Value {
    let mut object = object.clone();
    if let Some(object) = object.as_object_mut() {
        object.remove("status");
    }
    if let Some(metadata) = object["metadata"].as_object_mut() {
        for field in ["resourceVersion", "managedFields", "generation"] {
            metadata.remove(field);
        }
    }
    if let Some(annotations) = object["metadata"]["annotations"].as_object_mut() {
        annotations.remove("deployment.kubernetes.io/revision");
    }
    object
}

#[test]
fn only_changes_by_the_operator_count_as_writes() {
    let deployment = |replicas: u64, image: &str, ready: u64| {
        let owner = json!({ "kind": "ChatSystem" });
        json!({
            "metadata": { "name": "acme-api", "ownerReferences": [owner], "resourceVersion": ready.to_string() },
            "spec": { "replicas": replicas, "template": { "image": image } },
            "status": { "readyReplicas": ready },
        })
    };
    let mut observed = ObservedWrites::default();
    let kind = "deployments";
    observed.record_event(kind, "ADDED", &deployment(2, "a", 0));
    assert_eq!(observed.count, 1);
    observed.record_event(kind, "MODIFIED", &deployment(2, "a", 2));
    assert_eq!(observed.count, 1, "only the status changed");
    observed
        .unchanged_deployments
        .insert("acme-api".to_owned(), 2);
    observed.record_event(kind, "MODIFIED", &deployment(1, "a", 2));
    assert_eq!(
        (observed.count, observed.unchanged_deployments["acme-api"]),
        (2, 1),
        "the Deployment was scaled"
    );
    observed.record_event(kind, "MODIFIED", &deployment(1, "b", 2));
    assert_eq!(
        (observed.count, observed.unchanged_deployments.len()),
        (3, 0),
        "the pods are replaced"
    );
    observed.record_event(kind, "DELETED", &deployment(1, "b", 2));
    assert_eq!(observed.count, 4);
    observed.record_list(kind, &[deployment(1, "b", 2)]);
    assert!(!observed.has_no_children());
    observed.record_list(kind, &[]);
    assert!(
        observed.has_no_children(),
        "the Deployment was deleted between two watches"
    );
}

#[test]
fn objects_with_another_owner_do_not_count_as_writes() {
    let job = json!({ "metadata": { "name": "acme-audit-1", "ownerReferences": [{ "kind": "CronJob" }] } });
    let mut observed = ObservedWrites::default();
    observed.record_event("jobs", "ADDED", &job);
    assert_eq!(observed.count, 0);
}

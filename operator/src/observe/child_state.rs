//! The current state of a child object, reduced to what the operator needs. It is kept small
//! because each system has about twenty children.

mod cron_jobs;
mod schedule;

pub use cron_jobs::CronJobFacts;
pub(super) use cron_jobs::cron_job_facts;

use crate::build::{APPLIED_HASH, CHECKSUM, MANAGER, system_labels};
use crate::crd::ChatSystem;
use crate::kinds::Kind;
use crate::names::Component;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::networking::v1::Ingress;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{
    ManagedFieldsEntry, ObjectMeta, OwnerReference,
};
use k8s_openapi::jiff::Timestamp;
use kube::Resource;
use serde_json::Value;
use std::collections::BTreeMap;
use std::collections::hash_map::DefaultHasher;
use std::hash::{Hash, Hasher};

/// Identifies a child of a system.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ChildId {
    pub kind: Kind,
    pub name: String,
}

impl ChildId {
    /// Identifies the child that a document describes.
    pub fn of(document: &Value) -> Self {
        let name = document["metadata"]["name"].as_str();
        Self {
            kind: Kind::of(document).expect("Kind contains every kind that is built"),
            name: name.unwrap_or_default().to_owned(),
        }
    }
}

/// The current state of the children of one system.
pub type ChildStates = BTreeMap<ChildId, ChildState>;

/// The current state of a child.
#[derive(Clone, Debug, PartialEq)]
pub struct ChildState {
    pub resource_version: String,
    /// A checksum of the names of the fields that the operator manages (`managed_fields_hash`). It
    /// changes when another field manager takes over one of them, including labels and annotations.
    pub managed_fields_hash: Option<u64>,
    /// The annotation `build::APPLIED_HASH`.
    pub applied_hash: Option<String>,
    /// The annotation `build::CHECKSUM`, which only the migration Job has.
    pub checksum: Option<String>,
    pub facts: Facts,
}

/// The parts of a child's specification and status that the operator uses.
#[derive(Clone, Debug, PartialEq)]
pub enum Facts {
    None,
    Deployment(DeploymentFacts),
    Job(JobFacts),
    CronJob(CronJobFacts),
    Ingress {
        /// Whether an ingress controller has reported an address for it.
        has_address: bool,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeploymentFacts {
    pub desired: i32,
    pub replicas: i32,
    pub updated: i32,
    pub ready: i32,
    pub available: i32,
    /// The Deployment controller has seen the newest specification.
    pub is_observed: bool,
    /// The image of the first container in the pod template.
    pub image: String,
    /// The annotation `build::CHECKSUM` of the pod template, which changes with the Secrets of the
    /// pods.
    pub checksum: Option<String>,
    /// Why Kubernetes refuses to create pods, for example because of a quota.
    pub refusal: Option<String>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum JobFacts {
    Unfinished {
        /// Whether it has a pod that has not ended.
        has_pod: bool,
        /// When it started, if its program is running.
        running_since: Option<Timestamp>,
    },
    Complete {
        at: Option<Timestamp>,
        message: String,
    },
    Failed {
        at: Option<Timestamp>,
        message: String,
    },
}

impl DeploymentFacts {
    /// The image without the name of the program, the tag and the digest.
    pub fn registry(&self) -> Option<&str> {
        self.image.rsplit_once('/').map(|(registry, _)| registry)
    }

    pub fn digest(&self) -> Option<&str> {
        self.image.split_once('@').map(|(_, digest)| digest)
    }

    /// The tag of the image, which can have a digest after it.
    pub fn version(&self) -> Option<&str> {
        let image = self.image.split('@').next()?;
        image.rsplit_once(':').map(|(_, tag)| tag)
    }
}

impl ChildState {
    pub(super) fn new(meta: &ObjectMeta, facts: Facts) -> Self {
        let annotation = |name: &str| meta.annotations.as_ref()?.get(name).cloned();
        Self {
            resource_version: meta.resource_version.clone().unwrap_or_default(),
            managed_fields_hash: managed_fields_hash(meta),
            applied_hash: annotation(APPLIED_HASH),
            checksum: annotation(CHECKSUM),
            facts,
        }
    }

    /// Whether the system has to be reconciled after the change since `before`. The times of a
    /// CronJob's runs do not matter, because they are only used for metrics. Neither do fields that
    /// other field managers own, nor `applied_hash`: two operators of different versions would
    /// overwrite each other without a pause.
    pub fn needs_reconcile(&self, before: &Self) -> bool {
        let relevant = |state: &Self| Self {
            resource_version: String::new(),
            applied_hash: None,
            checksum: None,
            facts: match &state.facts {
                Facts::CronJob(_) => Facts::None,
                other => other.clone(),
            },
            managed_fields_hash: state.managed_fields_hash,
        };
        relevant(self) != relevant(before)
    }
}

/// A checksum of the fields that the API server lists as managed by the operator.
///
/// Generations and resourceVersions cannot be used to notice changes: scaling changes the
/// generation of a Deployment, some kinds have no generation, and the resourceVersion of an
/// autoscaler changes with its status all the time.
pub fn managed_fields_hash(meta: &ObjectMeta) -> Option<u64> {
    let mut hasher = DefaultHasher::new();
    let fields = managed_fields(meta)?.map(Value::to_string);
    fields.hash(&mut hasher);
    Some(hasher.finish())
}

/// Whether the operator has set the class of this Ingress.
pub fn manages_ingress_class(meta: &ObjectMeta) -> bool {
    let fields = managed_fields(meta).flatten();
    fields.is_some_and(|fields| !fields["f:spec"]["f:ingressClassName"].is_null())
}

/// The fields that the operator manages. The outer `None` means that the operator has never applied
/// the object.
fn managed_fields(meta: &ObjectMeta) -> Option<Option<&Value>> {
    let entry = managed_fields_entry(meta)?;
    Some(entry.fields_v1.as_ref().map(|fields| &fields.0))
}

/// The operator's entry in managedFields.
fn managed_fields_entry(meta: &ObjectMeta) -> Option<&ManagedFieldsEntry> {
    meta.managed_fields.iter().flatten().find(|entry| {
        entry.manager.as_deref() == Some(MANAGER)
            && entry.operation.as_deref() == Some("Apply")
            && entry.subresource.as_deref().unwrap_or_default().is_empty()
    })
}

/// The ChatSystem that owns the object.
pub fn owner(meta: &ObjectMeta) -> Option<&OwnerReference> {
    let owners = meta.owner_references.iter().flatten();
    owners.into_iter().find(|owner| {
        owner.controller == Some(true)
            && owner.kind == ChatSystem::kind(&())
            && owner.api_version == ChatSystem::api_version(&())
    })
}

/// Whether a system may write an object with this metadata: it owns the object, or the object has
/// the labels that the operator and the chart `chat-system` give to the children of a system with
/// this name.
pub fn belongs_to(meta: &ObjectMeta, uid: &str, name: &str) -> bool {
    let has = |(label, value): (&str, &str)| {
        let labels = meta.labels.as_ref();
        labels
            .and_then(|labels| labels.get(label))
            .map(String::as_str)
            == Some(value)
    };
    owner(meta).is_some_and(|owner| owner.uid == uid) || system_labels(name).into_iter().all(has)
}

/// What is known about the Deployment of a component. `None` if it does not exist.
pub fn find_deployment<'a>(
    children: &'a ChildStates,
    system: &str,
    component: Component,
) -> Option<&'a DeploymentFacts> {
    let child = ChildId {
        kind: Kind::Deployment,
        name: component.object_name(system),
    };
    match &children.get(&child)?.facts {
        Facts::Deployment(facts) => Some(facts),
        _ => None,
    }
}

pub(super) fn deployment_facts(deployment: &Deployment) -> Facts {
    let spec = deployment.spec.as_ref();
    let status = deployment.status.clone().unwrap_or_default();
    let pod = spec.and_then(|spec| spec.template.spec.as_ref());
    let image = pod.and_then(|pod| pod.containers.first()?.image.clone());
    let checksum = spec.and_then(|spec| {
        let annotations = spec.template.metadata.as_ref()?.annotations.as_ref()?;
        annotations.get(CHECKSUM).cloned()
    });
    let mut conditions = status.conditions.iter().flatten();
    let refusal = conditions
        .find(|condition| condition.type_ == "ReplicaFailure" && condition.status == "True")
        .and_then(|condition| condition.message.as_deref())
        .map(without_pod_name);
    Facts::Deployment(DeploymentFacts {
        desired: spec.and_then(|spec| spec.replicas).unwrap_or(1),
        replicas: status.replicas.unwrap_or(0),
        updated: status.updated_replicas.unwrap_or(0),
        ready: status.ready_replicas.unwrap_or(0),
        available: status.available_replicas.unwrap_or(0),
        is_observed: status.observed_generation >= deployment.metadata.generation,
        image: image.unwrap_or_default(),
        checksum,
        refusal: refusal.map(str::to_owned),
    })
}

/// Removes the beginning of messages like `pods "acme-api-5d4f8-x2b7k" is forbidden: failed quota`.
/// The name differs with each attempt to create a pod.
pub(super) fn without_pod_name(message: &str) -> &str {
    let refusal = message.split_once("\" is forbidden: ");
    refusal.map_or(message, |(_, refusal)| refusal)
}

pub(super) fn job_facts(job: &Job) -> Facts {
    let status = job.status.as_ref();
    let mut conditions = status
        .and_then(|status| status.conditions.as_ref())
        .into_iter()
        .flatten()
        .filter(|condition| condition.status == "True");
    let ended = conditions.find_map(|condition| {
        let at = condition.last_transition_time.as_ref().map(|time| time.0);
        let message = condition.message.clone().unwrap_or_default();
        match condition.type_.as_str() {
            "Complete" => Some(JobFacts::Complete { at, message }),
            "Failed" => Some(JobFacts::Failed { at, message }),
            _ => None,
        }
    });
    let status = job.status.clone().unwrap_or_default();
    let started = status.start_time.map(|time| time.0);
    Facts::Job(ended.unwrap_or(JobFacts::Unfinished {
        has_pod: status.active > Some(0),
        running_since: started.filter(|_| status.ready > Some(0)),
    }))
}

pub(super) fn ingress_facts(ingress: &Ingress) -> Facts {
    let status = ingress.status.as_ref();
    let balancer = status.and_then(|status| status.load_balancer.as_ref());
    let addresses = balancer.and_then(|balancer| balancer.ingress.as_ref());
    Facts::Ingress {
        has_address: addresses.is_some_and(|addresses| !addresses.is_empty()),
    }
}

//! The specification that all pods of a system share.

use super::descriptions::remove_inner_descriptions;
use super::reserved;
use k8s_openapi::api::core::v1::{
    Affinity, Container, EnvVar, LocalObjectReference, PodSecurityContext, Toleration,
    TopologySpreadConstraint, Volume, VolumeMount,
};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::KubeSchema;
use schemars::{JsonSchema, Schema};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use strum::Display;

/// Source of the images.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct Image {
    /// The images are REGISTRY/chat-api:VERSION and REGISTRY/chat-worker:VERSION.
    #[schemars(
        length(min = 1, max = 253),
        regex(pattern = r"^[a-z0-9]([-._/:a-z0-9]*[a-z0-9])?$")
    )]
    pub registry: String,
    /// Digests of the images of `version`. Absent: the registry decides which images the tag stands for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub digests: Option<ImageDigests>,
    /// Pull policy: IfNotPresent, Always or Never.
    pub pull_policy: PullPolicy,
    /// Secrets with credentials for the registry.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8))]
    pub pull_secrets: Vec<LocalObjectReference>,
}

impl Default for Image {
    fn default() -> Self {
        Self {
            registry: "ghcr.io/chatsystem".to_owned(),
            digests: None,
            pull_policy: PullPolicy::default(),
            pull_secrets: Vec::new(),
        }
    }
}

/// Digests of the images.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct ImageDigests {
    /// Digest of chat-api, such as sha256:1f2e...
    #[schemars(length(max = 71), regex(pattern = r"^sha256:[0-9a-f]{64}$"))]
    pub api: String,
    /// Digest of chat-worker.
    #[schemars(length(max = 71), regex(pattern = r"^sha256:[0-9a-f]{64}$"))]
    pub worker: String,
}

#[derive(
    JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, Display,
)]
pub enum PullPolicy {
    #[default]
    IfNotPresent,
    Always,
    Never,
}

#[derive(
    JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, Display,
)]
#[strum(serialize_all = "lowercase")]
pub enum LogLevel {
    Error,
    Warn,
    #[default]
    Info,
    Debug,
    Trace,
}

/// Settings for all pods, including those of jobs.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct PodTemplate {
    /// Additional labels.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(transform = reserved::restrict_keys)]
    pub labels: BTreeMap<String, String>,
    /// Additional annotations.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(transform = reserved::restrict_keys)]
    pub annotations: BTreeMap<String, String>,
    #[serde(flatten)]
    pub placement: Placement,
    /// The PriorityClass.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub priority_class_name: Option<String>,
    /// Security settings of the pods, as in a pod. Absent fields: no root, and the seccomp profile of the runtime. The containers of the programs have no capabilities and cannot write to their file systems.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(transform = remove_inner_descriptions)]
    pub security_context: Option<PodSecurityContext>,
    /// Further containers, as in a pod. Each ends before the program starts or, with restartPolicy Always, runs beside it, also in Jobs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), transform = remove_inner_descriptions)]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub init_containers: Vec<Container>,
    /// Further volumes, as in a pod.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), transform = reserved::restrict_volumes)]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub volumes: Vec<Volume>,
    /// Where the programs see these volumes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), transform = remove_inner_descriptions)]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["mountPath".into()]))]
    pub volume_mounts: Vec<VolumeMount>,
    /// Other settings (CHAT_..) for all programs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), transform = reserved::restrict_settings)]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub env: Vec<EnvVar>,
}

/// The nodes that pods run on. What the API or a role of workers sets replaces the same field of
/// `podTemplate`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Placement {
    /// Required labels of the nodes. Absent in api or workers: as in podTemplate.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub node_selector: BTreeMap<String, String>,
    /// Node taints to tolerate. Absent in api or workers: as in podTemplate.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), transform = remove_inner_descriptions)]
    pub tolerations: Vec<Toleration>,
    /// Preferred or required nodes. Absent in api or workers: as in podTemplate. Absent there or empty: long-running pods of a component prefer nodes without another pod of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(transform = remove_inner_descriptions)]
    pub affinity: Option<Affinity>,
    /// Distribution of a component's pods. Absent in api or workers: as in podTemplate. Absent there: the scheduler's default, over nodes and zones. A constraint without a selector counts the pods of its own component.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8), transform = remove_inner_descriptions)]
    pub topology_spread_constraints: Option<Vec<TopologySpreadConstraint>>,
}

impl Placement {
    /// The fields that are set, and the others of `all_pods`.
    pub fn or(&self, all_pods: &Self) -> Self {
        let set = |is_set: bool| if is_set { self } else { all_pods };
        Self {
            node_selector: set(!self.node_selector.is_empty()).node_selector.clone(),
            tolerations: set(!self.tolerations.is_empty()).tolerations.clone(),
            affinity: set(self.affinity.is_some()).affinity.clone(),
            topology_spread_constraints: set(self.topology_spread_constraints.is_some())
                .topology_spread_constraints
                .clone(),
        }
    }
}

/// Protection from evictions, for example while nodes are drained.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct DisruptionBudget {
    /// How many pods of a component may be evicted at the same time: a number, or a percentage that is rounded up.
    #[schemars(transform = restrict_max_unavailable)]
    pub max_unavailable: IntOrString,
}

impl Default for DisruptionBudget {
    fn default() -> Self {
        Self {
            max_unavailable: IntOrString::Int(1),
        }
    }
}

/// Refuses 0, which would keep nodes from being drained.
fn restrict_max_unavailable(schema: &mut Schema) {
    schema.insert("minimum".to_owned(), 1.into());
    schema.insert("maximum".to_owned(), 1_000.into());
    schema.insert("pattern".to_owned(), "^([1-9][0-9]?|100)%$".into());
}

/// ServiceAccounts of the pods. They have no token and no rights.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct ServiceAccount {
    /// Annotations of the ServiceAccounts, such as a cloud role.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(transform = reserved::restrict_keys)]
    pub annotations: BTreeMap<String, String>,
}

//! The status of a system, including what the operator has to remember to scale its workers.

use super::Role;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Observed state.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ChatSystemStatus {
    /// Generation of the specification that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The version that all pods run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// External URL of the API.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// Estimated number of commands waiting in the queues of all roles, two significant digits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backlog: Option<i64>,
    /// Pods of all worker roles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worker_replicas: Option<i32>,
    /// The pods of the API.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api: Option<ApiStatus>,
    /// The workers of each role.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["role".into()]))]
    pub workers: Vec<WorkerStatus>,
    /// Available, Ready, Progressing, Reconciling, Stalled, MigrationsApplied, BackendsReady, QueueMetricsAvailable, DeadLetters, DatabaseWentBack, QueuesReplicated.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
}

/// The pods of the API.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ApiStatus {
    /// Pod count.
    pub replicas: i32,
    /// Ready pod count.
    pub ready_replicas: i32,
    /// Label selector of the pods, for `kubectl get pods -l`.
    pub selector: String,
}

/// The workers of one role.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct WorkerStatus {
    /// chats, messages, indexing or webhooks.
    pub role: Role,
    /// Pod count.
    pub replicas: i32,
    /// Ready pod count.
    pub ready_replicas: i32,
    /// Desired pod count.
    pub desired_replicas: i32,
    /// Estimated number of commands waiting in the role's queues, two significant digits. Absent: unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backlog: Option<i64>,
    /// Reason for desiredReplicas.
    pub reason: String,
    /// Time of the last scaling.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_scale_time: Option<Time>,
    /// Since when fewer pods suffice.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub low_since: Option<Time>,
    /// Most pods needed since lowSince.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub low_peak: Option<i32>,
    /// Commands per second that one ready pod finishes under load, as measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ack_rate_per_replica: Option<i32>,
    /// Measurement time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ack_rate_time: Option<Time>,
}

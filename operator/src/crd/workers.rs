//! The specification of the workers and CronJobs.

use super::Placement;
use super::reserved;
use super::schedule::restrict_schedule;
use k8s_openapi::api::core::v1::{EnvVar, ResourceRequirements};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What a worker does.
#[derive(
    JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash,
)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    Chats,
    Messages,
    Indexing,
    Webhooks,
}

impl Role {
    pub const ALL: [Self; 4] = [Self::Chats, Self::Messages, Self::Indexing, Self::Webhooks];

    /// The name of the role in `chat-worker run --role` and in the names of objects.
    pub fn name(self) -> &'static str {
        match self {
            Self::Chats => "chats",
            Self::Messages => "messages",
            Self::Indexing => "indexing",
            Self::Webhooks => "webhooks",
        }
    }
}

/// The roles of workers.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct Workers {
    /// Store chats.
    pub chats: Worker,
    /// Store messages and check the journal.
    pub messages: Worker,
    /// Write stored data to the search index.
    pub indexing: Worker,
    /// Send changes to webhooks. They have no queue, so minReplicas is the number of pods.
    pub webhooks: Worker,
    /// CPU and memory of a pod of a Job, and of a role without resources of its own. Absent: requests of 100m and 128Mi, a limit of 512Mi.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,
}

impl Workers {
    pub fn role(&self, role: Role) -> &Worker {
        match role {
            Role::Chats => &self.chats,
            Role::Messages => &self.messages,
            Role::Indexing => &self.indexing,
            Role::Webhooks => &self.webhooks,
        }
    }
}

/// One role of workers.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Worker {
    /// Number of pods, by length of the role's queues.
    #[serde(default)]
    pub autoscaling: QueueScaling,
    /// CPU and memory of a pod. Absent: those of `workers`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,
    #[serde(flatten)]
    pub placement: Placement,
    /// Other settings of chat-worker (CHAT_..); see `chat-worker --help`. They override podTemplate.env.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), transform = reserved::restrict_settings)]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub env: Vec<EnvVar>,
}

/// Number of workers by queue length. Equal bounds keep it constant.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("self.minReplicas <= self.maxReplicas")
    .message("minReplicas must not exceed maxReplicas")
    .field_path(".minReplicas"))]
pub struct QueueScaling {
    /// Minimum pod count.
    #[serde(default = "min_replicas")]
    #[schemars(range(min = 0, max = 1000))]
    pub min_replicas: i32,
    /// Maximum pod count.
    #[serde(default = "max_replicas")]
    #[schemars(range(min = 1, max = 1000))]
    pub max_replicas: i32,
    /// Waiting commands per pod. A command larger than 500 bytes counts as several.
    #[serde(default = "backlog_per_replica")]
    #[schemars(range(min = 1, max = 10_000_000))]
    pub backlog_per_replica: i32,
    /// How long a command may wait to be processed. Replaces backlogPerReplica once the operator has measured how many commands a pod processes per second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 5, max = 86_400))]
    pub target_delay_seconds: Option<i32>,
    /// How long fewer pods must suffice before the role is scaled down.
    #[serde(default = "scale_down_stabilization_seconds")]
    #[schemars(range(min = 0, max = 3600))]
    pub scale_down_stabilization_seconds: i32,
}

impl Default for QueueScaling {
    fn default() -> Self {
        Self {
            min_replicas: min_replicas(),
            max_replicas: max_replicas(),
            backlog_per_replica: backlog_per_replica(),
            target_delay_seconds: None,
            scale_down_stabilization_seconds: scale_down_stabilization_seconds(),
        }
    }
}

fn min_replicas() -> i32 {
    1
}

fn max_replicas() -> i32 {
    5
}

fn backlog_per_replica() -> i32 {
    5_000
}

fn scale_down_stabilization_seconds() -> i32 {
    300
}

/// Folds counts, purges deleted data and explains gaps.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct Reconciliation {
    /// Schedule of the CronJob, in UTC.
    #[schemars(transform = restrict_schedule)]
    pub schedule: String,
    /// If true, it does not run.
    pub suspend: bool,
}

impl Default for Reconciliation {
    fn default() -> Self {
        Self {
            schedule: "* * * * *".to_owned(),
            suspend: false,
        }
    }
}

/// Recounts everything and compares the search index with the database.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct Audit {
    /// Schedule of the CronJob, in UTC.
    #[schemars(transform = restrict_schedule)]
    pub schedule: String,
    /// If true, it does not run.
    pub suspend: bool,
}

impl Default for Audit {
    fn default() -> Self {
        Self {
            schedule: "23 3 * * *".to_owned(),
            suspend: false,
        }
    }
}

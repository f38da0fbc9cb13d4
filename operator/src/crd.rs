//! The resource `ChatSystem`: its specification with defaults and bounds, and its status.
//! `application` contains the other resource, `ChatApplication`.
//!
//! The schemas in `crds/chatsystem.yaml` are generated from here. With them, the API server checks
//! bounds, patterns and CEL rules. `validate` checks what the schema cannot, such as references to
//! Secrets. Within `v1alpha1`, only optional fields are added, and no default changes.

#![expect(
    unreachable_pub,
    reason = "the derive macro of KubeSchema repeats each type inside a function"
)]

mod api;
mod application;
mod backends;
mod descriptions;
mod exposure;
mod journal;
mod maintenance;
mod pods;
mod quantities;
mod reserved;
mod schedule;
mod status;
mod workers;

pub use api::{Api, ApiAutoscaling, Auth, AuthMode, Files, RateLimit};
pub use application::{
    ApplicationIdentity, ApplicationRateLimit, ChatApplication, ChatApplicationSpec,
    ChatApplicationStatus, DeletionPolicy, Quota,
};
pub use backends::{
    Elasticsearch, Mysql, Numbering, NumberingMode, Rabbitmq, Redis, S3, SecretKey, Tls, TlsMode,
};
pub use exposure::{
    Exposure, ExposureType, HttpRoute, Ingress, Monitoring, NetworkPolicy, ParentReference,
    PodMonitor, Service, ServiceType,
};
pub use journal::{Journal, JournalSize};
pub use maintenance::{MaintenanceWindow, Weekday};
pub use pods::{
    DisruptionBudget, Image, ImageDigests, LogLevel, Placement, PodTemplate, PullPolicy,
    ServiceAccount,
};
pub use reserved::{OPERATOR_SETTINGS, RESERVED_PREFIXES, SECRETS_VOLUME};
pub use status::{ApiStatus, ChatSystemStatus, WorkerStatus};
pub use workers::{Audit, QueueScaling, Reconciliation, Role, Worker, Workers};

use kube::{CustomResource, KubeSchema};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Desired state of the system. Only version and the references to the four servers are required.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "chatsystem.io",
    version = "v1alpha1",
    kind = "ChatSystem",
    namespaced,
    shortname = "chat",
    category = "chat",
    status = "ChatSystemStatus",
    derive = "PartialEq",
    doc = "A multi-tenant chat: an HTTP API and workers on MySQL, Redis, RabbitMQ and Elasticsearch.",
    scale(
        spec_replicas_path = ".spec.api.replicas",
        status_replicas_path = ".status.api.replicas",
        label_selector_path = ".status.api.selector"
    ),
    printcolumn(
        name = "Available",
        type_ = "string",
        json_path = ".status.conditions[?(@.type=='Available')].status",
        description = "Whether users are served"
    ),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = ".status.conditions[?(@.type=='Ready')].status",
        description = "Whether everything is as specified"
    ),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = ".status.conditions[?(@.type=='Ready')].reason",
        description = "The reason for Ready"
    ),
    printcolumn(
        name = "Version",
        type_ = "string",
        json_path = ".status.version",
        description = "The version that all pods run"
    ),
    printcolumn(
        name = "API",
        type_ = "integer",
        json_path = ".status.api.readyReplicas",
        description = "Pods of the API that are ready"
    ),
    printcolumn(
        name = "Workers",
        type_ = "integer",
        json_path = ".status.workerReplicas",
        description = "Pods of all worker roles"
    ),
    printcolumn(
        name = "Backlog",
        type_ = "integer",
        json_path = ".status.backlog",
        description = "Estimated number of commands waiting in the queues, two significant digits"
    ),
    printcolumn(
        name = "URL",
        type_ = "string",
        json_path = ".status.url",
        description = "External URL of the API"
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    ),
    validation = Rule::new("self.metadata.name.size() <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')")
        .message("metadata.name must be a DNS label of at most 40 characters that starts with a letter: child objects are named after it")
)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = quantities::restrict_quantities)]
#[x_kube(validation = Rule::new("self.version == oldSelf.version || !has(self.image.digests) || !has(oldSelf.image.digests) || self.image.digests.api != oldSelf.image.digests.api || self.image.digests.worker != oldSelf.image.digests.worker")
    .message("image.digests are those of the previous version; change or remove them together with version")
    .field_path(".image.digests"))]
#[x_kube(validation = Rule::new("!self.journal.enabled || self.workers.messages.autoscaling.minReplicas > 0")
    .message("minReplicas must be at least 1 while the journal is enabled: these workers notice and replay what the database has lost")
    .field_path(".workers.messages.autoscaling.minReplicas"))]
pub struct ChatSystemSpec {
    /// Tag of the images chat-api and chat-worker. It is independent of the operator's version: change it to upgrade.
    #[schemars(
        length(min = 1, max = 128),
        regex(pattern = r"^[A-Za-z0-9_][A-Za-z0-9._-]*$")
    )]
    pub version: String,
    /// Source of the images.
    #[serde(default)]
    pub image: Image,
    /// If true, only the number of workers and the status are updated; before the first installation, nothing is created.
    #[serde(default)]
    pub paused: bool,
    /// If true, no pods run until it is false again. The data on the servers is kept. It has no effect while the system is paused.
    #[serde(default)]
    pub hibernate: bool,
    /// When new versions are rolled out, and pods that a new operator builds differently. Absent: at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maintenance_window: Option<MaintenanceWindow>,
    /// If true, the migration may take over a database that belongs to another ChatSystem; otherwise it fails. Set it back to false afterwards.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub adopt_database: bool,
    /// Log level of the programs: Error, Warn, Info, Debug or Trace.
    #[serde(default)]
    pub log_level: LogLevel,
    /// Prefix of the keys in Redis and of the search index. Cannot be changed. The database and the virtual host are part of the addresses.
    #[serde(default = "data_prefix")]
    #[schemars(length(min = 1, max = 30), regex(pattern = r"^[a-z][a-z0-9-]*$"))]
    #[x_kube(validation = Rule::new("self == oldSelf").message("dataPrefix is immutable: keys in Redis and the search index use it"))]
    pub data_prefix: String,
    /// How numbers are allocated.
    #[serde(default)]
    pub numbering: Numbering,
    /// The number of partitions: groups of applications that have their own queues and are stored in parallel. 1, 2, 4, 8, 16, 32 or 64. Can only be raised.
    #[serde(default = "partitions")]
    #[x_kube(validation = Rule::new("self in [1, 2, 4, 8, 16, 32, 64]").message("partitions must be 1, 2, 4, 8, 16, 32 or 64"))]
    #[x_kube(validation = Rule::new("self >= oldSelf").message("partitions cannot be lowered: no worker would consume the other queues"))]
    pub partitions: i32,
    /// The journal, from which messages come back that the database loses in a failover or a restore.
    #[serde(default)]
    pub journal: Journal,
    /// The database: MySQL 8.0.17 or later, MariaDB 10.6 or later, or Vitess.
    pub mysql: Mysql,
    /// Redis 7 or later, or Valkey.
    pub redis: Redis,
    /// RabbitMQ 3.10 or later with its management plugin.
    pub rabbitmq: Rabbitmq,
    /// Elasticsearch 8 or 9.
    pub elasticsearch: Elasticsearch,
    /// S3 or a compatible server, for files. Absent: uploads are refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub s3: Option<S3>,
    /// The HTTP API.
    #[serde(default)]
    pub api: Api,
    /// The workers, which store and index data.
    #[serde(default)]
    pub workers: Workers,
    /// Internal networks that webhooks may reach, also by http, such as 10.20.0.0/16. Every tenant can send requests to them. Empty: only public addresses, by https.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        length(max = 64),
        inner(length(max = 49), regex(pattern = r"^[0-9a-fA-F:.]+(/[0-9]{1,3})?$"))
    )]
    pub webhook_networks: Vec<String>,
    /// The CronJob that folds counts, purges deleted data and explains gaps.
    #[serde(default)]
    pub reconciliation: Reconciliation,
    /// The CronJob that recounts everything and compares the search index with the database.
    #[serde(default)]
    pub audit: Audit,
    /// The Service of the API.
    #[serde(default)]
    pub service: Service,
    /// Access to the API from outside the cluster.
    #[serde(default)]
    pub exposure: Exposure,
    /// Network policies.
    #[serde(default)]
    pub network_policy: NetworkPolicy,
    /// Metrics collection.
    #[serde(default)]
    pub monitoring: Monitoring,
    /// Labels of all objects that the operator creates, including pods and Jobs. A field for one kind of object overrides them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(transform = reserved::restrict_keys)]
    pub common_labels: BTreeMap<String, String>,
    /// Annotations of the same objects.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(transform = reserved::restrict_keys)]
    pub common_annotations: BTreeMap<String, String>,
    /// Settings for all pods.
    #[serde(default)]
    pub pod_template: PodTemplate,
    /// Protection of the pods from evictions.
    #[serde(default)]
    pub pod_disruption_budget: DisruptionBudget,
    /// ServiceAccounts of the pods.
    #[serde(default)]
    pub service_account: ServiceAccount,
}

impl ChatSystemSpec {
    /// Whether no pods are to run.
    pub fn is_hibernating(&self) -> bool {
        self.hibernate && !self.paused
    }
}

fn partitions() -> i32 {
    model::Partitions::DEFAULT.count().cast_signed()
}

fn data_prefix() -> String {
    "chat".to_owned()
}

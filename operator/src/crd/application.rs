//! The resource `ChatApplication`: an application in a ChatSystem, with its key in a Secret.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Desired state of the application.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "chatsystem.io",
    version = "v1alpha1",
    kind = "ChatApplication",
    namespaced,
    shortname = "chatapp",
    category = "chat",
    status = "ChatApplicationStatus",
    derive = "PartialEq",
    doc = "An application in a ChatSystem. The Secret NAME-credentials contains its URL, its token and its key.",
    printcolumn(
        name = "System",
        type_ = "string",
        json_path = ".spec.chatSystemName",
        description = "The ChatSystem"
    ),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = ".status.conditions[?(@.type=='Ready')].status",
        description = "Whether the Secret contains a valid key"
    ),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = ".status.conditions[?(@.type=='Ready')].reason",
        description = "The reason for Ready"
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    ),
    validation = Rule::new("self.metadata.name.size() <= 200")
        .message("metadata.name must have at most 200 characters: it is also the name of the application")
)]
#[serde(rename_all = "camelCase")]
pub struct ChatApplicationSpec {
    /// Name of the ChatSystem, in the same namespace. Cannot be changed.
    #[schemars(length(min = 1, max = 40))]
    #[x_kube(validation = Rule::new("self == oldSelf").message("chatSystemName is immutable: the application and its data would stay in the other ChatSystem"))]
    pub chat_system_name: String,
    /// What happens to the application when this resource is deleted. Retain: it stays with all data, and a resource with the same namespace and name takes it over. Delete: it is deleted with all data.
    #[serde(default)]
    pub deletion_policy: DeletionPolicy,
    /// The most that the application may store. A limit that is absent does not exist, even if it was set through the API.
    #[serde(default)]
    pub quota: Quota,
    /// Requests per second. A rate that is absent is that of the ChatSystem, even if it was set through the API.
    #[serde(default)]
    pub rate_limit: ApplicationRateLimit,
    /// Days after which messages are removed for good. Absent: messages do not expire, and a value that was set through the API is removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 36_500))]
    pub retention_days: Option<i32>,
}

#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DeletionPolicy {
    #[default]
    Retain,
    Delete,
}

/// The most that an application may store.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Quota {
    /// Number of chats.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub chats: Option<i64>,
    /// Number of messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub messages: Option<i64>,
    /// Size of all texts, names and metadata in UTF-8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub bytes: Option<i64>,
}

/// Requests per second.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct ApplicationRateLimit {
    /// All requests of one user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 100_000))]
    pub requests_per_second: Option<i32>,
    /// The POST requests of one user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 100_000))]
    pub creates_per_second: Option<i32>,
    /// All requests with one key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 100_000))]
    pub key_requests_per_second: Option<i32>,
    /// The requests of all users together.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 100_000))]
    pub users_requests_per_second: Option<i32>,
}

/// Observed state.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ChatApplicationStatus {
    /// Generation of the specification that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The application of this resource. Absent until it was created or found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub application: Option<ApplicationIdentity>,
    /// Ready.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
}

/// The application of a resource.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct ApplicationIdentity {
    /// 1 for the first application with this namespace and name, and one more after each that was deleted.
    pub generation: i32,
    /// Checksum of its token.
    pub token_checksum: String,
}

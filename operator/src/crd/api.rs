//! The specification of the HTTP API: number of pods, authentication, rate limits and uploads.

use super::descriptions::remove_inner_descriptions;
use super::{Placement, SecretKey, reserved};
use k8s_openapi::api::autoscaling::v2::HorizontalPodAutoscalerBehavior;
use k8s_openapi::api::core::v1::{EnvVar, ResourceRequirements};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The HTTP API.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new("!has(self.autoscaling) || !has(oldSelf.autoscaling) || self.replicas == oldSelf.replicas")
        .message("replicas has no effect while autoscaling is set; change autoscaling.minReplicas or remove autoscaling")
        .field_path(".replicas"),
    validation = Rule::new("!has(self.autoscaling) || !has(self.resources) || (has(self.resources.requests) && 'cpu' in self.resources.requests) || (has(self.resources.limits) && 'cpu' in self.resources.limits)")
        .message("resources needs requests.cpu with autoscaling: the target is a percentage of it")
        .field_path(".resources")
)]
pub struct Api {
    /// Number of pods; `kubectl scale chatsystem` changes it. Ignored while autoscaling is set.
    #[serde(default = "replicas")]
    #[schemars(range(min = 0, max = 1000))]
    pub replicas: i32,
    /// A HorizontalPodAutoscaler by CPU usage. Absent: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub autoscaling: Option<ApiAutoscaling>,
    /// API access.
    #[serde(default)]
    pub auth: Auth,
    /// Requests per second.
    #[serde(default)]
    pub rate_limit: RateLimit,
    /// Limits of uploads, which need spec.s3.
    #[serde(default)]
    pub files: Files,
    /// Number of proxies in front of the API that append to X-Forwarded-For. 0: the header is ignored. Absent: 1
    /// with an Ingress or HTTPRoute, otherwise 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 10))]
    pub trusted_proxies: Option<i32>,
    /// If true, the API serves the web page on which people use the chat.
    #[serde(default)]
    pub page: bool,
    /// Origins whose pages may call the API, such as https://app.example.com. Empty: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        length(max = 64),
        inner(length(max = 300), regex(pattern = r"^https?://[-A-Za-z0-9._:\[\]]+$"))
    )]
    pub cors_origins: Vec<String>,
    /// CPU and memory of a pod. Absent: requests of 100m and 128Mi, a limit of 512Mi.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,
    #[serde(flatten)]
    pub placement: Placement,
    /// Other settings of chat-api (CHAT_..); see `chat-api --help`. They override podTemplate.env.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), transform = reserved::restrict_settings)]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub env: Vec<EnvVar>,
}

impl Default for Api {
    fn default() -> Self {
        Self {
            replicas: replicas(),
            autoscaling: None,
            auth: Auth::default(),
            rate_limit: RateLimit::default(),
            files: Files::default(),
            trusted_proxies: None,
            page: false,
            cors_origins: Vec::new(),
            resources: None,
            placement: Placement::default(),
            env: Vec::new(),
        }
    }
}

/// Bounds of the HorizontalPodAutoscaler.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("self.minReplicas <= self.maxReplicas")
    .message("minReplicas must not exceed maxReplicas")
    .field_path(".minReplicas"))]
pub struct ApiAutoscaling {
    /// Minimum pod count.
    #[serde(default = "replicas")]
    #[schemars(range(min = 1, max = 1000))]
    pub min_replicas: i32,
    /// Maximum pod count.
    #[schemars(range(min = 1, max = 1000))]
    pub max_replicas: i32,
    /// Target for the average CPU usage of the pods, in percent of their requests.
    #[serde(
        default = "target_percentage",
        rename = "targetCPUUtilizationPercentage"
    )]
    #[schemars(range(min = 1, max = 100))]
    pub target_cpu_utilization_percentage: i32,
    /// How fast the number of pods changes, as in a HorizontalPodAutoscaler. Absent: Kubernetes' defaults.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(transform = remove_inner_descriptions)]
    pub behavior: Option<HorizontalPodAutoscalerBehavior>,
}

/// Two pods, so that one remains while the other is evicted or restarted.
fn replicas() -> i32 {
    2
}

fn target_percentage() -> i32 {
    70
}

/// API access.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct Auth {
    /// Keys: every request needs an application's key or the admin key.
    pub mode: AuthMode,
    /// The key to create and list applications: 16 to 255 printable ASCII characters, or two keys separated
    /// by a comma. Absent: these requests are refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub admin_key_secret_ref: Option<SecretKey>,
    /// The key that signs the tokens of users: 32 to 255 printable ASCII characters, or two keys separated by a
    /// comma, of which the first signs. Absent: the operator creates the Secret NAME-signing-key, which stays when
    /// the ChatSystem is deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub signing_key_secret_ref: Option<SecretKey>,
}

#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AuthMode {
    #[default]
    Keys,
}

/// Limits of uploads.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct Files {
    /// Maximum size of a file, in bytes.
    #[schemars(range(min = 1, max = 1_073_741_824))]
    pub max_bytes: i64,
    /// Media types that may be uploaded, such as image/* or application/pdf. Empty: all.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        length(max = 64),
        inner(length(max = 255), regex(pattern = r"^[a-z]+/(\*|[-a-z0-9.+_]+)$"))
    )]
    pub types: Vec<String>,
}

impl Default for Files {
    fn default() -> Self {
        Self {
            max_bytes: 25 << 20,
            types: Vec::new(),
        }
    }
}

/// Requests per second; bursts can be twice as large.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct RateLimit {
    /// Whether these rates apply. Rates that are set for one application always apply.
    pub enabled: bool,
    /// All requests of one user.
    #[schemars(range(min = 1, max = 100_000))]
    pub requests_per_second: i32,
    /// The POST requests of one user.
    #[schemars(range(min = 1, max = 100_000))]
    pub creates_per_second: i32,
    /// All requests with one key of an application.
    #[schemars(range(min = 1, max = 100_000))]
    pub key_requests_per_second: i32,
    /// The requests of all users of an application together.
    #[schemars(range(min = 1, max = 100_000))]
    pub users_requests_per_second: i32,
}

impl Default for RateLimit {
    fn default() -> Self {
        Self {
            enabled: true,
            requests_per_second: 100,
            creates_per_second: 50,
            key_requests_per_second: 5_000,
            users_requests_per_second: 5_000,
        }
    }
}

//! The specification of the access to a system: Service, Ingress or HTTPRoute, NetworkPolicies, and
//! metrics collection.

use super::reserved;
use k8s_openapi::api::networking::v1::NetworkPolicyPeer;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const HOST: &str = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$";

/// The Service of the API.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct Service {
    /// ClusterIP, NodePort or LoadBalancer.
    #[serde(rename = "type")]
    pub type_: ServiceType,
    /// Annotations of the Service, for load balancers and the like.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(transform = reserved::restrict_keys)]
    pub annotations: BTreeMap<String, String>,
}

#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ServiceType {
    #[default]
    ClusterIP,
    NodePort,
    LoadBalancer,
}

/// Access to the API from outside the cluster.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new("self.type == 'None' || has(self.host)")
        .message("host is required unless type is None")
        .field_path(".host"),
    validation = Rule::new("self.type == 'Ingress' || !has(self.ingress)")
        .message("ingress is only allowed with type Ingress")
        .field_path(".ingress"),
    validation = Rule::new("(self.type == 'HTTPRoute') == has(self.httpRoute)")
        .message("httpRoute is required with type HTTPRoute and forbidden otherwise")
        .field_path(".httpRoute")
)]
pub struct Exposure {
    /// None: only the Service. Ingress, or HTTPRoute of the Gateway API.
    #[serde(default, rename = "type")]
    pub type_: ExposureType,
    /// Host name of the API.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253), regex(pattern = HOST))]
    pub host: Option<String>,
    /// Further host names of the API. The URL in the status contains only host.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 15), inner(length(max = 253), regex(pattern = HOST)))]
    #[x_kube(merge_strategy = ListMerge::Set)]
    pub additional_hosts: Vec<String>,
    /// Path of the API on these hosts, such as /chat, without a slash at its end. Absent: the API gets all paths.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 200), regex(pattern = r"^(/[-_A-Za-z0-9]+)+$"))]
    pub path: Option<String>,
    /// Ingress settings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ingress: Option<Ingress>,
    /// HTTPRoute settings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http_route: Option<HttpRoute>,
}

impl Exposure {
    /// All host names of the API, each once.
    pub fn hosts(&self) -> Vec<String> {
        let is_other = |host: &&String| Some(*host) != self.host.as_ref();
        let additional = self.additional_hosts.iter().filter(is_other);
        self.host.iter().chain(additional).cloned().collect()
    }
}

#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ExposureType {
    #[default]
    None,
    Ingress,
    HTTPRoute,
}

/// Ingress settings.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct Ingress {
    /// The IngressClass. Absent: the cluster's default.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub class_name: Option<String>,
    /// The Secret with certificate and key for all hosts. Absent: the controller's default.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub tls_secret_name: Option<String>,
    /// Annotations of the Ingress.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}

/// HTTPRoute settings.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct HttpRoute {
    /// The Gateways it attaches to.
    #[schemars(length(min = 1, max = 8))]
    pub parent_refs: Vec<ParentReference>,
    /// Keep the request timeout of the gateway. By default, a route with spec.s3 turns it off, because an upload can take ten minutes. Set this if the gateway refuses routes with timeouts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_gateway_timeout: bool,
}

/// A Gateway, or one of its listeners.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ParentReference {
    /// Name of the Gateway.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// Its namespace. Absent: that of the ChatSystem.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub namespace: Option<String>,
    /// Name of a listener. Absent: all of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub section_name: Option<String>,
}

/// Network policies. They only work if the cluster's network enforces them.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct NetworkPolicy {
    /// Whether to create NetworkPolicies; what they do not allow is denied.
    #[serde(default = "enabled")]
    pub enabled: bool,
    /// Allowed clients of the API. Empty: all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub api_from: Vec<NetworkPolicyPeer>,
    /// Allowed metrics and probe clients, besides the operator. Empty: all pods.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub metrics_from: Vec<NetworkPolicyPeer>,
    /// Allowed outgoing TCP ports, to any address, besides DNS: those of the servers' pods or hosts, not of Services in front of them, and those of webhooks.
    #[serde(default = "egress_ports")]
    #[schemars(length(max = 32), inner(range(min = 1, max = 65535)))]
    #[x_kube(merge_strategy = ListMerge::Set)]
    pub egress_ports: Vec<i32>,
}

impl Default for NetworkPolicy {
    fn default() -> Self {
        Self {
            enabled: enabled(),
            api_from: Vec::new(),
            metrics_from: Vec::new(),
            egress_ports: egress_ports(),
        }
    }
}

fn enabled() -> bool {
    true
}

/// The usual ports of the servers, of RabbitMQ's management API and of Redis Sentinel. 8333 is
/// S3 of SeaweedFS, 9000 of MinIO.
fn egress_ports() -> Vec<i32> {
    vec![
        443, 3306, 5671, 5672, 6379, 8333, 9000, 9200, 15671, 15672, 26379,
    ]
}

/// Metrics collection.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct Monitoring {
    /// A PodMonitor for the Prometheus Operator.
    pub pod_monitor: PodMonitor,
}

/// A PodMonitor, if the cluster knows that kind.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct PodMonitor {
    /// Whether to create it.
    pub enabled: bool,
    /// Labels of the PodMonitor, by which Prometheus selects it.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
}

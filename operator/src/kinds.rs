//! The kinds that children can have. Objects of other kinds are neither watched nor deleted.

use kube::core::{ApiResource, GroupVersionKind};
use serde_json::Value;
use strum::{EnumIter, EnumString, IntoStaticStr};

#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, EnumIter, EnumString, IntoStaticStr,
)]
pub enum Kind {
    ServiceAccount,
    ConfigMap,
    NetworkPolicy,
    Service,
    PodDisruptionBudget,
    Job,
    Deployment,
    HorizontalPodAutoscaler,
    CronJob,
    Ingress,
    /// Part of the Gateway API.
    HTTPRoute,
    /// Part of the Prometheus Operator.
    PodMonitor,
}

impl Kind {
    /// Kinds that are not installed in every cluster. Their objects are listed, because a watch of
    /// a missing kind would fail forever.
    pub const OPTIONAL: [Self; 2] = [Self::HTTPRoute, Self::PodMonitor];

    /// The value of `kind` in a document.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// The value of `apiVersion` in a document.
    pub fn api_version(self) -> String {
        match self.parts() {
            ("", version, _) => version.to_owned(),
            (group, version, _) => format!("{group}/{version}"),
        }
    }

    pub fn resource(self) -> ApiResource {
        let (group, version, plural) = self.parts();
        let kind = GroupVersionKind::gvk(group, version, self.name());
        ApiResource::from_gvk_with_plural(&kind, plural)
    }

    /// The kind of a document. `None` if it is not in the list.
    pub fn of(document: &Value) -> Option<Self> {
        document["kind"].as_str()?.parse().ok()
    }

    /// The group, the version and the plural.
    fn parts(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::ServiceAccount => ("", "v1", "serviceaccounts"),
            Self::ConfigMap => ("", "v1", "configmaps"),
            Self::Service => ("", "v1", "services"),
            Self::NetworkPolicy => ("networking.k8s.io", "v1", "networkpolicies"),
            Self::Ingress => ("networking.k8s.io", "v1", "ingresses"),
            Self::PodDisruptionBudget => ("policy", "v1", "poddisruptionbudgets"),
            Self::Job => ("batch", "v1", "jobs"),
            Self::CronJob => ("batch", "v1", "cronjobs"),
            Self::Deployment => ("apps", "v1", "deployments"),
            Self::HorizontalPodAutoscaler => ("autoscaling", "v2", "horizontalpodautoscalers"),
            Self::HTTPRoute => ("gateway.networking.k8s.io", "v1", "httproutes"),
            Self::PodMonitor => ("monitoring.coreos.com", "v1", "podmonitors"),
        }
    }
}

//! One PodDisruptionBudget for each Deployment: by default, draining nodes evicts one pod at a
//! time. A pod that is not ready never blocks the drain.

use super::meta;
use crate::names::Component;
use crate::validate::System;
use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};

pub(super) fn build(system: &System) -> Vec<PodDisruptionBudget> {
    let max_unavailable = &system.spec.pod_disruption_budget.max_unavailable;
    let budget = |component| PodDisruptionBudget {
        metadata: meta::of_component(system, component),
        spec: Some(PodDisruptionBudgetSpec {
            max_unavailable: Some(max_unavailable.clone()),
            selector: Some(meta::pod_selector(system, Some(component))),
            unhealthy_pod_eviction_policy: Some("AlwaysAllow".to_owned()),
            min_available: None,
        }),
        status: None,
    };
    Component::WITH_DEPLOYMENT.map(budget).into()
}

//! How far the rollout of a Deployment has got.

use super::child_state::DeploymentFacts;
use crate::scaling::PodCounts;

/// The state of a Deployment's rollout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rollout {
    pub desired: i32,
    pub replicas: i32,
    pub ready: i32,
    /// All pods have the newest template.
    pub is_updated: bool,
    /// All pods have the newest template and are available, and their number is as desired.
    pub complete: bool,
    /// The version that all pods run. Absent during a rollout.
    pub version: Option<String>,
}

impl From<&DeploymentFacts> for Rollout {
    fn from(facts: &DeploymentFacts) -> Self {
        let is_updated = facts.is_observed && facts.replicas == facts.updated;
        let complete =
            is_updated && facts.updated == facts.desired && facts.available == facts.updated;
        Self {
            desired: facts.desired,
            replicas: facts.replicas,
            ready: facts.ready,
            is_updated,
            complete,
            version: facts.version().filter(|_| complete).map(str::to_owned),
        }
    }
}

impl Rollout {
    pub fn pod_counts(&self) -> PodCounts {
        PodCounts {
            replicas: self.desired,
            ready: self.ready,
        }
    }

    /// At least one pod is ready, or the desired number is 0.
    pub fn is_working(&self) -> bool {
        self.ready > 0 || self.desired == 0
    }
}

//! The step that sets the number of pods: of the API in a complete reconcile, and of the workers in
//! each one. `scaling` decides how many workers a role needs.

use super::context::Reconcile;
use crate::apply::ApplyError;
use crate::apply::replicas::{ScaleOutcome, scale};
use crate::clock::now;
use crate::crd::{ChatSystem, Role};
use crate::kinds::Kind;
use crate::metrics;
use crate::names::Component;
use crate::observe::child_state::{ChildId, ChildStates, find_deployment};
use crate::observe::queues::QueueObservation;
use crate::observe::rollout::Rollout;
use crate::scaling::{QueueMetrics, ScalingHistory, decide, hibernate};
use crate::status::{RoleWorkers, foreign_autoscaler_event, scaling_event, scaling_history};
use kube::ResourceExt;
use std::collections::{BTreeMap, BTreeSet};

/// Scales the Deployments of one system.
#[derive(Default)]
pub(super) struct Scaler {
    /// After a restart it is read from the status.
    history: BTreeMap<Role, ScalingHistory>,
    /// The components for which an Event has reported another HorizontalPodAutoscaler.
    reported_autoscalers: BTreeSet<Component>,
}

impl Scaler {
    /// Scales the API to `spec.api.replicas`, or to 0 if the system is hibernating. With
    /// autoscaling it only scales up from 0, because a HorizontalPodAutoscaler ignores a Deployment
    /// with 0 replicas. Returns whether the number changes. `children` then still has the old one.
    pub(super) async fn scale_api(
        &mut self,
        run: &Reconcile<'_>,
        children: &ChildStates,
    ) -> Result<bool, ApplyError> {
        let Some(rollout) = run.rollout(children, Component::Api) else {
            return Ok(false);
        };
        let spec = &run.resource.spec;
        let desired = match &spec.api.autoscaling {
            _ if spec.is_hibernating() => 0,
            None => spec.api.replicas,
            Some(autoscaling) if rollout.desired == 0 => autoscaling.min_replicas,
            Some(_) => return Ok(false),
        };
        if rollout.desired == desired {
            return Ok(false);
        }
        match self.scale(run, Component::Api, desired).await {
            Ok(outcome) => Ok(!matches!(outcome, ScaleOutcome::ForeignAutoscaler(_))),
            Err(error) => Err(ApplyError {
                child: ChildId {
                    kind: Kind::Deployment,
                    name: Component::Api.object_name(&run.name),
                },
                error,
            }),
        }
    }

    /// Scales the API of a system whose specification cannot be applied. Its pods stay as they are:
    /// as for workers, only their number changes. A failure is only logged, because the status says
    /// why the specification cannot be applied.
    pub(super) async fn scale_api_only(&mut self, run: &Reconcile<'_>, children: &ChildStates) {
        if run.resource.spec.paused {
            return;
        }
        if let Err(error) = self.scale_api(run, children).await {
            metrics::count_error(&error.error);
            let (namespace, name) = (&run.namespace, &run.name);
            tracing::warn!(namespace, name, %error, "cannot scale the API; trying again");
        }
    }

    /// Decides how many workers each role gets, and scales the Deployments.
    pub(super) async fn scale_workers(
        &mut self,
        run: &Reconcile<'_>,
        children: &ChildStates,
        queues: &mut QueueObservation,
    ) -> Result<Vec<RoleWorkers>, kube::Error> {
        let is_hibernating =
            run.resource.spec.is_hibernating() || is_paused_without_pods(run.resource, children);
        let mut workers = Vec::new();
        for role in Role::ALL {
            if let Some(rollout) = run.rollout(children, Component::Worker(role)) {
                workers.push(
                    self.scale_role(run, role, rollout, is_hibernating, queues)
                        .await,
                );
            }
        }
        // Errors are returned only now, so that the other roles are scaled if one of them fails.
        workers.into_iter().collect()
    }

    async fn scale_role(
        &mut self,
        run: &Reconcile<'_>,
        role: Role,
        mut rollout: Rollout,
        is_hibernating: bool,
        queues: &mut QueueObservation,
    ) -> Result<RoleWorkers, kube::Error> {
        let now = now();
        let queue_metrics = queues.metrics(role, now);
        let history = self.history.get(&role).copied();
        let history = history.unwrap_or_else(|| scaling_history(&run.before, role));
        let policy = &run.resource.spec.workers.role(role).autoscaling;
        let mut decision = if is_hibernating {
            hibernate(history)
        } else {
            decide(policy, queue_metrics, history, rollout.pod_counts(), now)
        };
        if decision.replicas != rollout.desired {
            let component = Component::Worker(role);
            match self.scale(run, component, decision.replicas).await? {
                ScaleOutcome::ScaledFrom(from) => {
                    let event = scaling_event(role, from, &decision, queue_metrics);
                    tracing::info!(name = run.name, reason = event.reason, "{}", event.note);
                    run.publish_event(event).await;
                    rollout.complete = false;
                }
                // The Deployment was scaled before, but `rollout` is older than that.
                ScaleOutcome::Unchanged => rollout.complete = false,
                ScaleOutcome::ForeignAutoscaler(_) => {
                    decision.replicas = rollout.desired;
                    decision.history = history;
                }
            }
            rollout.desired = decision.replicas;
        }
        self.history.insert(role, decision.history);
        let backlog = match queue_metrics {
            QueueMetrics::Available { backlog, .. } => Some(backlog),
            QueueMetrics::Unavailable { .. } => None,
        };
        Ok(RoleWorkers {
            role,
            rollout,
            decision,
            backlog,
            stalled_seconds: backlog.and(queues.stalled_seconds(role)),
        })
    }

    /// Scales a component. If a HorizontalPodAutoscaler that the operator has not created controls
    /// it, an Event reports this once.
    async fn scale(
        &mut self,
        run: &Reconcile<'_>,
        component: Component,
        replicas: i32,
    ) -> Result<ScaleOutcome, kube::Error> {
        let outcome = scale(&run.context.client, run.resource, component, replicas).await?;
        match &outcome {
            ScaleOutcome::ScaledFrom(_) => {
                self.reported_autoscalers.remove(&component);
            }
            ScaleOutcome::ForeignAutoscaler(name)
                if self.reported_autoscalers.insert(component) =>
            {
                let event = foreign_autoscaler_event(name, &component.object_name(&run.name));
                run.publish_event(event).await;
            }
            ScaleOutcome::Unchanged | ScaleOutcome::ForeignAutoscaler(_) => {}
        }
        Ok(outcome)
    }
}

/// Whether a system was paused while it was hibernating. Until the pause ends it has no pods,
/// whatever `spec.hibernate` is meanwhile: its database is perhaps being restored.
fn is_paused_without_pods(resource: &ChatSystem, children: &ChildStates) -> bool {
    let has_pods = |component| {
        let deployment = find_deployment(children, &resource.name_any(), component);
        deployment.is_some_and(|deployment| deployment.desired > 0)
    };
    resource.spec.paused && !Component::WITH_DEPLOYMENT.into_iter().any(has_pods)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{child, ten_lines};
    use crate::observe::child_state::{DeploymentFacts, Facts};

    #[test]
    fn a_paused_system_gets_workers_only_if_it_has_pods() {
        let mut resource = ten_lines();
        resource.spec.paused = true;
        let with_api_pods = |api_pods: i32| {
            let deployment = |component: Component| {
                let desired = if component == Component::Api {
                    api_pods
                } else {
                    0
                };
                let facts = Facts::Deployment(DeploymentFacts {
                    desired,
                    ..DeploymentFacts::default()
                });
                child(Kind::Deployment, &component.object_name("acme"), facts)
            };
            let children = Component::WITH_DEPLOYMENT.map(deployment);
            is_paused_without_pods(&resource, &children.into())
        };
        assert_eq!([0, 2].map(with_api_pods), [true, false]);
    }
}

//! The Events. A change of the conditions causes one for each problem when it appears, and for the
//! recovery.

use crate::crd::Role;
use crate::scaling::{QueueMetrics, ScalingDecision};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

/// An Event about a resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SystemEvent {
    pub is_warning: bool,
    pub reason: String,
    pub note: String,
}

/// The Events for the change of the conditions from `before` to `after`. The condition Progressing
/// causes none, because the Deployments have their own Events for rollouts. Reconciling and Stalled
/// only repeat the reason of Ready.
pub fn events(before: &[Condition], after: &[Condition]) -> Vec<SystemEvent> {
    let mut events: Vec<SystemEvent> = Vec::new();
    for condition in after {
        let is_unchanged = before.iter().any(|before| is_same(before, condition));
        let is_problem = is_problem(condition);
        let is_relevant = match condition.type_.as_str() {
            "Progressing" | "Reconciling" | "Stalled" => false,
            "Ready" => true,
            _ => is_problem,
        };
        // The cause of an unready system is the reason of several conditions, but needs only one
        // Event.
        let is_duplicate = events.iter().any(|event| event.reason == condition.reason);
        if !is_unchanged && is_relevant && !is_duplicate {
            events.push(SystemEvent {
                is_warning: is_problem && !is_expected(condition),
                reason: condition.reason.clone(),
                note: condition.message.clone(),
            });
        }
    }
    events
}

/// The Event for a change of the number of workers.
pub fn scaling_event(
    role: Role,
    from: i32,
    decision: &ScalingDecision,
    queue_metrics: QueueMetrics,
) -> SystemEvent {
    let backlog = match queue_metrics {
        QueueMetrics::Available { backlog, .. } => {
            format!("about {backlog} commands are waiting")
        }
        QueueMetrics::Unavailable { .. } => "the queue length is unknown".to_owned(),
    };
    let (role, to) = (role.name(), decision.replicas);
    SystemEvent {
        is_warning: false,
        reason: decision.reason.name().to_owned(),
        note: format!("workers of {role}: {from} to {to}, {backlog}"),
    }
}

/// The Event for a Deployment that a HorizontalPodAutoscaler of someone else controls.
pub fn foreign_autoscaler_event(autoscaler: &str, deployment: &str) -> SystemEvent {
    SystemEvent {
        is_warning: true,
        reason: "ForeignAutoscaler".to_owned(),
        note: format!(
            "the HorizontalPodAutoscaler {autoscaler} controls {deployment}, so the operator does not scale {deployment}: \
             delete the HorizontalPodAutoscaler"
        ),
    }
}

/// Whether two conditions report the same. Two losses in the database differ only in their time,
/// which is in the message.
fn is_same(before: &Condition, after: &Condition) -> bool {
    (&before.type_, &before.status, &before.reason) == (&after.type_, &after.status, &after.reason)
        && (after.type_ != "DatabaseWentBack" || before.message == after.message)
}

/// Whether the condition reports a problem.
fn is_problem(condition: &Condition) -> bool {
    let status = match condition.type_.as_str() {
        "DeadLetters" | "DatabaseWentBack" => "True",
        _ => "False",
    };
    condition.status == status && condition.reason != "JobPending"
}

/// Whether the system is expected to be unready for a while.
fn is_expected(condition: &Condition) -> bool {
    matches!(
        condition.reason.as_str(),
        "Migrating" | "RollingOut" | "PodsNotReady" | "Paused" | "Hibernating"
    )
}

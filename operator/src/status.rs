//! Computes the status of a system from an `Observation`. It is written if `is_significant_change`
//! says so.
//!
//! `observedGeneration` always names the specification that the status describes. Fields whose
//! values are unknown at the moment keep the values of the previous status.

mod changes;
mod conditions;
mod durability;
mod events;
mod new_condition;
mod write;

pub use changes::{is_significant_change, round_down, with_backlog_of};
pub use events::{SystemEvent, events, foreign_autoscaler_event, scaling_event};
pub(crate) use new_condition::{condition, failed};
pub use write::{StatusWriter, WrittenStatus};

use crate::crd::{ApiStatus, ChatSystem, ChatSystemStatus, ExposureType, Role, WorkerStatus};
use crate::failure::Failure;
use crate::kinds::Kind;
use crate::observe::migration::Migration;
use crate::observe::rollout::Rollout;
use crate::observe::worker_gauges::WorkerGauges;
use crate::scaling::{AckRate, LowDemand, ScalingDecision, ScalingHistory};
use crate::validate::InvalidFields;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use std::collections::BTreeSet;

/// What was observed about a system in a reconcile, successful or not.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Observation {
    /// Why the specification is invalid. It was not applied then.
    pub invalid: Option<InvalidFields>,
    /// Why some children could not be applied.
    pub failed: Option<Failure>,
    /// Kinds that the specification needs and that are not installed in the cluster.
    pub missing_kinds: BTreeSet<Kind>,
    pub migration: Migration,
    /// When the current migration started. `None` if it is not running.
    pub migrating_since: Option<Timestamp>,
    /// Some Deployment does not have the newest template yet, or has only just got it.
    pub is_rolling_out: bool,
    /// A new version waits for the maintenance window.
    pub waits_for_window: bool,
    /// There is an Ingress for which no ingress controller has reported an address.
    pub lacks_address: bool,
    /// The rollout of the API. Absent before its Deployment exists.
    pub api: Option<Rollout>,
    /// The label selector of the API's pods, for `kubectl get pods -l`.
    pub api_selector: String,
    pub workers: Vec<RoleWorkers>,
    /// Whether the pods can reach their servers. `None`: unknown.
    pub backends: Option<Result<(), Failure>>,
    /// Whether the queue lengths are known. `None`: they have not been requested yet.
    pub queue_metrics: Option<Result<(), Failure>>,
    /// The number of dead letters. `None`: unknown.
    pub dead_letters: Option<u64>,
    pub worker_gauges: WorkerGauges,
}

/// The workers of one role.
#[derive(Clone, Debug, PartialEq)]
pub struct RoleWorkers {
    pub role: Role,
    pub rollout: Rollout,
    pub decision: ScalingDecision,
    /// From the latest sample. Absent if the queue metrics are unavailable.
    pub backlog: Option<u64>,
    /// For how long messages have been waiting without any being acknowledged. Only for the
    /// metrics.
    pub stalled_seconds: Option<i64>,
}

/// Computes the new status. `before` provides the values that are unknown now, and the times of the
/// conditions that did not change.
pub fn compute(
    resource: &ChatSystem,
    before: &ChatSystemStatus,
    observed: &Observation,
    now: Timestamp,
) -> ChatSystemStatus {
    let workers: Vec<_> = observed.workers.iter().map(worker_status).collect();
    let backlogs = observed.workers.iter().map(|workers| workers.backlog);
    let backlog: Option<u64> = backlogs.sum();
    let api = observed.api.as_ref().map(|rollout| ApiStatus {
        replicas: rollout.replicas,
        ready_replicas: rollout.ready,
        selector: observed.api_selector.clone(),
    });
    ChatSystemStatus {
        observed_generation: resource.metadata.generation,
        version: common_version(observed).or_else(|| before.version.clone()),
        url: external_url(resource),
        backlog: backlog.filter(|_| !workers.is_empty()).map(round_down),
        worker_replicas: (!workers.is_empty())
            .then(|| workers.iter().map(|workers| workers.replicas).sum()),
        api: api.or_else(|| before.api.clone()),
        workers: if workers.is_empty() {
            before.workers.clone()
        } else {
            workers
        },
        conditions: conditions::compute(resource, observed, &before.conditions, now),
    }
}

fn worker_status(workers: &RoleWorkers) -> WorkerStatus {
    let RoleWorkers {
        role,
        rollout,
        decision,
        backlog,
        stalled_seconds: _,
    } = workers;
    let ScalingHistory {
        last_scale,
        low_demand,
        ack_rate,
    } = decision.history;
    WorkerStatus {
        role: *role,
        replicas: rollout.replicas,
        ready_replicas: rollout.ready,
        desired_replicas: decision.replicas,
        backlog: backlog.map(round_down),
        reason: decision.reason.name().to_owned(),
        last_scale_time: last_scale.map(Time),
        low_since: low_demand.map(|low| Time(low.since)),
        low_peak: low_demand.map(|low| low.peak),
        ack_rate_per_replica: ack_rate.map(|rate| rate.per_replica),
        ack_rate_time: ack_rate.map(|rate| Time(rate.measured)),
    }
}

/// Restores the scaling history of a role from the status. A pair of fields of which one is missing
/// is ignored.
pub fn scaling_history(status: &ChatSystemStatus, role: Role) -> ScalingHistory {
    let Some(workers) = status.workers.iter().find(|workers| workers.role == role) else {
        return ScalingHistory::default();
    };
    let low = workers.low_since.as_ref().zip(workers.low_peak);
    let rate = workers
        .ack_rate_time
        .as_ref()
        .zip(workers.ack_rate_per_replica);
    ScalingHistory {
        last_scale: workers.last_scale_time.as_ref().map(|time| time.0),
        low_demand: low.map(|(since, peak)| LowDemand {
            since: since.0,
            peak,
        }),
        ack_rate: rate.map(|(measured, per_replica)| AckRate {
            per_replica,
            measured: measured.0,
        }),
    }
}

/// Whether a migration was running for the specification that the status describes.
pub fn is_migrating(status: &ChatSystemStatus) -> bool {
    let mut conditions = status.conditions.iter();
    conditions.any(|condition| condition.type_ == "Progressing" && condition.reason == "Migrating")
}

/// Whether the status says that the database has lost its tables.
pub fn is_schema_missing(status: &ChatSystemStatus) -> bool {
    conditions::reported_missing_schema(&status.conditions).is_some()
}

/// The version, if all Deployments run the same one.
fn common_version(observed: &Observation) -> Option<String> {
    if observed.is_rolling_out {
        return None;
    }
    let workers = observed.workers.iter().map(|workers| &workers.rollout);
    let mut versions = observed
        .api
        .iter()
        .chain(workers)
        .map(|rollout| rollout.version.as_ref());
    let first = versions.next()??;
    versions
        .all(|version| version == Some(first))
        .then(|| first.clone())
}

/// The URL of the API outside the cluster. `None` if it is not exposed.
pub fn external_url(resource: &ChatSystem) -> Option<String> {
    let exposure = &resource.spec.exposure;
    let host = exposure.host.as_ref()?;
    let is_encrypted = match exposure.type_ {
        ExposureType::None => return None,
        ExposureType::Ingress => {
            let ingress = exposure.ingress.as_ref();
            ingress.is_some_and(|ingress| ingress.tls_secret_name.is_some())
        }
        // The listener of the Gateway decides, which the operator may not read. Most listeners
        // without TLS are named `http`, or `web` by Traefik.
        ExposureType::HTTPRoute => {
            let mut gateways = exposure
                .http_route
                .iter()
                .flat_map(|route| &route.parent_refs);
            gateways.any(|gateway| !matches!(gateway.section_name.as_deref(), Some("http" | "web")))
        }
    };
    let scheme = if is_encrypted { "https" } else { "http" };
    let path = exposure.path.as_deref().unwrap_or_default();
    Some(format!("{scheme}://{host}{path}"))
}

#[cfg(test)]
mod tests;

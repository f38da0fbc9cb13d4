//! The conditions Available, Ready, Progressing, Reconciling, Stalled, MigrationsApplied,
//! BackendsReady, QueueMetricsAvailable and DeadLetters. Two more are in `durability`.

use super::Observation;
use super::durability::{database_went_back, queues_replicated};
use super::new_condition::{NewCondition, condition, failed};
use crate::crd::{ChatSystem, Role};
use crate::failure::{Failure, SCHEMA_MISSING, SCHEMA_TOO_NEW};
use crate::observe::migration::Migration;
use crate::observe::rollout::Rollout;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use k8s_openapi::jiff::Timestamp;

/// The message during a rollout.
const ROLLOUT: &str = "workers first, then the API";
/// The remark about an Ingress without an address. The system may be reachable nevertheless: some
/// controllers report none.
const NO_ADDRESS: &str = ". No ingress controller has reported an address for the Ingress yet; \
                          spec.exposure.ingress.className selects the controller";

/// Why a system is not as specified.
enum Cause {
    /// The operator is working on it, or waits for something that may appear.
    Temporary(Failure),
    /// It stays until a person changes something.
    Lasting(Failure),
}

/// All conditions, always in this order.
pub(super) fn compute(
    resource: &ChatSystem,
    observed: &Observation,
    before: &[Condition],
    now: Timestamp,
) -> Vec<Condition> {
    let schema = schema_failure(resource, observed, before);
    let schema = schema.as_ref();
    let cause = first_cause(resource, observed, schema);
    let ready = ready(resource, observed, cause.as_ref());
    let is_reconciling = matches!(cause, Some(Cause::Temporary(_)));
    let is_stalled = matches!(cause, Some(Cause::Lasting(_)));
    let all = [
        available(resource, observed, &ready),
        ready.clone(),
        progressing(resource, observed, schema),
        unready("Reconciling", is_reconciling, &ready),
        unready("Stalled", is_stalled, &ready),
        migrations_applied(resource, observed, schema),
        backends_ready(observed),
        queue_metrics_available(observed),
        dead_letters(observed),
        database_went_back(&resource.spec.journal, &observed.worker_gauges, now),
        queues_replicated(&observed.worker_gauges),
    ];
    let generation = resource.metadata.generation;
    all.map(|new| new.complete(generation, before, now)).into()
}

/// Why pods cannot use the tables, although the migration has succeeded. Missing tables stay
/// reported until the pods work or another migration starts, even if the pods cannot tell
/// meanwhile, because this report holds back migrations.
fn schema_failure(
    resource: &ChatSystem,
    observed: &Observation,
    before: &[Condition],
) -> Option<Failure> {
    if resource.spec.is_hibernating() || !matches!(observed.migration, Migration::Complete(_)) {
        return None;
    }
    match &observed.backends {
        Some(Ok(())) => None,
        Some(Err(failure))
            if [SCHEMA_MISSING, SCHEMA_TOO_NEW].contains(&failure.reason.as_str()) =>
        {
            Some(failure.clone())
        }
        _ => reported_missing_schema(before),
    }
}

pub(super) fn reported_missing_schema(conditions: &[Condition]) -> Option<Failure> {
    let is_missing =
        |found: &&Condition| found.type_ == "MigrationsApplied" && found.reason == SCHEMA_MISSING;
    let found = conditions.iter().find(is_missing)?;
    Some(Failure::new(SCHEMA_MISSING, &found.message))
}

/// Whether users are served: the API and each worker role have a ready pod. If not, the reason is
/// that of Ready.
fn available(resource: &ChatSystem, observed: &Observation, ready: &NewCondition) -> NewCondition {
    let type_ = "Available";
    let workers = observed.workers.iter().map(|workers| &workers.rollout);
    let mut rollouts = workers.chain(&observed.api);
    let is_complete = observed.api.is_some() && observed.workers.len() == Role::ALL.len();
    if is_complete && !is_hibernating(resource, observed) && rollouts.all(Rollout::is_working) {
        let reason = "MinimumReplicasAvailable";
        return condition(type_, "True", reason, pod_counts(observed));
    }
    NewCondition {
        type_,
        status: "False",
        ..ready.clone()
    }
}

/// Whether everything is as specified. `cause` is the first reason why it is not.
fn ready(resource: &ChatSystem, observed: &Observation, cause: Option<&Cause>) -> NewCondition {
    let mut ready = match cause {
        Some(Cause::Temporary(failure) | Cause::Lasting(failure)) => failed("Ready", failure),
        None if is_hibernating(resource, observed) => {
            let message = "spec.hibernate is true: no pods run, and the data is kept";
            condition("Ready", "True", "Hibernating", message)
        }
        None => {
            let remark = if observed.lacks_address {
                NO_ADDRESS
            } else {
                ""
            };
            let message = format!("{}{remark}", pod_counts(observed));
            condition("Ready", "True", "AllReady", message)
        }
    };
    if resource.spec.paused {
        ready.message = format!("Paused. {}", ready.message);
    }
    if observed.waits_for_window {
        let waiting = format!(". {}", waiting_version(resource));
        ready.message.push_str(&waiting);
    }
    for kind in &observed.missing_kinds {
        let (name, group) = (kind.name(), kind.api_version());
        let missing = format!(". The cluster does not know {name} ({group}), so none was created");
        ready.message.push_str(&missing);
    }
    ready
}

/// Reconciling or Stalled, by which Flux and others that follow kstatus know whether to wait for a
/// system that is not ready. Progressing does not tell this: it is also True while a ready system
/// is scaled.
fn unready(type_: &'static str, applies: bool, ready: &NewCondition) -> NewCondition {
    if applies {
        NewCondition {
            type_,
            status: "True",
            ..ready.clone()
        }
    } else {
        condition(type_, "False", &ready.reason, "")
    }
}

/// The first cause that applies. Those that a person can remove come before steps that the operator
/// waits for.
fn first_cause(
    resource: &ChatSystem,
    observed: &Observation,
    schema: Option<&Failure>,
) -> Option<Cause> {
    let is_paused = resource.spec.paused;
    let is_to_wake = is_hibernating(resource, observed) && !resource.spec.hibernate;
    if is_paused && (observed.api.is_none() || is_to_wake) {
        let message = "nothing is created until spec.paused is false";
        return Some(Cause::Lasting(Failure::new("Paused", message)));
    }
    if let Some(invalid) = &observed.invalid {
        let field = invalid.0.first();
        let reason = field.map_or("InvalidSpec", |field| field.reason.name());
        let failure = Failure::new(reason, invalid.to_string());
        let mut fields = invalid.0.iter();
        return Some(if fields.all(|field| field.reason.is_missing_object()) {
            Cause::Temporary(failure)
        } else {
            Cause::Lasting(failure)
        });
    }
    if let Some(failed) = &observed.failed {
        return Some(Cause::Lasting(failed.clone()));
    }
    if is_hibernating(resource, observed) {
        let pods = existing_pods(observed);
        let stopping = || Failure::new("Hibernating", format!("{pods} pods are stopping"));
        return (pods > 0).then(|| Cause::Temporary(stopping()));
    }
    if let Migration::Failed(failed) = &observed.migration {
        return Some(Cause::Lasting(failed.clone()));
    }
    if let Some(failure) = schema {
        return Some(Cause::Lasting(failure.clone()));
    }
    let missing = missing_pods(resource, observed);
    let is_migrating = matches!(observed.migration, Migration::None | Migration::Running);
    let step = if is_migrating && !is_paused {
        Failure::new("Migrating", "waiting for the database migration")
    } else if is_rolling_out(observed) && !is_paused {
        Failure::new("RollingOut", ROLLOUT)
    } else if !missing.is_empty() {
        Failure::new("PodsNotReady", missing.join("; "))
    } else {
        return None;
    };
    Some(Cause::Temporary(match &observed.backends {
        Some(Err(failure)) => failure.clone(),
        _ => step,
    }))
}

/// Whether no pods are to run. A system that is paused while it is hibernating stays so.
fn is_hibernating(resource: &ChatSystem, observed: &Observation) -> bool {
    let workers = observed.workers.iter().map(|workers| &workers.rollout);
    let mut rollouts = workers.chain(&observed.api);
    let is_stopped = rollouts.all(|rollout| rollout.desired == 0);
    resource.spec.is_hibernating() || (resource.spec.paused && is_stopped)
}

/// The number of long-running pods.
fn existing_pods(observed: &Observation) -> i32 {
    let workers = observed.workers.iter().map(|workers| &workers.rollout);
    let rollouts = workers.chain(&observed.api);
    rollouts.map(|rollout| rollout.replicas).sum()
}

/// Whether some pods do not have the newest template yet.
fn is_rolling_out(observed: &Observation) -> bool {
    let workers = observed.workers.iter().map(|workers| &workers.rollout);
    let mut rollouts = workers.chain(&observed.api);
    observed.is_rolling_out || observed.api.is_none() || rollouts.any(|rollout| !rollout.is_updated)
}

/// The components that have fewer ready pods than specified. Pods beyond the minimum of an
/// autoscaler do not count, so that scaling up does not make a system unready.
fn missing_pods(resource: &ChatSystem, observed: &Observation) -> Vec<String> {
    let api = &resource.spec.api;
    let autoscaling = api.autoscaling.as_ref();
    let api_min = autoscaling.map_or(api.replicas, |bounds| bounds.min_replicas);
    let api = observed.api.iter().map(|rollout| ("api", rollout, api_min));
    let workers = observed.workers.iter().map(|workers| {
        let policy = &resource.spec.workers.role(workers.role).autoscaling;
        (workers.role.name(), &workers.rollout, policy.min_replicas)
    });
    let mut missing: Vec<_> = api
        .chain(workers)
        .filter(|(_, rollout, min)| rollout.ready < rollout.desired.min((*min).max(1)))
        .map(|(name, rollout, _)| format!("{name}: {} of {} ready", rollout.ready, rollout.desired))
        .collect();
    if observed.workers.len() < Role::ALL.len() {
        missing.push("a worker role has no Deployment".to_owned());
    }
    missing
}

fn pod_counts(observed: &Observation) -> String {
    let workers = observed.workers.iter().map(|workers| &workers.rollout);
    let (ready, desired) = workers.fold((0, 0), |(ready, desired), rollout| {
        (ready + rollout.ready, desired + rollout.desired)
    });
    let api = observed
        .api
        .as_ref()
        .map_or((0, 0), |api| (api.ready, api.desired));
    format!("API {}/{}, workers {ready}/{desired}", api.0, api.1)
}

fn progressing(
    resource: &ChatSystem,
    observed: &Observation,
    schema: Option<&Failure>,
) -> NewCondition {
    let type_ = "Progressing";
    let mut rollouts = observed
        .workers
        .iter()
        .map(|workers| &workers.rollout)
        .chain(&observed.api);
    if resource.spec.paused {
        condition(
            type_,
            "False",
            "Paused",
            "only the number of workers changes",
        )
    } else if observed.invalid.is_some() {
        condition(type_, "False", "InvalidSpec", "running pods are kept")
    } else if let Some(failure) = &observed.failed {
        failed(type_, failure)
    } else if resource.spec.is_hibernating() {
        let status = match existing_pods(observed) {
            0 => "False",
            _ => "True",
        };
        condition(type_, status, "Hibernating", "")
    } else if let Some(failure) = schema {
        condition(type_, "False", &failure.reason, "running pods are kept")
    } else if let Migration::Failed(_) = observed.migration {
        condition(type_, "False", "MigrationFailed", "running pods are kept")
    } else if observed.migration == Migration::Running || observed.migration == Migration::None {
        condition(
            type_,
            "True",
            "Migrating",
            "waiting for the database migration",
        )
    } else if observed.is_rolling_out
        || rollouts.any(|rollout| !rollout.complete)
        || observed.api.is_none()
    {
        condition(type_, "True", "RollingOut", ROLLOUT)
    } else if observed.waits_for_window {
        condition(
            type_,
            "False",
            "MaintenanceWindow",
            waiting_version(resource),
        )
    } else {
        condition(type_, "False", "RolloutComplete", "")
    }
}

fn waiting_version(resource: &ChatSystem) -> String {
    let version = &resource.spec.version;
    format!("Version {version} waits for spec.maintenanceWindow")
}

/// Unknown while a migration is running, because that is no failure, however long it takes.
fn migrations_applied(
    resource: &ChatSystem,
    observed: &Observation,
    schema: Option<&Failure>,
) -> NewCondition {
    let type_ = "MigrationsApplied";
    if let Some(failure) = schema {
        return failed(type_, failure);
    }
    match &observed.migration {
        Migration::None => condition(type_, "Unknown", "NotStarted", ""),
        Migration::Running => match observed.migrating_since {
            None => condition(
                type_,
                "False",
                "JobPending",
                "no pod of the migration is running",
            ),
            Some(since) => {
                let seconds = resource.spec.mysql.migration_deadline_seconds;
                let message = format!(
                    "running since {since}; spec.mysql.migrationDeadlineSeconds allows {seconds} s"
                );
                condition(type_, "Unknown", "JobRunning", message)
            }
        },
        Migration::Complete(text) => condition(type_, "True", "JobSucceeded", text.trim()),
        Migration::Failed(failure) => failed(type_, failure),
    }
}

fn backends_ready(observed: &Observation) -> NewCondition {
    let type_ = "BackendsReady";
    match &observed.backends {
        None => {
            let message = "no pod has reported yet whether it reaches its servers";
            condition(type_, "Unknown", "NotReported", message)
        }
        Some(Ok(())) => condition(type_, "True", "AllReachable", ""),
        Some(Err(failure)) => failed(type_, failure),
    }
}

fn queue_metrics_available(observed: &Observation) -> NewCondition {
    let type_ = "QueueMetricsAvailable";
    match &observed.queue_metrics {
        None => {
            let message = "the lengths of the queues are known soon after the workers have started";
            condition(type_, "Unknown", "NotRead", message)
        }
        Some(Ok(())) => condition(type_, "True", "SampleComplete", ""),
        Some(Err(failure)) => failed(type_, failure),
    }
}

/// Reports a problem when it is True.
fn dead_letters(observed: &Observation) -> NewCondition {
    let type_ = "DeadLetters";
    match observed.dead_letters {
        None => condition(type_, "Unknown", "NotRead", ""),
        Some(0) => condition(type_, "False", "NoDeadLetters", ""),
        Some(_) => {
            let message = "commands that no worker could process are in chat.dead: `chat-worker dlq ls` lists them";
            condition(type_, "True", "DeadLettersFound", message)
        }
    }
}

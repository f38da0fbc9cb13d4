//! Reconciles one system, from top to bottom: observe, validate, build, apply, scale, status.
//!
//! A reconcile can be interrupted anywhere and repeated by another process, because it does not depend on the `State` of
//! earlier ones. The `State` only saves requests.

use crate::apply::replicas::{ScaleOutcome, scale};
use crate::apply::slots::{RolloutSlots, has_other_secrets, has_outdated_deployments};
use crate::apply::{Applier, ApplyError, LastApply};
use crate::build::{Objects, build, selector};
use crate::clock::now;
use crate::crd::{ChatSystem, ChatSystemStatus, Role};
use crate::failure::Failure;
use crate::gauges;
use crate::kinds::Kind;
use crate::maintenance;
use crate::metrics::{self, Outcome};
use crate::names::Component;
use crate::observe::child_state::{ChildId, ChildState, CronJobFacts, Facts, find_deployment};
use crate::observe::children::Children;
use crate::observe::migration::{self, FailedMigration, Migration};
use crate::observe::optional::{self, Discovery};
use crate::observe::pods::PodObservation;
use crate::observe::queues::{ManagementApi, ManagementClient, QueueObservation};
use crate::observe::rollout::Rollout;
use crate::observe::{SecretContents, read_secrets};
use crate::scaling::{QueueMetrics, ScalingHistory, decide, hibernate};
use crate::signing_key;
use crate::status::{
    Observation, RoleWorkers, StatusWriter, WrittenStatus, compute, events,
    foreign_autoscaler_event, is_migrating, is_schema_missing, is_significant_change,
    scaling_event, scaling_history, with_backlog_of,
};
use crate::validate::{Observed, System, validate};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::{Client, ResourceExt};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// A server error is reported after this many consecutive failures. A single one is usually temporary.
const REPORTED_SERVER_ERRORS: u32 = 3;
/// The minimum time between two updates of the backlog in the status.
const BACKLOG_INTERVAL: SignedDuration = SignedDuration::from_secs(30);

/// What the reconciles of all systems share.
pub struct Context {
    pub children: Children,
    pub status_writer: StatusWriter,
    client: Client,
    operator_namespace: String,
    discovery: Discovery,
    management_client: ManagementClient,
    /// For requests to pods.
    pub http: reqwest::Client,
    rollout_slots: Arc<RolloutSlots>,
}

/// What is kept of a system between two reconciles. Losing it does no harm.
#[derive(Default)]
pub struct State {
    /// The generation of the specification that `observed` describes.
    generation: Option<i64>,
    observed: Observation,
    /// Whether the Deployments may change. See `Context::holds_deployments`.
    may_roll_out: bool,
    /// What the last complete reconcile read.
    secrets: Option<Observed>,
    /// The name of the migration Job.
    migration_job: String,
    /// The last migration that failed.
    failed_migration: Option<FailedMigration>,
    last_applies: HashMap<ChildId, LastApply>,
    /// The number of consecutive writes that the API server answered with a server error.
    server_errors: u32,
    management_api: Option<ManagementApi>,
    queues: QueueObservation,
    pods: PodObservation,
    /// The scaling history of each role. After a restart it is read from the status.
    scaling: BTreeMap<Role, ScalingHistory>,
    /// The components for which an Event has reported that another HorizontalPodAutoscaler controls them.
    reported_autoscalers: BTreeSet<Component>,
    /// The last status that this process wrote.
    written_status: Option<WrittenStatus>,
    /// When the backlog in the status was last updated.
    backlog_written: Option<Timestamp>,
}

impl Context {
    pub fn new(
        client: &Client,
        operator_namespace: &str,
        rollout_slots: Arc<RolloutSlots>,
    ) -> reqwest::Result<Self> {
        // This client only talks to pods in the cluster, by plain HTTP: no proxy, no redirects, no certificates.
        let http = reqwest::Client::builder()
            .redirect(reqwest::redirect::Policy::none())
            .no_proxy()
            .tls_certs_only([])
            .build()?;
        let children = Children::default();
        rollout_slots.add_controller(&children);
        Ok(Self {
            children,
            status_writer: StatusWriter::new(client.clone()),
            client: client.clone(),
            operator_namespace: operator_namespace.to_owned(),
            discovery: Discovery::default(),
            management_client: ManagementClient::default(),
            http,
            rollout_slots,
        })
    }

    /// Reconciles a system. Without `is_complete`, the specification is not applied again, because nothing has changed.
    pub async fn reconcile(
        &self,
        resource: &ChatSystem,
        state: &mut State,
        is_complete: bool,
    ) -> Result<Outcome, kube::Error> {
        if is_complete {
            state.observed = self.apply_specification(resource, state).await?;
            state.generation = resource.metadata.generation;
        }

        // Observe what changes all the time.
        let children = self.children.of(&resource.uid().unwrap_or_default());
        let api = state.management_api.as_ref();
        let has_ready_worker = Role::ALL.into_iter().any(|role| {
            let rollout = rollout(&children, resource, Component::Worker(role));
            rollout.is_some_and(|rollout| rollout.ready > 0)
        });
        if resource.spec.is_hibernating() {
            // RabbitMQ may have been stopped, too.
            (state.queues, state.pods) = Default::default();
        } else {
            tokio::join!(
                state
                    .queues
                    .update(&self.management_client, api, has_ready_worker, now()),
                state.pods.update(
                    &self.client,
                    &self.http,
                    resource,
                    &children,
                    &state.migration_job,
                    now()
                ),
            );
        }

        // Scale.
        let before = state.status(resource);
        let workers = self
            .scale_workers(resource, &children, &before, state)
            .await?;

        // Status.
        state.observed = Observation {
            migrating_since: migration::running_since(&children, &state.migration_job),
            lacks_address: children
                .values()
                .any(|child| child.facts == Facts::Ingress { has_address: false }),
            api: rollout(&children, resource, Component::Api),
            api_selector: selector(&resource.name_any(), Component::Api),
            workers,
            backends: state.pods.backends.clone(),
            queue_metrics: state.queues.availability.clone(),
            dead_letters: state.queues.dead_letters(),
            ..std::mem::take(&mut state.observed)
        };
        // Others may roll out now.
        let workers = state.observed.workers.iter();
        let mut rollouts = workers
            .map(|workers| &workers.rollout)
            .chain(&state.observed.api);
        if !state.observed.is_rolling_out && rollouts.all(|rollout| rollout.complete) {
            let uid = resource.uid().unwrap_or_default();
            self.rollout_slots.release(&uid);
        }
        // There is nothing to report about a specification before it was applied.
        if state.generation == resource.metadata.generation {
            self.write_status(resource, &children, before, state)
                .await?;
        }
        Ok(match (&state.observed.failed, &state.observed.invalid) {
            (Some(_), _) => Outcome::Failed,
            (None, Some(_)) => Outcome::Refused,
            (None, None) => Outcome::Done,
        })
    }

    /// Reads the Secrets. Before, creates the one with the signing key if it is missing.
    async fn secrets(&self, resource: &ChatSystem) -> Result<SecretContents, kube::Error> {
        let read = || read_secrets(&self.client, resource, &self.operator_namespace);
        let secrets = read().await?;
        if !signing_key::is_missing(resource, &secrets.observed.secrets) {
            return Ok(secrets);
        }
        signing_key::create(&self.client, resource).await?;
        read().await
    }

    /// Reads what the children depend on, validates the specification, builds the children and applies them.
    async fn apply_specification(
        &self,
        resource: &ChatSystem,
        state: &mut State,
    ) -> Result<Observation, kube::Error> {
        // Fields that are not updated keep their values from the previous reconcile.
        let mut observed = Observation {
            invalid: None,
            failed: None,
            ..state.observed.clone()
        };

        // Observe.
        let (namespace, name) = (
            resource.namespace().unwrap_or_default(),
            resource.name_any(),
        );
        let uid = resource.uid().unwrap_or_default();
        let mut installed_kinds = self.discovery.installed_kinds(&self.client, now()).await?;
        let mut children = self.children.of(&uid);
        let optional =
            optional::list_children(&self.client, &mut installed_kinds, &namespace, &name, &uid);
        children.extend(optional.await?);
        if observed.migration == Migration::Running {
            observed.migration = migration::state(&children, &state.migration_job);
        }
        let secrets = match self.secrets(resource).await {
            Err(kube::Error::Api(status)) if status.code == 403 => {
                observed.failed = Some(Failure {
                    reason: "Forbidden".to_owned(),
                    message: format!(
                        "the operator may not read or create a Secret: {}",
                        status.message
                    ),
                });
                self.scale_api_only(resource, &children, state).await;
                return Ok(observed);
            }
            secrets => secrets?,
        };
        state.management_api = secrets.management_api;
        state.update_secrets(&secrets.observed);

        // Validate.
        let system = match validate(resource, &secrets.observed) {
            Ok(system) => system,
            Err(invalid) => {
                observed.invalid = Some(invalid);
                self.scale_api_only(resource, &children, state).await;
                return Ok(observed);
            }
        };

        // Build.
        let objects = build(&system);
        let running = maintenance::running_version(&system, &objects.migration, &children, now());
        observed.waits_for_window = running.is_some();
        let (system, objects) = match running {
            None => (system, objects),
            Some(running) => {
                let objects = build(&running);
                (running, objects)
            }
        };
        let job = migration::current_job(&children, &objects.migration);

        // A change of the version or of a password would migrate, and so hide that data has been lost. Deleting the last
        // successful Job allows the next migration.
        if is_schema_missing(&state.status(resource))
            && !system.spec.is_hibernating()
            && migration::is_due(&children, &objects.migration, now())
            && let Some((last, _)) = migration::last_successful(&children)
        {
            observed.migration = migration::state(&children, &last.name);
            observed.is_rolling_out = true;
            state.migration_job = last.name.clone();
            self.scale_api_only(resource, &children, state).await;
            return Ok(observed);
        }

        // Apply.
        observed.migration = migration::state(&children, &job);
        if system.spec.paused {
            observed.is_rolling_out = false;
            observed.missing_kinds = BTreeSet::new();
        } else {
            let is_hibernating = system.spec.is_hibernating();
            let holds_deployments = is_hibernating
                || self.holds_deployments(resource, &system, &objects, &children, state);
            let applier = Applier {
                client: &self.client,
                namespace: &namespace,
                name: &name,
                uid: &uid,
                version: &system.spec.version,
                children: &children,
                installed_kinds: &installed_kinds,
                is_hibernating,
                holds_deployments,
                last_applies: &mut state.last_applies,
                now: now(),
            };
            let applied = applier.apply(&objects).await;
            // The API is scaled even if a child was refused.
            let scaled = self.scale_api(resource, &children, state).await;
            match applied.and_then(|progress| Ok((progress, scaled?))) {
                Ok((progress, is_scaling)) => {
                    state.server_errors = 0;
                    observed.migration = progress.migration;
                    observed.is_rolling_out = progress.is_rolling_out || is_scaling;
                    observed.missing_kinds = progress.missing_kinds;
                }
                Err(error) => {
                    let Some(failure) = lasting_failure(&error, state) else {
                        return Err(error.error);
                    };
                    metrics::count_error(&error.error);
                    tracing::warn!(namespace, name, %error, "cannot apply a child");
                    observed.failed = Some(failure);
                }
            }
        }
        observed.migration = migration::explain(
            &self.client,
            &namespace,
            &children,
            &job,
            observed.migration,
            &mut state.failed_migration,
        )
        .await?;
        state.migration_job = job;
        Ok(observed)
    }

    /// Whether the Deployments have to stay as they are for now. A new operator may build other pods for the same
    /// specification. It then changes one system after the other, each in its maintenance window. Pods with outdated
    /// Secrets do not wait for the window, because an old password may stop working before.
    fn holds_deployments(
        &self,
        resource: &ChatSystem,
        system: &System,
        objects: &Objects,
        children: &BTreeMap<ChildId, ChildState>,
        state: &mut State,
    ) -> bool {
        let before = state.status(resource);
        // An earlier process may have been stopped while a change by a user waited for its migration.
        let has_begun = state.written_status.is_none() && is_migrating(&before);
        let is_changed_by_user =
            has_begun || before.observed_generation != resource.metadata.generation;
        let uid = resource.uid().unwrap_or_default();
        let window = resource.spec.maintenance_window.as_ref();
        let is_in_window = window.is_none_or(|window| window.contains(now()));
        state.may_roll_out = state.may_roll_out
            || is_changed_by_user
            || !has_outdated_deployments(objects, children, &system.spec.version)
            || ((is_in_window || has_other_secrets(objects, children))
                && self
                    .rollout_slots
                    .acquire(&uid, self.rollout_slots.systems(), now()));
        !state.may_roll_out
    }

    /// Scales the API to `spec.api.replicas`, or to 0 if the system is hibernating. With autoscaling it only scales up from 0,
    /// because a HorizontalPodAutoscaler ignores a Deployment with 0 replicas. Returns whether the number changes. In that
    /// case `children` still contains the old one.
    async fn scale_api(
        &self,
        resource: &ChatSystem,
        children: &BTreeMap<ChildId, ChildState>,
        state: &mut State,
    ) -> Result<bool, ApplyError> {
        let Some(rollout) = rollout(children, resource, Component::Api) else {
            return Ok(false);
        };
        let api = &resource.spec.api;
        let desired = match &api.autoscaling {
            _ if resource.spec.is_hibernating() => 0,
            None => api.replicas,
            Some(autoscaling) if rollout.desired == 0 => autoscaling.min_replicas,
            Some(_) => return Ok(false),
        };
        if rollout.desired == desired {
            return Ok(false);
        }
        let outcome = self.scale_component(resource, Component::Api, desired, state);
        match outcome.await {
            Ok(outcome) => Ok(!matches!(outcome, ScaleOutcome::ForeignAutoscaler(_))),
            Err(error) => Err(ApplyError {
                child: ChildId {
                    kind: Kind::Deployment,
                    name: Component::Api.object_name(&resource.name_any()),
                },
                error,
            }),
        }
    }

    /// Scales the API of a system whose specification cannot be applied. Its pods stay as they are: as for workers, only their
    /// number changes. A failure is only logged, because the status says why the specification cannot be applied.
    async fn scale_api_only(
        &self,
        resource: &ChatSystem,
        children: &BTreeMap<ChildId, ChildState>,
        state: &mut State,
    ) {
        if resource.spec.paused {
            return;
        }
        if let Err(error) = self.scale_api(resource, children, state).await {
            metrics::count_error(&error.error);
            let (namespace, name) = (
                resource.namespace().unwrap_or_default(),
                resource.name_any(),
            );
            tracing::warn!(namespace, name, %error, "cannot scale the API; trying again");
        }
    }

    /// Decides how many workers each role gets, and scales the Deployments.
    async fn scale_workers(
        &self,
        resource: &ChatSystem,
        children: &BTreeMap<ChildId, ChildState>,
        before: &ChatSystemStatus,
        state: &mut State,
    ) -> Result<Vec<RoleWorkers>, kube::Error> {
        let is_hibernating =
            resource.spec.is_hibernating() || is_paused_without_pods(resource, children);
        let mut workers = Vec::new();
        for role in Role::ALL {
            if let Some(rollout) = rollout(children, resource, Component::Worker(role)) {
                let scaled =
                    self.scale_role(resource, role, rollout, is_hibernating, before, state);
                workers.push(scaled.await);
            }
        }
        // Errors are returned only now, so that the other roles are scaled if one of them fails.
        workers.into_iter().collect()
    }

    async fn scale_role(
        &self,
        resource: &ChatSystem,
        role: Role,
        mut rollout: Rollout,
        is_hibernating: bool,
        before: &ChatSystemStatus,
        state: &mut State,
    ) -> Result<RoleWorkers, kube::Error> {
        let now = now();
        let queue_metrics = state.queues.metrics(role, now);
        let history = state.scaling.get(&role).copied();
        let history = history.unwrap_or_else(|| scaling_history(before, role));
        let policy = &resource.spec.workers.role(role).autoscaling;
        let mut decision = match is_hibernating {
            true => hibernate(history),
            false => decide(policy, queue_metrics, history, rollout.pod_counts(), now),
        };
        if decision.replicas != rollout.desired {
            let component = Component::Worker(role);
            let outcome = self.scale_component(resource, component, decision.replicas, state);
            match outcome.await? {
                ScaleOutcome::ScaledFrom(from) => {
                    let event = scaling_event(role, from, &decision, queue_metrics);
                    let (name, reason) = (resource.name_any(), &event.reason);
                    tracing::info!(name, reason, "{}", event.note);
                    self.status_writer.publish_event(resource, event).await;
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
        state.scaling.insert(role, decision.history);
        let backlog = match queue_metrics {
            QueueMetrics::Available { backlog, .. } => Some(backlog),
            QueueMetrics::Unavailable { .. } => None,
        };
        Ok(RoleWorkers {
            role,
            rollout,
            decision,
            backlog,
            stalled_seconds: backlog.and(state.queues.stalled_seconds(role)),
        })
    }

    /// Scales a component. If a HorizontalPodAutoscaler that the operator has not created controls it, an Event reports
    /// this once.
    async fn scale_component(
        &self,
        resource: &ChatSystem,
        component: Component,
        replicas: i32,
        state: &mut State,
    ) -> Result<ScaleOutcome, kube::Error> {
        let outcome = scale(&self.client, resource, component, replicas).await?;
        match &outcome {
            ScaleOutcome::ScaledFrom(_) => {
                state.reported_autoscalers.remove(&component);
            }
            ScaleOutcome::ForeignAutoscaler(autoscaler)
                if state.reported_autoscalers.insert(component) =>
            {
                let deployment = component.object_name(&resource.name_any());
                let event = foreign_autoscaler_event(autoscaler, &deployment);
                self.status_writer.publish_event(resource, event).await;
            }
            ScaleOutcome::Unchanged | ScaleOutcome::ForeignAutoscaler(_) => {}
        }
        Ok(outcome)
    }

    /// Updates the metrics, writes the status if it has changed significantly, and publishes the Events for the change.
    async fn write_status(
        &self,
        resource: &ChatSystem,
        children: &BTreeMap<ChildId, ChildState>,
        before: ChatSystemStatus,
        state: &mut State,
    ) -> Result<(), kube::Error> {
        let now = now();
        let mut status = compute(resource, &before, &state.observed, now);
        let (namespace, name) = (
            resource.namespace().unwrap_or_default(),
            resource.name_any(),
        );
        gauges::record_observation(&namespace, &name, &state.observed, &status.conditions);
        let facts = |component| cron_job_facts(children, resource, component);
        let (reconciliation, audit) = (facts(Component::Reconcile), facts(Component::Audit));
        gauges::record_cron_jobs(&namespace, &name, reconciliation, audit);

        let is_backlog_recent = state
            .backlog_written
            .is_some_and(|written| now.duration_since(written) < BACKLOG_INTERVAL);
        if is_backlog_recent {
            status = with_backlog_of(&before, status);
        }
        if !is_significant_change(&before, &status) {
            return Ok(());
        }
        let events = events(&before.conditions, &status.conditions);
        let Some(written) = self.status_writer.write_status(resource, status).await? else {
            return Ok(());
        };
        let backlogs = |status: &ChatSystemStatus| {
            let workers = status.workers.iter().map(|workers| workers.backlog);
            workers.collect::<Vec<_>>()
        };
        if backlogs(&before) != backlogs(&written.status) {
            state.backlog_written = Some(now);
        }
        state.written_status = Some(written);
        for event in events {
            self.status_writer.publish_event(resource, event).await;
        }
        Ok(())
    }
}

impl State {
    /// Lets the system roll out if a user has changed a Secret or a ConfigMap: changes by users never wait for other systems.
    fn update_secrets(&mut self, read: &Observed) {
        let before = self.secrets.replace(read.clone());
        self.may_roll_out |= before.is_some_and(|before| before != *read);
    }

    /// The newest known status: the one this process wrote last, unless the watch has delivered a newer resource.
    fn status(&self, resource: &ChatSystem) -> ChatSystemStatus {
        let written = self
            .written_status
            .as_ref()
            .filter(|written| resource.resource_version().as_ref() == Some(&written.based_on))
            .map(|written| &written.status);
        written
            .or(resource.status.as_ref())
            .cloned()
            .unwrap_or_default()
    }
}

/// The failure that the status reports. `None` if a retry is likely to help.
fn lasting_failure(error: &ApplyError, state: &mut State) -> Option<Failure> {
    let is_server_error = error.is_server_error();
    state.server_errors = if is_server_error {
        state.server_errors + 1
    } else {
        0
    };
    let is_lasting = !is_server_error || state.server_errors >= REPORTED_SERVER_ERRORS;
    error.failure().filter(|_| is_lasting)
}

fn rollout(
    children: &BTreeMap<ChildId, ChildState>,
    resource: &ChatSystem,
    component: Component,
) -> Option<Rollout> {
    find_deployment(children, &resource.name_any(), component).map(Rollout::from)
}

/// Whether a system was paused while it was hibernating. Until the pause ends it has no pods, whatever `spec.hibernate` is
/// meanwhile: its database is perhaps being restored.
fn is_paused_without_pods(resource: &ChatSystem, children: &BTreeMap<ChildId, ChildState>) -> bool {
    let has_pods = |component| {
        let rollout = rollout(children, resource, component);
        rollout.is_some_and(|rollout| rollout.desired > 0)
    };
    resource.spec.paused && !Component::WITH_DEPLOYMENT.into_iter().any(has_pods)
}

/// The facts of a CronJob. A missing CronJob counts as one that never ran.
fn cron_job_facts(
    children: &BTreeMap<ChildId, ChildState>,
    resource: &ChatSystem,
    component: Component,
) -> CronJobFacts {
    let child = ChildId {
        kind: Kind::CronJob,
        name: component.object_name(&resource.name_any()),
    };
    match children.get(&child).map(|state| &state.facts) {
        Some(Facts::CronJob(facts)) => *facts,
        _ => CronJobFacts::default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest;
    use crate::observe::child_state::DeploymentFacts;
    use crate::validate::{SecretFacts, Secrets};

    #[test]
    fn a_paused_system_gets_workers_only_if_it_has_pods() {
        let sample = include_str!("../../examples/ten-lines.yaml");
        let mut resource = manifest::read(sample).unwrap().remove(0);
        resource.spec.paused = true;
        let with_api_pods = |api_pods: i32| {
            let deployment = |component: Component| {
                let child = ChildId {
                    kind: Kind::Deployment,
                    name: component.object_name("acme"),
                };
                let facts = DeploymentFacts {
                    desired: if component == Component::Api {
                        api_pods
                    } else {
                        0
                    },
                    ..DeploymentFacts::default()
                };
                let state = ChildState {
                    resource_version: String::new(),
                    managed_fields_hash: None,
                    applied_hash: None,
                    checksum: None,
                    facts: Facts::Deployment(facts),
                };
                (child, state)
            };
            let children = Component::WITH_DEPLOYMENT.map(deployment);
            is_paused_without_pods(&resource, &children.into())
        };
        assert_eq!([0, 2].map(with_api_pods), [true, false]);
    }

    #[test]
    fn a_system_may_roll_out_once_a_secret_has_changed() {
        let secrets = |checksum: &str| {
            let facts = SecretFacts {
                checksums: [("url".to_owned(), checksum.to_owned())].into(),
                url_problems: BTreeMap::new(),
            };
            Observed {
                secrets: Secrets::Read([("acme-mysql".to_owned(), facts)].into()),
                config_maps: BTreeMap::new(),
                operator_namespace: String::new(),
            }
        };
        let mut state = State::default();
        let may_roll_out = |checksum: &str| {
            state.update_secrets(&secrets(checksum));
            state.may_roll_out
        };
        let allowed = ["1", "1", "2", "2"].map(may_roll_out);
        assert_eq!(allowed, [false, false, true, true]);
    }
}

//! Applies the child objects of a system in a fixed order, by server-side apply. Only children that
//! differ are written. `replicas` writes the number of pods.

mod child;
mod preview;
mod prune;
pub mod replicas;
pub mod slots;

pub use child::LastApply;
pub use preview::{Preview, preview};

use crate::build::{CHECKSUM, Deployments, Objects};
use crate::failure::Failure;
use crate::kinds::Kind;
use crate::names::Component;
use crate::observe::child_state::{
    ChildId, ChildStates, DeploymentFacts, Facts, JobFacts, find_deployment,
};
use crate::observe::migration::{self, Migration};
use crate::observe::rollout::Rollout;
use child::{ApplyOutcome, DesiredChild};
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::networking::v1::Ingress;
use k8s_openapi::jiff::Timestamp;
use kube::{Client, ResourceExt};
use serde::Serialize;
use std::collections::{BTreeSet, HashMap};

/// Applies the children of one system. Contains their current state and the access to the API
/// server.
pub struct Applier<'a> {
    pub client: &'a Client,
    pub namespace: &'a str,
    /// The name and the uid of the ChatSystem.
    pub name: &'a str,
    pub uid: &'a str,
    /// `spec.version`.
    pub version: &'a str,
    pub children: &'a ChildStates,
    /// The optional kinds that are installed in the cluster.
    pub installed_kinds: &'a BTreeSet<Kind>,
    /// Whether no pods are to run. Then no migration is started.
    pub is_hibernating: bool,
    /// Whether the Deployments stay as they are, because the system is hibernating or others are
    /// rolling out (`slots`).
    pub holds_deployments: bool,
    /// The results of earlier applies by this process.
    pub last_applies: &'a mut HashMap<ChildId, LastApply>,
    pub now: Timestamp,
}

/// How far `apply` got.
#[derive(Clone, Debug, PartialEq)]
pub struct ApplyProgress {
    pub migration: Migration,
    /// The template of a Deployment has just been changed, or still waits for the migration or for
    /// the workers.
    pub is_rolling_out: bool,
    /// Kinds that the specification needs and that are not installed in the cluster.
    pub missing_kinds: BTreeSet<Kind>,
}

const SERVER_ERROR: u16 = 500;
const ALREADY_EXISTS: &str = "AlreadyExists";

/// The API server refused a request for a child, or did not answer it.
#[derive(Debug, thiserror::Error)]
#[error("{} {}: {error}", .child.kind.name(), .child.name)]
pub struct ApplyError {
    pub child: ChildId,
    #[source]
    pub error: kube::Error,
}

impl ApplyError {
    /// Whether the API server answered with status 500. The cause may be temporary or lasting, such
    /// as a webhook whose server was removed.
    pub fn is_server_error(&self) -> bool {
        matches!(&self.error, kube::Error::Api(status) if status.code == SERVER_ERROR)
    }

    /// The failure to report in the status. `None` if a retry is likely to help.
    pub fn failure(&self) -> Option<Failure> {
        let kube::Error::Api(status) = &self.error else {
            return None;
        };
        let ChildId { kind, name } = &self.child;
        if status.reason == ALREADY_EXISTS {
            let kind = kind.name();
            return Some(Failure {
                reason: "NameTaken".to_owned(),
                message: format!(
                    "{kind} {name} exists and does not belong to this ChatSystem, so the operator does not change it; \
                     rename the ChatSystem, or delete the {kind}"
                ),
            });
        }
        let reason = match status.code {
            403 => "Forbidden",
            400 | 404 | 405 | 413 | 422 => "ApplyRefused",
            SERVER_ERROR => "ApplyFailed",
            _ => return None,
        };
        Some(Failure {
            reason: reason.to_owned(),
            message: format!(
                "the API server refuses {} {name}: {}",
                kind.name(),
                status.message
            ),
        })
    }
}

impl Applier<'_> {
    /// Applies all objects that can be applied now. Objects that have to wait for the migration or
    /// a rollout are left to a later call.
    pub async fn apply(mut self, objects: &Objects) -> Result<ApplyProgress, ApplyError> {
        let Objects {
            service_accounts,
            config_map,
            network_policies,
            migration,
            deployments,
            disruption_budgets,
            service,
            autoscaler,
            ingress,
            http_route,
            cron_jobs,
            pod_monitor,
        } = objects;
        let mut missing_kinds = BTreeSet::new();
        // Pods cannot be created without their ServiceAccount and do not start without their
        // settings. The NetworkPolicies must exist before the first connection.
        self.apply_all(service_accounts).await?;
        self.apply_object(config_map).await?;
        self.apply_all(network_policies).await?;
        // The Service and the disruption budgets exist before the pods they select.
        self.apply_object(service).await?;
        self.apply_all(disruption_budgets).await?;
        let migration = if self.is_hibernating {
            let job = migration::current_job(self.children, migration);
            migration::state(self.children, &job)
        } else {
            self.apply_migration(migration).await?
        };
        // Once any migration has succeeded, a missing API Deployment is created even if the current
        // migration has not, so that a failed migration cannot keep the API down. Before, the
        // database may belong to another system. A Job that runs again with other Secrets no longer
        // shows its success, but there are CronJobs only after one.
        let has_migrated = self.children.iter().any(|(child, state)| {
            let is_complete = matches!(&state.facts, Facts::Job(JobFacts::Complete { .. }));
            is_complete || child.kind == Kind::CronJob
        });
        let api = &deployments.api;
        if has_migrated && !self.is_hibernating && self.deployment(Component::Api).is_none() {
            self.apply_object(api).await?;
        }
        let mut is_rolling_out = !self.is_hibernating;
        if let Migration::Complete(_) = migration {
            is_rolling_out = !self.holds_deployments && self.apply_deployments(deployments).await?;
            self.apply_all(cron_jobs).await?;
        }
        // These refer to objects that exist by now.
        if let Some(autoscaler) = autoscaler {
            self.apply_object(autoscaler).await?;
        }
        if let Some(ingress) = ingress {
            self.apply_ingress(ingress).await?;
        }
        for object in http_route.iter().chain(pod_monitor) {
            let desired = DesiredChild::new(object);
            if self.installed_kinds.contains(&desired.id.kind) {
                self.apply_child(desired).await?;
            } else {
                missing_kinds.insert(desired.id.kind);
            }
        }
        // Last, so that nothing is deleted before its replacement exists.
        self.prune(objects, &missing_kinds).await?;
        Ok(ApplyProgress {
            migration,
            is_rolling_out,
            missing_kinds,
        })
    }

    /// Applies the Deployments. Returns whether a template was changed or still waits.
    ///
    /// Workers understand the commands of their own version of the API and of the previous one, so
    /// a new version is rolled out to them first. Other changes of the API do not wait for workers.
    async fn apply_deployments(&mut self, deployments: &Deployments) -> Result<bool, ApplyError> {
        let Deployments { workers, api } = deployments;
        let (mut are_unchanged, mut are_available) = (true, true);
        for (role, worker) in workers {
            are_unchanged &= self.apply_object(worker).await? == ApplyOutcome::Unchanged;
            let rollout = self.deployment(Component::Worker(*role)).map(Rollout::from);
            are_available &= rollout.is_some_and(|rollout| rollout.complete);
        }
        let api_facts = self.deployment(Component::Api);
        let is_new_version = api_facts.and_then(DeploymentFacts::version) != Some(self.version);
        if is_new_version && !(are_unchanged && are_available) {
            return Ok(true);
        }
        are_unchanged &= self.apply_object(api).await? == ApplyOutcome::Unchanged;
        Ok(!are_unchanged)
    }

    /// Applies the migration Job, which everything after it waits for. The Job is never changed: if
    /// it has to run again, it is deleted and created again.
    async fn apply_migration(&mut self, job: &Job) -> Result<Migration, ApplyError> {
        let desired = DesiredChild::new(job);
        let name = migration::current_job(self.children, job);
        if name != desired.id.name {
            // That Job has migrated already, and is not changed.
            return Ok(migration::state(self.children, &name));
        }
        let checksum = job.annotations().get(CHECKSUM).map(String::as_str);
        if migration::has_to_run_again(self.children, &name, checksum, self.now) {
            // The deletion triggers the next reconcile, which creates the Job again.
            self.delete(&desired.id).await?;
            return Ok(Migration::Running);
        }
        if migration::has_other_checksum(self.children, &name, checksum) {
            // It is still running, and runs again after that.
            return Ok(Migration::Running);
        }
        self.apply_child(desired).await?;
        Ok(match migration::state(self.children, &name) {
            Migration::None => Migration::Running,
            state => state,
        })
    }

    /// Applies the Ingress. Kubernetes sets the default IngressClass only when an Ingress is
    /// created, so an Ingress whose class was removed from the specification is deleted and created
    /// again.
    async fn apply_ingress(&mut self, ingress: &Ingress) -> Result<(), ApplyError> {
        let desired = DesiredChild::new(ingress);
        let class = ingress
            .spec
            .as_ref()
            .and_then(|spec| spec.ingress_class_name.as_ref());
        if class.is_none()
            && self.needs_apply(&desired)
            && self.manages_ingress_class(&desired.id).await?
        {
            // The deletion triggers the next reconcile, which creates the Ingress again.
            return self.delete(&desired.id).await;
        }
        self.apply_child(desired).await?;
        Ok(())
    }

    async fn apply_all<'o, K: Serialize + 'o>(
        &mut self,
        objects: impl IntoIterator<Item = &'o K>,
    ) -> Result<(), ApplyError> {
        for object in objects {
            self.apply_object(object).await?;
        }
        Ok(())
    }

    async fn apply_object(&mut self, object: &impl Serialize) -> Result<ApplyOutcome, ApplyError> {
        self.apply_child(DesiredChild::new(object)).await
    }

    fn deployment(&self, component: Component) -> Option<&DeploymentFacts> {
        find_deployment(self.children, self.name, component)
    }
}

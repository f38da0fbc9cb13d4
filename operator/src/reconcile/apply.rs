//! The step that writes the children of a plan, and its result.

use super::context::Reconcile;
use super::observe::Cluster;
use super::plan::{Obstacle, Plan};
use super::scale::Scaler;
use crate::apply::{Applier, ApplyError, LastApply};
use crate::clock::now;
use crate::failure::Failure;
use crate::kinds::Kind;
use crate::metrics::{self, Outcome};
use crate::observe::child_state::{ChildId, ChildStates};
use crate::observe::migration::{self, FailedMigration, Migration};
use crate::validate::InvalidFields;
use std::collections::{BTreeSet, HashMap};

/// A server error is reported after this many consecutive failures. A single one is usually
/// temporary.
const REPORTED_SERVER_ERRORS: u32 = 3;

/// How far a specification was applied. `status::Observation` explains the fields that it shares.
#[derive(Clone, Default)]
pub(super) struct Applied {
    /// The generation of that specification.
    pub(super) generation: Option<i64>,
    pub(super) invalid: Option<InvalidFields>,
    pub(super) failed: Option<Failure>,
    pub(super) missing_kinds: BTreeSet<Kind>,
    pub(super) migration: Migration,
    /// The name of the Job that `migration` describes.
    pub(super) migration_job: String,
    pub(super) is_rolling_out: bool,
    pub(super) waits_for_window: bool,
}

/// Writes the children of one system, and remembers how earlier writes ended.
#[derive(Default)]
pub(super) struct ChildWriter {
    last_applies: HashMap<ChildId, LastApply>,
    /// The number of consecutive writes that the API server answered with a server error.
    server_errors: u32,
    /// The last migration that failed.
    failed_migration: Option<FailedMigration>,
}

impl Applied {
    /// What stays true in the next complete reconcile, unless that finds out more.
    pub(super) fn carried_over(&self, run: &Reconcile<'_>, children: &ChildStates) -> Self {
        Self {
            generation: run.resource.metadata.generation,
            invalid: None,
            failed: None,
            migration: match &self.migration {
                Migration::Running => migration::state(children, &self.migration_job),
                other => other.clone(),
            },
            ..self.clone()
        }
    }

    pub(super) fn stopped_by(self, obstacle: Obstacle, children: &ChildStates) -> Self {
        match obstacle {
            Obstacle::Forbidden(failure) => Self {
                failed: Some(failure),
                ..self
            },
            Obstacle::Invalid(fields) => Self {
                invalid: Some(fields),
                ..self
            },
            Obstacle::SchemaMissing {
                last_successful_job,
                waits_for_window,
            } => Self {
                migration: migration::state(children, &last_successful_job),
                migration_job: last_successful_job,
                is_rolling_out: true,
                waits_for_window,
                ..self
            },
        }
    }

    pub(super) fn outcome(&self) -> Outcome {
        match (&self.failed, &self.invalid) {
            (Some(_), _) => Outcome::Failed,
            (None, Some(_)) => Outcome::Refused,
            (None, None) => Outcome::Done,
        }
    }
}

impl ChildWriter {
    /// Applies the plan and scales the API, unless the system is paused.
    pub(super) async fn apply(
        &mut self,
        run: &Reconcile<'_>,
        plan: &Plan,
        cluster: &Cluster,
        holds_deployments: bool,
        scaler: &mut Scaler,
        previous: Applied,
    ) -> Result<Applied, kube::Error> {
        let (client, spec) = (&run.context.client, &plan.system.spec);
        let (children, job) = (&cluster.children, &plan.migration_job);
        let mut applied = Applied {
            migration: migration::state(children, job),
            migration_job: job.clone(),
            waits_for_window: plan.waits_for_window,
            ..previous
        };
        if spec.paused {
            applied.is_rolling_out = false;
            applied.missing_kinds.clear();
        } else {
            let applier = Applier {
                client,
                namespace: &run.namespace,
                name: &run.name,
                uid: &run.uid,
                version: &spec.version,
                children,
                installed_kinds: &cluster.installed_kinds,
                is_hibernating: spec.is_hibernating(),
                holds_deployments,
                last_applies: &mut self.last_applies,
                now: now(),
            };
            let progress = applier.apply(&plan.objects).await;
            // The API is scaled even if a child was refused.
            match (progress, scaler.scale_api(run, children).await) {
                (Ok(progress), Ok(is_scaling)) => {
                    self.server_errors = 0;
                    applied.migration = progress.migration;
                    applied.is_rolling_out = progress.is_rolling_out || is_scaling;
                    applied.missing_kinds = progress.missing_kinds;
                }
                (Err(error), _) | (_, Err(error)) => {
                    applied.failed = Some(self.lasting_failure(run, error)?);
                }
            }
        }
        let (namespace, last) = (&run.namespace, &mut self.failed_migration);
        applied.migration =
            migration::explain(client, namespace, children, job, applied.migration, last).await?;
        Ok(applied)
    }

    /// The failure that the status reports. Returns the error instead if a retry is likely to help.
    fn lasting_failure(
        &mut self,
        Reconcile {
            namespace, name, ..
        }: &Reconcile<'_>,
        error: ApplyError,
    ) -> Result<Failure, kube::Error> {
        let is_server_error = error.is_server_error();
        self.server_errors = if is_server_error {
            self.server_errors + 1
        } else {
            0
        };
        let is_lasting = !is_server_error || self.server_errors >= REPORTED_SERVER_ERRORS;
        let Some(failure) = error.failure().filter(|_| is_lasting) else {
            return Err(error.error);
        };
        metrics::count_error(&error.error);
        tracing::warn!(namespace, name, %error, "cannot apply a child");
        Ok(failure)
    }
}

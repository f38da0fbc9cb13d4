//! The step that decides which children a system gets now: it validates the specification, chooses
//! the version and builds the objects. It is pure.

use super::context::Reconcile;
use crate::build::{Objects, build};
use crate::failure::Failure;
use crate::maintenance::running_version;
use crate::observe::child_state::ChildStates;
use crate::observe::migration;
use crate::status::is_schema_missing;
use crate::validate::{InvalidFields, Observed, System, validate};
use k8s_openapi::jiff::Timestamp;

/// What is to be applied.
pub(super) struct Plan {
    /// With the running version, if `waits_for_window`.
    pub(super) system: System,
    pub(super) objects: Objects,
    /// The name of the Job that migrates for this specification.
    pub(super) migration_job: String,
    /// A new version waits for the maintenance window.
    pub(super) waits_for_window: bool,
}

/// Why no child may be applied.
pub(super) enum Obstacle {
    /// The operator may not read or create a Secret.
    Forbidden(Failure),
    Invalid(InvalidFields),
    /// The database has lost its tables. A change of the version or of a password would migrate,
    /// and so hide the loss. Deleting the last successful Job allows the next migration.
    SchemaMissing {
        last_successful_job: String,
        waits_for_window: bool,
    },
}

pub(super) fn plan(
    run: &Reconcile<'_>,
    observed: &Observed,
    children: &ChildStates,
    now: Timestamp,
) -> Result<Plan, Obstacle> {
    let system = validate(run.resource, observed).map_err(Obstacle::Invalid)?;
    let objects = build(&system);
    let running = running_version(&system, &objects.migration, children, now);
    let waits_for_window = running.is_some();
    let objects = running.as_ref().map_or(objects, build);
    let system = running.unwrap_or(system);
    if is_schema_missing(&run.before)
        && !system.spec.is_hibernating()
        && migration::is_due(children, &objects.migration, now)
        && let Some((last, _)) = migration::last_successful(children)
    {
        return Err(Obstacle::SchemaMissing {
            last_successful_job: last.name.clone(),
            waits_for_window,
        });
    }
    Ok(Plan {
        migration_job: migration::current_job(children, &objects.migration),
        system,
        objects,
        waits_for_window,
    })
}

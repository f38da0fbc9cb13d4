//! Reconciles one system, from top to bottom: observe, plan, apply, scale, status.
//!
//! A reconcile can be interrupted anywhere and repeated by another process, because it does not
//! depend on the `State` of earlier ones. The `State` only saves requests.

mod apply;
mod context;
mod observe;
mod plan;
mod rollout;
mod scale;
mod status;

pub use context::Context;

use crate::clock::now;
use crate::crd::ChatSystem;
use crate::metrics::Outcome;
use apply::Applied;
use context::Reconcile;
use plan::{Obstacle, plan};

/// What each step keeps of a system between two reconciles. Losing it does no harm.
#[derive(Default)]
pub struct State {
    /// The result of the last complete reconcile.
    applied: Applied,
    servers: observe::Servers,
    rollout: rollout::Permission,
    writer: apply::ChildWriter,
    scaler: scale::Scaler,
    reporter: status::Reporter,
}

/// Reconciles a system. Without `is_complete`, the specification is not applied again, because
/// nothing has changed.
pub async fn reconcile(
    context: &Context,
    resource: &ChatSystem,
    state: &mut State,
    is_complete: bool,
) -> Result<Outcome, kube::Error> {
    let run = &Reconcile::new(context, resource, state.reporter.written());
    if is_complete {
        state.applied = apply_specification(run, state).await?;
    }
    let (applied, servers, scaler) = (&state.applied, &mut state.servers, &mut state.scaler);
    let children = &run.watched_children();
    servers.observe(run, children, &applied.migration_job).await;
    let workers = scaler
        .scale_workers(run, children, &mut servers.queues)
        .await?;
    let observed = status::observation(run, children, applied, servers, workers);
    rollout::release_slot_if_complete(run, &observed);
    // There is nothing to report about a specification before it was applied.
    if applied.generation == resource.metadata.generation {
        state.reporter.report(run, children, &observed).await?;
    }
    Ok(applied.outcome())
}

/// Reads what the children depend on, builds them from the specification, and applies them.
async fn apply_specification(
    run: &Reconcile<'_>,
    state: &mut State,
) -> Result<Applied, kube::Error> {
    let cluster = observe::read_cluster(run).await?;
    let children = &cluster.children;
    let previous = state.applied.carried_over(run, children);
    let plan = match observe::read_or_create_secrets(run).await? {
        Ok(secrets) => {
            state.servers.management_api = secrets.management_api;
            state.rollout.update_secrets(&secrets.observed);
            plan(run, &secrets.observed, children, now())
        }
        Err(failure) => Err(Obstacle::Forbidden(failure)),
    };
    let (writer, scaler) = (&mut state.writer, &mut state.scaler);
    match plan {
        Ok(plan) => {
            let is_held = state.rollout.holds_deployments(run, &plan, children);
            writer
                .apply(run, &plan, &cluster, is_held, scaler, previous)
                .await
        }
        Err(obstacle) => {
            scaler.scale_api_only(run, children).await;
            Ok(previous.stopped_by(obstacle, children))
        }
    }
}

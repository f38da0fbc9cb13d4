//! The step that reports what a reconcile has found: in the status, the gauges and Events.

use super::apply::Applied;
use super::context::Reconcile;
use super::observe::Servers;
use crate::build::selector;
use crate::clock::now;
use crate::crd::ChatSystemStatus;
use crate::gauges;
use crate::kinds::Kind;
use crate::names::Component;
use crate::observe::child_state::{ChildId, ChildStates, CronJobFacts, Facts};
use crate::observe::migration;
use crate::status::{
    Observation, RoleWorkers, WrittenStatus, compute, events, is_significant_change,
    with_backlog_of,
};
use k8s_openapi::jiff::{SignedDuration, Timestamp};

/// The minimum time between two updates of the backlog in the status.
const BACKLOG_INTERVAL: SignedDuration = SignedDuration::from_secs(30);

/// Writes the status of one system.
#[derive(Default)]
pub(super) struct Reporter {
    written: Option<WrittenStatus>,
    /// When the backlog in the status was last updated.
    backlog_written: Option<Timestamp>,
}

/// Joins the results of the other steps.
pub(super) fn observation(
    run: &Reconcile<'_>,
    children: &ChildStates,
    applied: &Applied,
    servers: &Servers,
    workers: Vec<RoleWorkers>,
) -> Observation {
    Observation {
        invalid: applied.invalid.clone(),
        failed: applied.failed.clone(),
        missing_kinds: applied.missing_kinds.clone(),
        migration: applied.migration.clone(),
        migrating_since: migration::running_since(children, &applied.migration_job),
        is_rolling_out: applied.is_rolling_out,
        waits_for_window: applied.waits_for_window,
        lacks_address: children
            .values()
            .any(|child| child.facts == Facts::Ingress { has_address: false }),
        api: run.rollout(children, Component::Api),
        api_selector: selector(&run.name, Component::Api),
        workers,
        backends: servers.pods.backends.clone(),
        queue_metrics: servers.queues.availability.clone(),
        dead_letters: servers.queues.dead_letters(),
        worker_gauges: servers.workers.gauges.clone(),
    }
}

impl Reporter {
    /// The last status that this process wrote.
    pub(super) fn written(&self) -> Option<&WrittenStatus> {
        self.written.as_ref()
    }

    /// Updates the gauges, writes the status if it has changed significantly, and publishes the
    /// Events for the change.
    pub(super) async fn report(
        &mut self,
        run: &Reconcile<'_>,
        children: &ChildStates,
        observed: &Observation,
    ) -> Result<(), kube::Error> {
        let (before, now) = (&run.before, now());
        let mut status = compute(run.resource, before, observed, now);
        gauges::record_observation(&run.namespace, &run.name, observed, &status.conditions);
        let facts = |component| cron_job_facts(children, &run.name, component);
        let (reconciliation, audit) = (facts(Component::Reconcile), facts(Component::Audit));
        gauges::record_cron_jobs(&run.namespace, &run.name, reconciliation, audit);

        let is_recent = |written| now.duration_since(written) < BACKLOG_INTERVAL;
        if self.backlog_written.is_some_and(is_recent) {
            status = with_backlog_of(before, status);
        }
        if !is_significant_change(before, &status) {
            return Ok(());
        }
        let events = events(&before.conditions, &status.conditions);
        let writer = &run.context.status_writer;
        let Some(written) = writer.write_status(run.resource, status).await? else {
            return Ok(());
        };
        if backlogs(before) != backlogs(&written.status) {
            self.backlog_written = Some(now);
        }
        self.written = Some(written);
        for event in events {
            run.publish_event(event).await;
        }
        Ok(())
    }
}

fn backlogs(status: &ChatSystemStatus) -> Vec<Option<i64>> {
    let workers = status.workers.iter();
    workers.map(|workers| workers.backlog).collect()
}

/// The facts of a CronJob. A missing CronJob counts as one that never ran.
fn cron_job_facts(children: &ChildStates, system: &str, component: Component) -> CronJobFacts {
    let child = ChildId {
        kind: Kind::CronJob,
        name: component.object_name(system),
    };
    match children.get(&child).map(|state| &state.facts) {
        Some(Facts::CronJob(facts)) => *facts,
        _ => CronJobFacts::default(),
    }
}

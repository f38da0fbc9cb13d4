//! The CronJobs for reconciliation and the audit. Concurrent or killed runs do no harm; `Forbid`
//! only avoids needless work. A hibernating system has no CronJobs.

use super::{meta, pod};
use crate::names::Component;
use crate::validate::System;
use k8s_openapi::api::batch::v1::{CronJob, CronJobSpec, JobSpec, JobTemplateSpec};
use k8s_openapi::api::core::v1::Container;

/// A run that could not start within this time is skipped. Without this limit, a CronJob that
/// missed more than 100 starts would never start again.
const START_DEADLINE_SECONDS: i64 = 200;

struct Task<'a> {
    component: Component,
    argument: &'a str,
    schedule: &'a str,
    suspend: bool,
    /// Longer than any run is expected to take.
    deadline_seconds: i64,
}

pub(super) fn build(system: &System) -> Vec<CronJob> {
    if system.spec.is_hibernating() {
        return Vec::new();
    }
    let (reconciliation, audit) = (&system.spec.reconciliation, &system.spec.audit);
    [
        Task {
            component: Component::Reconcile,
            argument: "reconcile",
            schedule: &reconciliation.schedule,
            suspend: reconciliation.suspend,
            deadline_seconds: 15 * 60,
        },
        Task {
            component: Component::Audit,
            argument: "audit",
            schedule: &audit.schedule,
            suspend: audit.suspend,
            deadline_seconds: 6 * 60 * 60,
        },
    ]
    .map(|task| cron_job(system, &task))
    .into()
}

fn cron_job(system: &System, task: &Task<'_>) -> CronJob {
    let container = Container {
        args: Some(vec![task.argument.to_owned()]),
        ..Container::default()
    };
    let mut template = pod::template(system, task.component, container, &[]);
    template.spec.get_or_insert_default().restart_policy = Some("Never".to_owned());
    CronJob {
        metadata: meta::of_component(system, task.component),
        spec: Some(CronJobSpec {
            schedule: task.schedule.to_owned(),
            time_zone: Some("Etc/UTC".to_owned()),
            suspend: Some(task.suspend),
            concurrency_policy: Some("Forbid".to_owned()),
            starting_deadline_seconds: Some(START_DEADLINE_SECONDS),
            successful_jobs_history_limit: Some(1),
            failed_jobs_history_limit: Some(1),
            job_template: JobTemplateSpec {
                metadata: Some(meta::of_template(system, task.component)),
                spec: Some(JobSpec {
                    template,
                    // No retries: the next scheduled run takes their place.
                    backoff_limit: Some(0),
                    active_deadline_seconds: Some(task.deadline_seconds),
                    ..JobSpec::default()
                }),
            },
        }),
        status: None,
    }
}

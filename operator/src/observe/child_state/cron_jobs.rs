//! The facts about a CronJob: when it last succeeded, when it has to succeed again, and whether it
//! has failed.

use super::schedule::longest_gap;
use super::{Facts, managed_fields_entry};
use k8s_openapi::api::batch::v1::CronJob;
use k8s_openapi::jiff::Timestamp;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CronJobFacts {
    pub last_success: Option<Timestamp>,
    /// When two scheduled runs in a row will have been missed, unless a run succeeds before. Absent
    /// while the CronJob is suspended.
    pub due: Option<Timestamp>,
    /// The last scheduled run is over, and no run has succeeded since it started.
    pub has_failed: bool,
}

pub(in crate::observe) fn cron_job_facts(cron_job: &CronJob) -> Facts {
    let status = cron_job.status.clone().unwrap_or_default();
    let last_success = status.last_successful_time.map(|time| time.0);
    let last_start = status.last_schedule_time.map(|time| time.0);
    let runs = status.active.is_some_and(|jobs| !jobs.is_empty());
    Facts::CronJob(CronJobFacts {
        last_success,
        due: due(cron_job, last_success),
        has_failed: !runs && last_start > last_success,
    })
}

/// See `CronJobFacts::due`. The time counts from the last success or from the operator's last
/// change of the CronJob, whichever is later. An apply without a difference does not update the
/// time in managedFields, so only creating, resuming or changing the CronJob restarts the count.
fn due(cron_job: &CronJob, last_success: Option<Timestamp>) -> Option<Timestamp> {
    let spec = cron_job.spec.as_ref()?;
    if spec.suspend == Some(true) {
        return None;
    }
    let applied = managed_fields_entry(&cron_job.metadata).and_then(|entry| entry.time.as_ref());
    let since = last_success.max(applied.map(|time| time.0))?;
    since.checked_add(longest_gap(&spec.schedule) * 2).ok()
}

#[cfg(test)]
mod tests {
    use super::super::ChildState;
    use super::*;
    use crate::build::MANAGER;
    use k8s_openapi::api::batch::v1::{CronJobSpec, CronJobStatus};
    use k8s_openapi::api::core::v1::ObjectReference;
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ManagedFieldsEntry, ObjectMeta, Time};

    /// A CronJob that runs every minute. `applied` and `success` are the minutes of the operator's
    /// last change and of the last success.
    fn each_minute(suspend: bool, applied: i64, success: Option<i64>) -> CronJob {
        let time = |minute: i64| Timestamp::from_second(60 * minute).ok().map(Time);
        CronJob {
            metadata: ObjectMeta {
                managed_fields: Some(vec![ManagedFieldsEntry {
                    manager: Some(MANAGER.to_owned()),
                    operation: Some("Apply".to_owned()),
                    time: time(applied),
                    ..ManagedFieldsEntry::default()
                }]),
                ..ObjectMeta::default()
            },
            spec: Some(CronJobSpec {
                schedule: "* * * * *".to_owned(),
                suspend: Some(suspend),
                ..CronJobSpec::default()
            }),
            status: Some(CronJobStatus {
                last_successful_time: success.and_then(time),
                ..CronJobStatus::default()
            }),
        }
    }

    #[test]
    fn a_cron_job_is_due_two_runs_after_its_last_success_or_change_unless_it_is_suspended() {
        for (suspend, applied, success, due) in [
            (false, 10, None, Some(12)),
            (false, 10, Some(11), Some(13)),
            // Suspended for hours, and then resumed.
            (false, 900, Some(11), Some(902)),
            (true, 10, Some(11), None),
        ] {
            let Facts::CronJob(facts) = cron_job_facts(&each_minute(suspend, applied, success))
            else {
                panic!("a CronJob has CronJobFacts");
            };
            let minute = facts.due.map(|time| time.as_second() / 60);
            assert_eq!(minute, due, "{applied} {success:?}");
        }
    }

    #[test]
    fn another_successful_run_of_a_cron_job_needs_no_reconcile() {
        let state = |job: CronJob| ChildState::new(&job.metadata, cron_job_facts(&job));
        let before = state(each_minute(false, 10, Some(11)));
        let after = state(each_minute(false, 10, Some(12)));
        assert_ne!(after, before);
        assert!(!after.needs_reconcile(&before));
    }

    #[test]
    fn a_cron_job_has_failed_if_its_last_scheduled_run_ended_without_success() {
        let at = |second: i64| Timestamp::from_second(second).ok();
        for (start, active, success, has_failed) in [
            (None, false, None, false),
            (at(60), true, None, false),
            (at(60), false, None, true),
            (at(60), false, at(63), false),
            (at(120), true, at(63), false),
            (at(120), false, at(63), true),
            // The success is that of a run that was started by hand, so there is no scheduled start
            // for it.
            (at(120), false, at(130), false),
        ] {
            let status = CronJobStatus {
                active: active.then(|| vec![ObjectReference::default()]),
                last_schedule_time: start.map(Time),
                last_successful_time: success.map(Time),
            };
            let facts = cron_job_facts(&CronJob {
                status: Some(status),
                ..CronJob::default()
            });
            let expected = CronJobFacts {
                last_success: success,
                due: None,
                has_failed,
            };
            assert_eq!(facts, Facts::CronJob(expected), "{start:?} {active}");
        }
    }
}

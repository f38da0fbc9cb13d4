//! The state of the migration Job, and the reason if it failed.

use super::child_state::{self, ChildId, ChildState, ChildStates, Facts, JobFacts};
use super::exit_message::exit_message;
use crate::build::{CHECKSUM, system_objects_selector};
use crate::failure::Failure;
use crate::kinds::Kind;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{ContainerStateTerminated, Pod};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use model::endpoint::CHECK_ADDRESS;

/// A failed Job is created again after this time, because its cause may have been fixed.
const RETRY_DELAY: SignedDuration = SignedDuration::from_mins(10);

/// The state of the migration Job for the current specification.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Migration {
    /// The Job does not exist yet, for example because the specification is invalid.
    #[default]
    None,
    Running,
    /// With the Job's own message.
    Complete(String),
    Failed(Failure),
}

/// A failed migration. It is kept because the pods that reported the failure may have been deleted
/// by the next reconcile, and the Job may have been created again under the same name.
pub struct FailedMigration {
    job: String,
    failed_at: Option<Timestamp>,
    failure: Failure,
}

impl FailedMigration {
    /// Whether this is still the latest result of the Job. A running retry has no result yet.
    /// `failed_at` and `migration` describe the current state of the Job.
    fn is_latest_result(
        &self,
        job: &str,
        failed_at: Option<Timestamp>,
        migration: &Migration,
    ) -> bool {
        let is_same_run = match migration {
            Migration::Running => true,
            Migration::Failed(_) => self.failed_at == failed_at,
            Migration::None | Migration::Complete(_) => false,
        };
        self.job == job && is_same_run
    }
}

/// The name of the Job that migrates for the current specification: `job`, or the last successful
/// one if it has the same annotation `build::CHECKSUM`. In that case `job` need not run.
pub fn current_job(children: &ChildStates, job: &Job) -> String {
    let checksum = job.annotations().get(CHECKSUM);
    match last_successful(children) {
        Some((last, state)) if checksum.is_some() && state.checksum.as_ref() == checksum => {
            last.name.clone()
        }
        _ => job.name_any(),
    }
}

/// The Job that succeeded last.
pub fn last_successful(children: &ChildStates) -> Option<(&ChildId, &ChildState)> {
    let successful = children.iter().filter_map(|(child, state)| {
        let Facts::Job(JobFacts::Complete { at, .. }) = &state.facts else {
            return None;
        };
        Some((*at, child, state))
    });
    let (_, child, state) = successful.max_by_key(|(at, ..)| *at)?;
    Some((child, state))
}

/// Replaces the generic failure of a migration by the one that its pods reported. This failure is
/// kept in `last_failed` while the Job is retried, until the retry has a result.
pub async fn explain(
    client: &Client,
    namespace: &str,
    children: &ChildStates,
    job: &str,
    migration: Migration,
    last_failed: &mut Option<FailedMigration>,
) -> Result<Migration, kube::Error> {
    let failed_at = failed_at(children, job);
    if let Some(last) = &*last_failed
        && last.is_latest_result(job, failed_at, &migration)
    {
        return Ok(Migration::Failed(last.failure.clone()));
    }
    *last_failed = None;
    let Migration::Failed(failure) = migration else {
        return Ok(migration);
    };
    let failure = read_failure(client, namespace, job)
        .await?
        .unwrap_or(failure);
    *last_failed = Some(FailedMigration {
        job: job.to_owned(),
        failed_at,
        failure: failure.clone(),
    });
    Ok(Migration::Failed(failure))
}

/// The state of the migration according to the Job, without the output of its pods.
pub fn state(children: &ChildStates, job: &str) -> Migration {
    match job_facts(children, job) {
        None => Migration::None,
        Some(JobFacts::Unfinished { .. }) => Migration::Running,
        Some(JobFacts::Complete { message, .. }) => Migration::Complete(message.clone()),
        Some(JobFacts::Failed { message, .. }) => Migration::Failed(Failure {
            reason: "MigrationFailed".to_owned(),
            message: message.clone(),
        }),
    }
}

/// Whether a migration would run if `job` were applied now.
pub fn is_due(children: &ChildStates, job: &Job, now: Timestamp) -> bool {
    let current = current_job(children, job);
    let checksum = job.annotations().get(CHECKSUM).map(String::as_str);
    !matches!(state(children, &current), Migration::Complete(_))
        || (current == job.name_any() && has_to_run_again(children, &current, checksum, now))
}

/// Reads the migration Jobs of the system with this name and uid.
pub async fn list_jobs(
    client: &Client,
    namespace: &str,
    name: &str,
    uid: &str,
) -> Result<ChildStates, kube::Error> {
    let jobs: Api<Job> = Api::namespaced(client.clone(), namespace);
    let params = ListParams::default().labels(&system_objects_selector(name));
    let mut children = ChildStates::new();
    for job in jobs.list(&params).await? {
        if child_state::owner(&job.metadata).is_some_and(|owner| owner.uid == uid) {
            let child = ChildId {
                kind: Kind::Job,
                name: job.name_any(),
            };
            let facts = child_state::job_facts(&job);
            children.insert(child, ChildState::new(&job.metadata, facts));
        }
    }
    Ok(children)
}

/// When the Job started, if its program is running.
pub fn running_since(children: &ChildStates, job: &str) -> Option<Timestamp> {
    match job_facts(children, job)? {
        JobFacts::Unfinished { running_since, .. } => *running_since,
        _ => None,
    }
}

/// When the Job failed. `None` if it did not.
fn failed_at(children: &ChildStates, job: &str) -> Option<Timestamp> {
    match job_facts(children, job)? {
        JobFacts::Failed { at, .. } => *at,
        _ => None,
    }
}

/// Whether the Job has to be created again: it ended with another checksum, it failed long enough
/// ago, or another migration has succeeded since. In the last case the schema may have changed, and
/// another run checks whether this version still supports it. `checksum` is the annotation
/// `build::CHECKSUM` that the Job should have.
pub fn has_to_run_again(
    children: &ChildStates,
    job: &str,
    checksum: Option<&str>,
    now: Timestamp,
) -> bool {
    match job_facts(children, job) {
        Some(JobFacts::Failed { .. } | JobFacts::Complete { .. })
            if has_other_checksum(children, job, checksum) =>
        {
            true
        }
        Some(JobFacts::Failed { at: Some(at), .. }) => now.duration_since(*at) >= RETRY_DELAY,
        Some(JobFacts::Complete { at: Some(at), .. }) => children.values().any(|other| {
            matches!(&other.facts, Facts::Job(JobFacts::Complete { at: Some(later), .. }) if later > at)
        }),
        _ => false,
    }
}

/// Whether the Job exists with another checksum, for example because a Secret has changed since.
pub fn has_other_checksum(children: &ChildStates, job: &str, checksum: Option<&str>) -> bool {
    find(children, job).is_some_and(|state| state.checksum.as_deref() != checksum)
}

fn job_facts<'a>(children: &'a ChildStates, job: &str) -> Option<&'a JobFacts> {
    match &find(children, job)?.facts {
        Facts::Job(facts) => Some(facts),
        _ => None,
    }
}

fn find<'a>(children: &'a ChildStates, job: &str) -> Option<&'a ChildState> {
    let child = ChildId {
        kind: Kind::Job,
        name: job.to_owned(),
    };
    children.get(&child)
}

/// Reads the failure that the last failed pod of the Job reported. `None` if no such pod is left.
async fn read_failure(
    client: &Client,
    namespace: &str,
    job: &str,
) -> Result<Option<Failure>, kube::Error> {
    let pods: Api<Pod> = Api::namespaced(client.clone(), namespace);
    let params = ListParams::default().labels(&format!("batch.kubernetes.io/job-name={job}"));
    Ok(last_failure(&pods.list(&params).await?.items))
}

/// The failure that the last failed of these pods reported.
pub(super) fn last_failure<'a>(pods: impl IntoIterator<Item = &'a Pod>) -> Option<Failure> {
    let failed = pods
        .into_iter()
        .filter_map(terminated)
        .filter(|container| container.exit_code != 0);
    let last = failed.max_by_key(|container| container.finished_at.as_ref().map(|time| time.0));
    last.map(exit_failure)
}

fn terminated(pod: &Pod) -> Option<&ContainerStateTerminated> {
    let containers = pod.status.as_ref()?.container_statuses.as_ref()?;
    containers.first()?.state.as_ref()?.terminated.as_ref()
}

fn exit_failure(container: &ContainerStateTerminated) -> Failure {
    let reason = match container.exit_code {
        2 => "SettingsRefused",
        3 => "DowngradeRefused",
        _ => "MigrationFailed",
    };
    let exit_code = container.exit_code;
    let mut message = exit_message(container)
        .unwrap_or_else(|| format!("chat-worker migrate ended with exit code {exit_code}"));
    // The program does not know about NetworkPolicies.
    if message.ends_with(CHECK_ADDRESS) {
        message.push_str("; spec.networkPolicy.egressPorts must contain its port");
    }
    Failure {
        reason: reason.to_owned(),
        message,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::child;

    fn terminated(exit_code: i32, message: &str) -> ContainerStateTerminated {
        ContainerStateTerminated {
            exit_code,
            message: Some(message.to_owned()),
            ..ContainerStateTerminated::default()
        }
    }

    #[test]
    fn a_failed_migration_is_reported_with_its_last_line_of_output() {
        let downgrade = exit_failure(&terminated(
            3,
            "starting\nthe schema is newer than this program\n",
        ));
        assert_eq!(downgrade.reason, "DowngradeRefused");
        assert_eq!(downgrade.message, "the schema is newer than this program");
        let denied = "Access denied for user 'canary'@'10.0.0.7' (using password: YES)";
        assert_eq!(
            exit_failure(&terminated(1, denied)).message,
            "Access denied for user (using password: YES)"
        );
        let no_answer = format!("no answer within 2s; {CHECK_ADDRESS}");
        assert_eq!(
            exit_failure(&terminated(1, &no_answer)).message,
            format!("{no_answer}; spec.networkPolicy.egressPorts must contain its port")
        );
        let settings =
            "error: invalid settings\n  CHAT_MYSQL_URL: is not set\n      for example x\n";
        assert_eq!(
            exit_failure(&terminated(2, settings)).message,
            "error: invalid settings CHAT_MYSQL_URL: is not set for example x"
        );
        let silent = exit_failure(&terminated(137, ""));
        assert_eq!(silent.reason, "MigrationFailed");
        assert_eq!(
            silent.message,
            "chat-worker migrate ended with exit code 137"
        );
        let long = exit_failure(&terminated(1, &"x".repeat(9_999)));
        assert_eq!(long.message.len(), 500);
    }

    #[test]
    fn a_failed_migration_is_reported_until_the_next_result() {
        let failure = Failure {
            reason: "DowngradeRefused".to_owned(),
            message: String::new(),
        };
        let at = |second| Timestamp::from_second(second).ok();
        let migration = FailedMigration {
            job: "old".to_owned(),
            failed_at: at(1),
            failure: failure.clone(),
        };
        let failed = Migration::Failed(failure);
        for (job, failed_at, now, expected) in [
            ("old", at(1), &failed, true),
            ("old", None, &Migration::Running, true),
            ("old", at(2), &failed, false),
            ("old", None, &Migration::Complete(String::new()), false),
            ("new", None, &Migration::Running, false),
        ] {
            let result = migration.is_latest_result(job, failed_at, now);
            assert_eq!(result, expected, "{job} {now:?}");
        }
    }

    #[test]
    fn a_migration_with_the_same_checksum_replaces_one_that_another_operator_would_build() {
        let second = |second| Timestamp::from_second(second).ok();
        let completed = |name: &str, checksum: &str, at: i64| {
            let (at, message) = (second(at), String::new());
            let facts = Facts::Job(JobFacts::Complete { at, message });
            let (job, mut state) = child(Kind::Job, name, facts);
            state.checksum = Some(checksum.to_owned());
            (job, state)
        };
        let mut desired = Job::default();
        desired.metadata.name = Some("new".to_owned());
        desired.metadata.annotations = Some([(CHECKSUM.to_owned(), "a".to_owned())].into());
        for (jobs, current) in [
            (vec![], "new"),
            (vec![completed("old", "a", 1)], "old"),
            (vec![completed("old", "b", 1)], "new"),
            // The other migration may have changed the tables.
            (
                vec![completed("old", "a", 1), completed("other", "b", 2)],
                "new",
            ),
        ] {
            assert_eq!(current_job(&jobs.into_iter().collect(), &desired), current);
        }
    }

    #[test]
    fn a_migration_runs_again_ten_minutes_after_a_failure_or_after_another_migration() {
        let second = |second| Timestamp::from_second(second).unwrap();
        let job = |name: &str, facts: JobFacts| child(Kind::Job, name, Facts::Job(facts));
        let complete = |at: i64| JobFacts::Complete {
            at: Some(second(at)),
            message: String::new(),
        };
        let failed = JobFacts::Failed {
            at: Some(second(1_000)),
            message: String::new(),
        };
        let unfinished = JobFacts::Unfinished {
            has_pod: false,
            running_since: None,
        };
        for (facts, other, now, runs_again) in [
            (failed.clone(), complete(1), 1_599, false),
            (failed, complete(1), 1_600, true),
            (complete(1_000), complete(999), 9_999, false),
            (complete(1_000), complete(1_001), 1_002, true),
            (unfinished, complete(1_001), 9_999, false),
        ] {
            let children = [job("job", facts.clone()), job("other", other)].into();
            let result = has_to_run_again(&children, "job", None, second(now));
            assert_eq!(result, runs_again, "{facts:?} at {now}");
        }
        let none = ChildStates::new();
        assert!(!has_to_run_again(&none, "job", None, second(9_999)));
        let children = [job("job", complete(1))].into();
        assert!(has_to_run_again(
            &children,
            "job",
            Some("rotated"),
            second(1)
        ));
    }
}

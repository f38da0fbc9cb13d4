//! Deletes children that no longer belong to a system. Only kinds in `Kind` and objects owned by
//! the system's uid are considered. Each object is read again before it is deleted, because the
//! index may be outdated.

use super::{Applier, ApplyError};
use crate::build::Objects;
use crate::kinds::Kind;
use crate::observe::child_state::{self, ChildId, ChildState, ChildStates, Facts, JobFacts};
use k8s_openapi::jiff::Timestamp;
use kube::api::{DeleteParams, Preconditions};
use std::collections::BTreeSet;

impl Applier<'_> {
    /// Deletes superfluous children. `missing_kinds` are the kinds that the specification needs and
    /// that are not installed in the cluster.
    pub(super) async fn prune(
        &mut self,
        objects: &Objects,
        missing_kinds: &BTreeSet<Kind>,
    ) -> Result<(), ApplyError> {
        let documents = objects.documents();
        let desired = documents.iter().map(ChildId::of);
        for child in superfluous(self.children, &desired.collect(), missing_kinds) {
            self.delete(&child).await?;
        }
        Ok(())
    }

    /// Deletes a child if this system owns it. The preconditions ensure that the deleted object is
    /// the one just read.
    pub(super) async fn delete(&mut self, child: &ChildId) -> Result<(), ApplyError> {
        let apply_error = |error| ApplyError {
            child: child.clone(),
            error,
        };
        let api = self.api(child.kind);
        let found = api
            .get_metadata_opt(&child.name)
            .await
            .map_err(apply_error)?;
        let Some(meta) = found.map(|object| object.metadata) else {
            return Ok(());
        };
        if child_state::owner(&meta).is_none_or(|owner| owner.uid != self.uid)
            || meta.deletion_timestamp.is_some()
        {
            return Ok(());
        }
        let params = DeleteParams::background().preconditions(Preconditions {
            uid: meta.uid,
            resource_version: meta.resource_version,
        });
        match api.delete(&child.name, &params).await {
            Ok(_) => {
                let (kind, name) = (child.kind.name(), &child.name);
                tracing::info!(namespace = self.namespace, kind, name, "deleted");
                self.last_applies.remove(child);
                Ok(())
            }
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
            // A conflict means that the object changed since it was read. The reconcile starts
            // over.
            Err(error) => Err(apply_error(error)),
        }
    }
}

/// The children that exist and are no longer desired.
///
/// Of the old migration Jobs, a running one is left to end, which can take hours. One that has not
/// started is deleted. The last failed one is kept for inspection, and the last successful one is
/// kept until the current Job succeeds. The Ingress is kept while the HTTPRoute that replaces it
/// cannot be created.
pub(super) fn superfluous(
    children: &ChildStates,
    desired: &BTreeSet<ChildId>,
    missing_kinds: &BTreeSet<Kind>,
) -> Vec<ChildId> {
    let newest = |succeeded: bool| {
        let jobs = children
            .iter()
            .filter(move |(_, state)| has_succeeded(state) == Some(succeeded));
        jobs.max_by_key(|(child, state)| (desired.contains(*child), ended_at(state)))
            .map(|(child, _)| child)
    };
    let kept = [newest(true), newest(false)];
    let undesired = children
        .iter()
        .filter(|(child, _)| !desired.contains(*child));
    undesired
        .filter(|(child, state)| match child.kind {
            Kind::Job => !is_running(state) && !kept.contains(&Some(*child)),
            Kind::Ingress => !missing_kinds.contains(&Kind::HTTPRoute),
            _ => true,
        })
        .map(|(child, _)| child.clone())
        .collect()
}

fn is_running(state: &ChildState) -> bool {
    matches!(
        &state.facts,
        Facts::Job(JobFacts::Unfinished {
            running_since: Some(_),
            ..
        })
    )
}

/// Whether a Job succeeded. `None` if it has not ended, and for other kinds.
fn has_succeeded(state: &ChildState) -> Option<bool> {
    match &state.facts {
        Facts::Job(JobFacts::Complete { .. }) => Some(true),
        Facts::Job(JobFacts::Failed { .. }) => Some(false),
        _ => None,
    }
}

fn ended_at(state: &ChildState) -> Option<Timestamp> {
    match &state.facts {
        Facts::Job(JobFacts::Complete { at, .. } | JobFacts::Failed { at, .. }) => *at,
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::state;

    fn child(kind: Kind, name: &str) -> ChildId {
        ChildId {
            kind,
            name: name.to_owned(),
        }
    }

    fn at(second: i64) -> Option<Timestamp> {
        Some(Timestamp::from_second(second).unwrap())
    }

    fn complete(second: i64) -> Facts {
        let message = String::new();
        Facts::Job(JobFacts::Complete {
            at: at(second),
            message,
        })
    }

    fn failed(second: i64) -> Facts {
        let message = String::new();
        Facts::Job(JobFacts::Failed {
            at: at(second),
            message,
        })
    }

    fn unfinished(running_since: Option<Timestamp>) -> Facts {
        Facts::Job(JobFacts::Unfinished {
            has_pod: true,
            running_since,
        })
    }

    #[test]
    fn a_child_that_is_no_longer_desired_is_deleted() {
        let all = [
            child(Kind::Ingress, "acme-api"),
            child(Kind::Service, "acme-api"),
        ];
        let children = all.clone().map(|child| (child, state(Facts::None))).into();
        let [ingress, service] = all;
        let desired = [service].into();
        let missing_kinds = BTreeSet::new();
        assert_eq!(superfluous(&children, &desired, &missing_kinds), [ingress]);
    }

    #[test]
    fn an_ingress_is_kept_while_the_http_route_that_replaces_it_cannot_be_created() {
        let ingress = child(Kind::Ingress, "acme-api");
        let children = [(ingress, state(Facts::None))].into();
        let missing_kinds = [Kind::HTTPRoute].into();
        assert_eq!(superfluous(&children, &BTreeSet::new(), &missing_kinds), []);
    }

    #[test]
    fn an_undesired_migration_job_is_deleted_even_if_it_ended_after_the_desired_one() {
        let jobs = [("current", complete(10)), ("other", complete(20))];
        let children = jobs.map(|(name, facts)| (child(Kind::Job, name), state(facts)));
        let desired = [child(Kind::Job, "current")].into();
        let deleted = superfluous(&children.into(), &desired, &BTreeSet::new());
        assert_eq!(deleted, [child(Kind::Job, "other")]);
    }

    #[test]
    fn the_last_failed_migration_job_and_running_ones_are_kept() {
        let jobs = [
            ("current", complete(50)),
            ("old", complete(40)),
            ("failed", failed(30)),
            ("older", complete(20)),
            ("failed-before", failed(10)),
            ("pending", unfinished(None)),
            ("running", unfinished(at(45))),
        ];
        let children = jobs.map(|(name, facts)| (child(Kind::Job, name), state(facts)));
        let desired = [child(Kind::Job, "current")].into();
        let deleted = superfluous(&children.into(), &desired, &BTreeSet::new());
        let names: Vec<_> = deleted.iter().map(|child| child.name.as_str()).collect();
        assert_eq!(names, ["failed-before", "old", "older", "pending"]);
    }
}

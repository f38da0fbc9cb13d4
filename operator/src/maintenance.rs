//! Decides whether a new version has to wait for the maintenance window. Other changes do not wait:
//! until the window begins, the operator applies them to the running version.

use crate::crd::ImageDigests;
use crate::names::Component;
use crate::observe::child_state::{ChildStates, DeploymentFacts, find_deployment};
use crate::observe::migration::{self, Migration};
use crate::validate::System;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;

/// The system with the images that are running, if its new version has to wait. `migration` is the
/// Job of the new version.
///
/// An upgrade that has begun also goes on after the window, because the tables may have changed.
pub fn running_version(
    system: &System,
    migration: &Job,
    children: &ChildStates,
    now: Timestamp,
) -> Option<System> {
    if system.spec.maintenance_window.as_ref()?.contains(now) {
        return None;
    }
    let deployments = Component::WITH_DEPLOYMENT
        .map(|component| find_deployment(children, &system.name, component));
    let version = system.spec.version.as_str();
    let has_version = |facts: &&DeploymentFacts| facts.version() == Some(version);
    let migration = migration::state(children, &migration.name_any());
    if deployments.iter().flatten().any(has_version)
        || matches!(migration, Migration::Running | Migration::Complete(_))
    {
        return None;
    }
    let [api, worker, ..] = deployments;
    // One of them may have been deleted by accident.
    let any = api.or(worker)?;
    let digest = |facts: Option<&DeploymentFacts>| facts?.digest().map(str::to_owned);
    let digests = digest(api).zip(digest(worker));
    let mut running = system.clone();
    running.spec.version = any.version()?.to_owned();
    running.spec.image.registry = any.registry()?.to_owned();
    running.spec.image.digests = digests.map(|(api, worker)| ImageDigests { api, worker });
    Some(running)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::build::build;
    use crate::crd::MaintenanceWindow;
    use crate::fixtures::{child, ten_lines, validated};
    use crate::kinds::Kind;
    use crate::observe::child_state::{Facts, JobFacts};
    use std::collections::BTreeMap;

    const OLD_API: &str = "registry:5000/chat-api:0.1.0@sha256:1";
    const OLD_WORKER: &str = "registry:5000/chat-worker:0.1.0@sha256:2";

    /// The sample with version 0.2.0, and a window from 2 to 3 o'clock.
    fn upgraded() -> System {
        let mut resource = ten_lines();
        resource.spec.version = "0.2.0".to_owned();
        resource.spec.maintenance_window = Some(MaintenanceWindow {
            days: Vec::new(),
            start_hour: 2,
            duration_hours: 1,
        });
        validated(&resource)
    }

    /// Deployments with these images.
    fn deployments(api: &str, worker: &str) -> ChildStates {
        let deployment = |component: Component| {
            let image = match component {
                Component::Api => api,
                _ => worker,
            };
            let facts = DeploymentFacts {
                image: image.to_owned(),
                ..DeploymentFacts::default()
            };
            let name = component.object_name("acme");
            child(Kind::Deployment, &name, Facts::Deployment(facts))
        };
        Component::WITH_DEPLOYMENT.map(deployment).into()
    }

    fn running(children: &ChildStates, time: &str) -> Option<System> {
        let system = upgraded();
        let migration = build(&system).migration;
        running_version(&system, &migration, children, time.parse().unwrap())
    }

    #[test]
    fn outside_the_window_the_running_images_are_kept() {
        let children = deployments(OLD_API, OLD_WORKER);
        assert_eq!(running(&children, "2026-12-20T02:30:00Z"), None);
        let spec = running(&children, "2026-12-20T03:30:00Z").unwrap().spec;
        assert_eq!(spec.version, "0.1.0");
        assert_eq!(spec.image.registry, "registry:5000");
        let digests = ImageDigests {
            api: "sha256:1".to_owned(),
            worker: "sha256:2".to_owned(),
        };
        assert_eq!(spec.image.digests, Some(digests));

        let mut without_api = children;
        without_api.retain(|child, _| child.name != "acme-api");
        let spec = running(&without_api, "2026-12-20T03:30:00Z").unwrap().spec;
        assert_eq!(spec.version, "0.1.0");
    }

    #[test]
    fn a_first_installation_and_an_upgrade_that_has_begun_do_not_wait() {
        let is_waiting =
            |children: &ChildStates| running(children, "2026-12-20T03:30:00Z").is_some();
        assert!(!is_waiting(&BTreeMap::new()));
        let new_worker = "registry:5000/chat-worker:0.2.0";
        assert!(!is_waiting(&deployments(OLD_API, new_worker)));
        let job = build(&upgraded()).migration.name_any();
        let message = String::new();
        let complete = JobFacts::Complete {
            at: None,
            message: message.clone(),
        };
        let failed = JobFacts::Failed { at: None, message };
        let running = JobFacts::Unfinished {
            has_pod: true,
            running_since: None,
        };
        for (facts, expected) in [(complete, false), (running, false), (failed, true)] {
            let mut children = deployments(OLD_API, OLD_WORKER);
            children.extend([child(Kind::Job, &job, Facts::Job(facts))]);
            assert_eq!(is_waiting(&children), expected);
        }
    }
}

//! The Job that migrates the database. A new version is only rolled out after it has succeeded.
//!
//! The Job only runs `chat-worker migrate`. Exchanges, queues and the search index are created by
//! the workers when they start, so the migration does not wait for RabbitMQ, Redis or
//! Elasticsearch.

use super::meta::{self, CHECKSUM};
use super::pod;
use crate::names::Component;
use crate::validate::System;
use k8s_openapi::api::batch::v1::{
    Job, JobSpec, PodFailurePolicy, PodFailurePolicyOnExitCodesRequirement,
    PodFailurePolicyOnPodConditionsPattern, PodFailurePolicyRule,
};
use k8s_openapi::api::core::v1::Container;

/// Exit codes after which a retry is useless: a setting is invalid (2), or the schema is newer than
/// the program (3).
const PERMANENT_FAILURES: [i32; 2] = [2, 3];

pub(super) fn build(system: &System) -> Job {
    let component = Component::Migrate;
    let container = Container {
        args: Some(arguments(system)),
        ..Container::default()
    };
    let mut template = pod::template(system, component, container, &[]);
    template.spec.get_or_insert_default().restart_policy = Some("Never".to_owned());
    let mut spec = JobSpec {
        template,
        backoff_limit: Some(3),
        pod_failure_policy: Some(failure_policy()),
        ..JobSpec::default()
    };
    // The name depends on the whole specification, because most fields of a Job are immutable. A
    // new version of the operator that builds another Job creates it under another name, too. The
    // values of the Secrets are not part of it, so that `chat-operator render` knows the name,
    // except if a Secret has several keys instead of a URL.
    let name = format!(
        "{}-{}",
        component.object_name(&system.name),
        meta::checksum(&spec)
    );
    // Not part of the name, so that a change applies to a running migration.
    let deadline = system.spec.mysql.migration_deadline_seconds;
    spec.active_deadline_seconds = Some(deadline.into());
    let mut metadata = meta::of_component_named(system, component, name);
    if system.has_read_secrets() {
        let checksum = (CHECKSUM.to_owned(), checksum(system));
        meta::extend(&mut metadata.annotations, &[checksum].into());
    }
    Job {
        metadata,
        spec: Some(spec),
        status: None,
    }
}

/// Changes with everything that users can change about the migration, including the Secrets that
/// name the database and the account. It does not change if a new version of the operator builds
/// another Job for the same specification: the tables stay the same, so the migration need not run
/// again.
fn checksum(system: &System) -> String {
    let spec = &system.spec;
    let (url, password) = spec.mysql.migration_account();
    let password = password.map(|key| system.checksum(key));
    let authority = spec.mysql.tls.ca_secret_ref.as_ref();
    let authority = authority.map(|key| system.checksum(key));
    meta::checksum(&(
        (&spec.version, &spec.image, spec.adopt_database),
        (&spec.pod_template, &spec.workers.resources),
        (&spec.common_labels, &spec.common_annotations),
        pod::references(system, Component::Migrate),
        (system.checksum(url), password, authority),
    ))
}

/// Two systems with the same database would become one chat. The migration therefore fails if the
/// database belongs to another system, unless `--adopt` is set.
fn arguments(system: &System) -> Vec<String> {
    let owner = format!("--owner={}/{}", system.namespace, system.name);
    let adopt = system.spec.adopt_database.then(|| "--adopt".to_owned());
    ["migrate".to_owned(), owner]
        .into_iter()
        .chain(adopt)
        .collect()
}

fn failure_policy() -> PodFailurePolicy {
    let rule = |action: &str| PodFailurePolicyRule {
        action: action.to_owned(),
        ..PodFailurePolicyRule::default()
    };
    PodFailurePolicy {
        rules: vec![
            PodFailurePolicyRule {
                on_exit_codes: Some(PodFailurePolicyOnExitCodesRequirement {
                    container_name: Some(Component::Migrate.name()),
                    operator: "In".to_owned(),
                    values: PERMANENT_FAILURES.into(),
                }),
                ..rule("FailJob")
            },
            PodFailurePolicyRule {
                // An eviction, for example by a drained node, does not count as a failure.
                on_pod_conditions: Some(vec![PodFailurePolicyOnPodConditionsPattern {
                    type_: "DisruptionTarget".to_owned(),
                    status: "True".to_owned(),
                }]),
                ..rule("Ignore")
            },
        ],
    }
}

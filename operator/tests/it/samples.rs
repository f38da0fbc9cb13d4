//! The sample resources, and the systems and objects built from them.

use k8s_openapi::api::core::v1::{PodSpec, PodTemplateSpec};
use operator::build::{Objects, build};
use operator::crd::{ChatSystem, ChatSystemSpec};
use operator::manifest;
use operator::names::Component;
use operator::validate::{Observed, SecretFacts, Secrets, System, validate};
use std::collections::BTreeMap;

pub(crate) const TEN_LINES: &str = include_str!("../../../examples/ten-lines.yaml");
pub(crate) const FULL: &str = include_str!("../../../examples/full.yaml");
pub(crate) const HIGH_AVAILABILITY: &str = include_str!("../../../examples/high-availability.yaml");

pub(crate) fn sample(text: &str) -> ChatSystem {
    manifest::read(text).unwrap().remove(0)
}

/// What `chat-operator render` observes. It has no access to a cluster.
pub(crate) fn without_cluster() -> Observed {
    Observed {
        secrets: Secrets::NotRead,
        config_maps: BTreeMap::new(),
        operator_namespace: "chat".to_owned(),
    }
}

/// The Secrets that the samples refer to.
pub(crate) fn secrets() -> Vec<(&'static str, SecretFacts)> {
    [
        ("acme-mysql", &["url", "migrationUrl"][..]),
        ("acme-redis", &["url"]),
        ("acme-rabbitmq", &["url", "managementUrl"]),
        ("acme-elasticsearch", &["url"]),
        ("acme-s3", &["url"]),
        ("acme-ca", &["ca.crt"]),
        ("acme-admin", &["key"]),
        ("acme-signing-key", &["key"]),
    ]
    .map(|(name, keys)| {
        let checksum = |key: &&str| ((*key).to_owned(), "1".to_owned());
        let facts = SecretFacts {
            checksums: keys.iter().map(checksum).collect(),
            url_problems: BTreeMap::new(),
        };
        (name, facts)
    })
    .into()
}

/// What the operator observes in a cluster with these Secrets.
pub(crate) fn with_secrets(secrets: Vec<(&str, SecretFacts)>) -> Observed {
    let secrets = secrets
        .into_iter()
        .map(|(name, facts)| (name.to_owned(), facts));
    Observed {
        secrets: Secrets::Read(secrets.collect()),
        ..without_cluster()
    }
}

/// The objects of the full sample, modified by `change`.
pub(crate) fn full(change: impl FnOnce(&mut ChatSystemSpec)) -> Objects {
    let mut resource = sample(FULL);
    change(&mut resource.spec);
    build(&system(&resource))
}

pub(crate) fn system(resource: &ChatSystem) -> System {
    validate(resource, &with_secrets(secrets())).unwrap()
}

/// The pod template of every component.
pub(crate) fn pod_templates(objects: &Objects) -> Vec<(Component, &PodTemplateSpec)> {
    let deployments = &objects.deployments;
    let api = deployments
        .api
        .spec
        .as_ref()
        .map(|spec| (Component::Api, &spec.template));
    let workers = deployments.workers.iter().map(|(role, deployment)| {
        (
            Component::Worker(*role),
            &deployment.spec.as_ref().unwrap().template,
        )
    });
    let migration = objects
        .migration
        .spec
        .as_ref()
        .map(|spec| (Component::Migrate, &spec.template));
    let cron_jobs = objects
        .cron_jobs
        .iter()
        .zip([Component::Reconcile, Component::Audit]);
    let cron_jobs = cron_jobs.map(|(job, component)| {
        let job = job
            .spec
            .as_ref()
            .unwrap()
            .job_template
            .spec
            .as_ref()
            .unwrap();
        (component, &job.template)
    });
    api.into_iter()
        .chain(workers)
        .chain(migration)
        .chain(cron_jobs)
        .collect()
}

pub(crate) fn pod_spec(template: &PodTemplateSpec) -> &PodSpec {
    template.spec.as_ref().unwrap()
}

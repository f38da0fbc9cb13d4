//! What all pods have in common: the Pod Security level `restricted`, a read-only root file system,
//! no service account token, and the required Secrets as files.

mod files;

use super::{meta, service_accounts};
use crate::crd::{ChatSystemSpec, Placement};
use crate::names::{Component, config_map_name};
use crate::validate::System;
use k8s_openapi::api::core::v1::{
    Capabilities, ConfigMapEnvSource, Container, EnvFromSource, EnvVar, PodSecurityContext,
    PodSpec, PodTemplateSpec, ResourceRequirements, SeccompProfile, SecurityContext,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use std::collections::BTreeMap;

pub(super) use files::{checksums, references};

/// The port of the HTTP API, and its name.
pub(super) const API_PORT: i32 = 8080;
pub const API_PORT_NAME: &str = "http";
/// The port for probes and metrics, and its name.
pub const ADMIN_PORT: i32 = 8081;
pub const ADMIN_PORT_NAME: &str = "admin";

/// At shutdown workers finish the commands that were delivered to them, which takes less than 50 s.
const GRACE_SECONDS: i64 = 60;

/// The pod template of a component. `container` contains what is specific to the component, such as
/// arguments, ports and probes. This function adds everything else. `env` contains the component's
/// additional settings.
pub(super) fn template(
    system: &System,
    component: Component,
    container: Container,
    env: &[EnvVar],
) -> PodTemplateSpec {
    let template = &system.spec.pod_template;
    let placement = placement(system, component);
    let mut metadata = meta::of_template(system, component);
    if !Component::WITH_DEPLOYMENT.contains(&component) {
        let (labels, annotations) = without_sidecars();
        meta::extend(&mut metadata.labels, &labels);
        meta::extend(&mut metadata.annotations, &annotations);
    }
    meta::extend(&mut metadata.labels, &template.labels);
    meta::extend(&mut metadata.annotations, &template.annotations);
    PodTemplateSpec {
        metadata: Some(metadata),
        spec: Some(PodSpec {
            init_containers: none_if_empty(template.init_containers.clone()),
            containers: vec![complete_container(system, component, container, env)],
            volumes: Some(
                [
                    vec![files::volume(system, component)],
                    template.volumes.clone(),
                ]
                .concat(),
            ),
            service_account_name: Some(service_accounts::name(system, component)),
            automount_service_account_token: Some(false),
            enable_service_links: Some(false),
            security_context: Some(pod_security(template.security_context.as_ref())),
            termination_grace_period_seconds: Some(GRACE_SECONDS),
            image_pull_secrets: none_if_empty(system.spec.image.pull_secrets.clone()),
            node_selector: Some(placement.node_selector).filter(|map| !map.is_empty()),
            tolerations: none_if_empty(placement.tolerations),
            affinity: placement.affinity,
            priority_class_name: template.priority_class_name.clone(),
            ..PodSpec::default()
        }),
    }
}

/// The nodes that the pods of a component run on.
pub(super) fn placement(system: &System, component: Component) -> Placement {
    let spec = &system.spec;
    let all_pods = &spec.pod_template.placement;
    match component {
        Component::Api => spec.api.placement.or(all_pods),
        Component::Worker(role) => spec.workers.role(role).placement.or(all_pods),
        Component::Migrate | Component::Reconcile | Component::Audit => all_pods.clone(),
    }
}

/// The labels and annotations by which Istio and Linkerd leave a pod alone. Their sidecars would
/// keep running after the program has ended, and the Job would never end. `spec.podTemplate` can
/// override them.
fn without_sidecars() -> (BTreeMap<String, String>, BTreeMap<String, String>) {
    let pair = |name: &str, value: &str| BTreeMap::from([(name.to_owned(), value.to_owned())]);
    (
        pair("sidecar.istio.io/inject", "false"),
        pair("linkerd.io/inject", "disabled"),
    )
}

fn complete_container(
    system: &System,
    component: Component,
    container: Container,
    component_env: &[EnvVar],
) -> Container {
    let (image, template) = (&system.spec.image, &system.spec.pod_template);
    let digests = image.digests.as_ref();
    let (program, digest) = match component {
        Component::Api => ("chat-api", digests.map(|digests| &digests.api)),
        _ => ("chat-worker", digests.map(|digests| &digests.worker)),
    };
    let digest = digest.map_or_else(String::new, |digest| format!("@{digest}"));
    let mut env = files::environment(system, component);
    env.extend(merge_env(&template.env, component_env));
    Container {
        name: component.name(),
        image: Some(format!(
            "{}/{program}:{}{digest}",
            image.registry, system.spec.version
        )),
        image_pull_policy: Some(image.pull_policy.to_string()),
        env_from: Some(vec![EnvFromSource {
            config_map_ref: Some(ConfigMapEnvSource {
                name: config_map_name(&system.name),
                optional: None,
            }),
            ..EnvFromSource::default()
        }]),
        env: Some(env),
        volume_mounts: Some([vec![files::mount()], template.volume_mounts.clone()].concat()),
        resources: Some(resources(&system.spec, component)),
        security_context: Some(container_security()),
        // If a program fails, its last log lines become the termination message, which the status
        // quotes.
        termination_message_policy: Some("FallbackToLogsOnError".to_owned()),
        ..container
    }
}

/// Merges the settings for all pods with those of the component, which take precedence.
fn merge_env(all_pods: &[EnvVar], component: &[EnvVar]) -> Vec<EnvVar> {
    let is_overridden = |env: &&EnvVar| component.iter().any(|other| other.name == env.name);
    let kept = all_pods.iter().filter(|env| !is_overridden(env));
    kept.chain(component).cloned().collect()
}

fn resources(spec: &ChatSystemSpec, component: Component) -> ResourceRequirements {
    let of_workers = spec.workers.resources.as_ref();
    let specified = match component {
        Component::Api => spec.api.resources.as_ref(),
        Component::Worker(role) => spec.workers.role(role).resources.as_ref().or(of_workers),
        Component::Migrate | Component::Reconcile | Component::Audit => of_workers,
    };
    specified.cloned().unwrap_or_else(default_resources)
}

fn default_resources() -> ResourceRequirements {
    let quantities = |list: &[(&str, &str)]| {
        let quantity =
            |&(name, value): &(&str, &str)| (name.to_owned(), Quantity(value.to_owned()));
        Some(list.iter().map(quantity).collect::<BTreeMap<_, _>>())
    };
    ResourceRequirements {
        requests: quantities(&[("cpu", "100m"), ("memory", "128Mi")]),
        limits: quantities(&[("memory", "512Mi")]),
        claims: None,
    }
}

/// By default, the user is that of the images, or one that the cluster chooses: OpenShift refuses
/// pods that name a user or a group.
fn pod_security(specified: Option<&PodSecurityContext>) -> PodSecurityContext {
    let specified = specified.cloned().unwrap_or_default();
    let runtime_default = || SeccompProfile {
        type_: "RuntimeDefault".to_owned(),
        localhost_profile: None,
    };
    PodSecurityContext {
        run_as_non_root: specified.run_as_non_root.or(Some(true)),
        seccomp_profile: specified
            .seccomp_profile
            .or_else(|| Some(runtime_default())),
        ..specified
    }
}

fn container_security() -> SecurityContext {
    SecurityContext {
        allow_privilege_escalation: Some(false),
        read_only_root_filesystem: Some(true),
        capabilities: Some(Capabilities {
            add: None,
            drop: Some(vec!["ALL".to_owned()]),
        }),
        ..SecurityContext::default()
    }
}

/// `None` for an empty list, because the API server stores an empty list as an absent field.
fn none_if_empty<T>(list: Vec<T>) -> Option<Vec<T>> {
    (!list.is_empty()).then_some(list)
}

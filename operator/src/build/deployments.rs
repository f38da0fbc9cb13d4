//! The Deployments: one for the API and one for each worker role.

use super::meta::{self, CHECKSUM, SETTINGS_CHECKSUM};
use super::{config_map, pod};
use crate::crd::Role;
use crate::names::Component;
use crate::validate::System;
use k8s_openapi::api::apps::v1::{
    Deployment, DeploymentSpec, DeploymentStrategy, RollingUpdateDeployment,
};
use k8s_openapi::api::core::v1::{
    Affinity, ConfigMap, Container, ContainerPort, EnvVar, HTTPGetAction, Lifecycle,
    LifecycleHandler, PodAffinityTerm, PodAntiAffinity, PodTemplateSpec, Probe, SleepAction,
    TopologySpreadConstraint, WeightedPodAffinityTerm,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

/// How long a terminating API pod keeps answering, so that the endpoints can be updated before it
/// stops.
const PRE_STOP_SECONDS: i64 = 5;

#[derive(Clone, Debug, PartialEq)]
pub struct Deployments {
    pub workers: Vec<(Role, Deployment)>,
    /// Rolled out after the workers, which must understand the commands of the new API version.
    pub api: Deployment,
}

pub(super) fn build(system: &System, config_map: &ConfigMap) -> Deployments {
    let workers = Role::ALL.map(|role| (role, worker(system, config_map, role)));
    Deployments {
        workers: workers.into(),
        api: api(system, config_map),
    }
}

fn api(system: &System, config_map: &ConfigMap) -> Deployment {
    let spec = &system.spec.api;
    let container = Container {
        ports: Some(vec![
            port(pod::API_PORT_NAME, pod::API_PORT),
            port(pod::ADMIN_PORT_NAME, pod::ADMIN_PORT),
        ]),
        lifecycle: Some(Lifecycle {
            pre_stop: Some(LifecycleHandler {
                sleep: Some(SleepAction {
                    seconds: PRE_STOP_SECONDS,
                }),
                ..LifecycleHandler::default()
            }),
            ..Lifecycle::default()
        }),
        ..container_with_probes()
    };
    // A rollout must not reduce the number of API pods.
    let max_unavailable = IntOrString::Int(0);
    deployment(
        system,
        config_map,
        Component::Api,
        container,
        &spec.env,
        max_unavailable,
    )
}

fn worker(system: &System, config_map: &ConfigMap, role: Role) -> Deployment {
    let spec = system.spec.workers.role(role);
    let container = Container {
        args: Some(["run", "--role", role.name()].map(str::to_owned).into()),
        ports: Some(vec![port(pod::ADMIN_PORT_NAME, pod::ADMIN_PORT)]),
        ..container_with_probes()
    };
    let component = Component::Worker(role);
    let max_unavailable = IntOrString::String("25%".to_owned());
    deployment(
        system,
        config_map,
        component,
        container,
        &spec.env,
        max_unavailable,
    )
}

fn deployment(
    system: &System,
    config_map: &ConfigMap,
    component: Component,
    container: Container,
    env: &[EnvVar],
    max_unavailable: IntOrString,
) -> Deployment {
    let mut template = pod::template(system, component, container, env);
    set_placement(system, component, &mut template);
    add_checksums(system, config_map, component, &mut template);
    Deployment {
        metadata: meta::of_component(system, component),
        spec: Some(DeploymentSpec {
            selector: meta::pod_selector(system, Some(component)),
            template,
            strategy: Some(DeploymentStrategy {
                type_: Some("RollingUpdate".to_owned()),
                rolling_update: Some(RollingUpdateDeployment {
                    max_surge: Some(IntOrString::String("25%".to_owned())),
                    max_unavailable: Some(max_unavailable),
                }),
            }),
            revision_history_limit: Some(3),
            progress_deadline_seconds: Some(600),
            ..DeploymentSpec::default()
        }),
        status: None,
    }
}

/// Adds checksums of the settings and of the Secrets and ConfigMaps that the pods read when they
/// start. A change of them causes a rollout.
fn add_checksums(
    system: &System,
    config_map: &ConfigMap,
    component: Component,
    template: &mut PodTemplateSpec,
) {
    let settings = meta::checksum(&config_map::rollout_settings(config_map));
    let sources = system.source_checksums.get(&component);
    let secrets = meta::checksum(&(pod::checksums(system, component), sources));
    let metadata = template.metadata.get_or_insert_default();
    let annotations = metadata.annotations.get_or_insert_default();
    annotations.insert(SETTINGS_CHECKSUM.to_owned(), settings);
    if system.has_read_secrets() {
        annotations.insert(CHECKSUM.to_owned(), secrets);
    }
}

/// Sets the affinity and the topology spread constraints of the pods.
///
/// By default, pods of a component prefer nodes without another pod of it. The scheduler's own
/// default spreading is too weak: it has placed both pods of an API on one of two nodes, and then
/// this node failed. Default constraints for nodes and zones would not help: the scheduler ignores
/// nodes without a zone for both.
fn set_placement(system: &System, component: Component, template: &mut PodTemplateSpec) {
    let specified = pod::placement(system, component).topology_spread_constraints;
    let pods = meta::pod_selector(system, Some(component));
    let with_selector = |constraint: &TopologySpreadConstraint| TopologySpreadConstraint {
        label_selector: constraint
            .label_selector
            .clone()
            .or_else(|| Some(pods.clone())),
        ..constraint.clone()
    };
    let constraints: Vec<_> = specified.iter().flatten().map(with_selector).collect();
    let pod = template.spec.get_or_insert_default();
    pod.topology_spread_constraints = (!constraints.is_empty()).then_some(constraints);
    let affinity = pod.affinity.take();
    let affinity = affinity.filter(|specified| *specified != Affinity::default());
    pod.affinity = affinity.or_else(|| Some(anti_affinity(pods)));
}

/// Prefers nodes without another pod of the component. Pods of the previous template do not count,
/// because the rollout is about to remove them.
fn anti_affinity(pods: LabelSelector) -> Affinity {
    let term = PodAffinityTerm {
        label_selector: Some(pods),
        match_label_keys: Some(vec!["pod-template-hash".to_owned()]),
        topology_key: "kubernetes.io/hostname".to_owned(),
        ..PodAffinityTerm::default()
    };
    Affinity {
        pod_anti_affinity: Some(PodAntiAffinity {
            preferred_during_scheduling_ignored_during_execution: Some(vec![
                WeightedPodAffinityTerm {
                    pod_affinity_term: term,
                    weight: 100,
                },
            ]),
            ..PodAntiAffinity::default()
        }),
        ..Affinity::default()
    }
}

fn container_with_probes() -> Container {
    Container {
        liveness_probe: Some(Probe {
            period_seconds: Some(10),
            timeout_seconds: Some(5),
            // One minute. A program that waits for a server is alive and must not be restarted.
            failure_threshold: Some(6),
            ..http_probe("/livez")
        }),
        readiness_probe: Some(Probe {
            period_seconds: Some(5),
            timeout_seconds: Some(5),
            failure_threshold: Some(2),
            ..http_probe("/readyz")
        }),
        ..Container::default()
    }
}

fn http_probe(path: &str) -> Probe {
    Probe {
        http_get: Some(HTTPGetAction {
            path: Some(path.to_owned()),
            port: IntOrString::String(pod::ADMIN_PORT_NAME.to_owned()),
            ..HTTPGetAction::default()
        }),
        ..Probe::default()
    }
}

fn port(name: &str, port: i32) -> ContainerPort {
    ContainerPort {
        name: Some(name.to_owned()),
        container_port: port,
        protocol: Some("TCP".to_owned()),
        ..ContainerPort::default()
    }
}

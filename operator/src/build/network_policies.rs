//! The NetworkPolicies. The first one restricts the traffic of all pods of the system, the second
//! one lets clients reach the API.

use super::meta::{self, MANAGER, NAME};
use super::pod;
use crate::names::Component;
use crate::validate::System;
use k8s_openapi::api::networking::v1::{
    NetworkPolicy, NetworkPolicyEgressRule, NetworkPolicyIngressRule, NetworkPolicyPeer,
    NetworkPolicyPort, NetworkPolicySpec,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

/// Kubernetes sets this label on every namespace to the namespace's name.
const NAMESPACE_NAME: &str = "kubernetes.io/metadata.name";
/// The usual port of DNS servers, and the one of their pods on OpenShift.
const DNS_PORTS: [i32; 2] = [53, 5353];

pub(super) fn build(system: &System) -> Vec<NetworkPolicy> {
    if system.spec.network_policy.enabled {
        vec![all_pods(system), api(system)]
    } else {
        Vec::new()
    }
}

fn all_pods(system: &System) -> NetworkPolicy {
    let spec = &system.spec.network_policy;
    let metrics_clients = match &spec.metrics_from[..] {
        [] => vec![all_namespaces()],
        clients => [clients, &[namespace(&system.operator_namespace)]].concat(),
    };
    NetworkPolicy {
        metadata: meta::of_system(system, format!("{}-pods", system.name)),
        spec: Some(NetworkPolicySpec {
            pod_selector: Some(meta::pod_selector(system, None)),
            policy_types: Some(vec!["Ingress".to_owned(), "Egress".to_owned()]),
            ingress: Some(vec![NetworkPolicyIngressRule {
                from: Some(metrics_clients),
                ports: Some(vec![tcp(IntOrString::String(
                    pod::ADMIN_PORT_NAME.to_owned(),
                ))]),
            }]),
            egress: Some(vec![NetworkPolicyEgressRule {
                // To any address: the servers may be outside the cluster. They are protected by TLS
                // and passwords.
                to: None,
                ports: Some(egress_ports(&spec.egress_ports)),
            }]),
        }),
    }
}

fn api(system: &System) -> NetworkPolicy {
    // The operator creates applications through the API.
    let from = match &system.spec.network_policy.api_from[..] {
        [] => None,
        clients => Some([clients, &[operator(&system.operator_namespace)]].concat()),
    };
    NetworkPolicy {
        metadata: meta::of_component(system, Component::Api),
        spec: Some(NetworkPolicySpec {
            pod_selector: Some(meta::pod_selector(system, Some(Component::Api))),
            policy_types: Some(vec!["Ingress".to_owned()]),
            ingress: Some(vec![NetworkPolicyIngressRule {
                from,
                ports: Some(vec![tcp(IntOrString::String(
                    pod::API_PORT_NAME.to_owned(),
                ))]),
            }]),
            egress: None,
        }),
    }
}

fn egress_ports(ports: &[i32]) -> Vec<NetworkPolicyPort> {
    let dns = DNS_PORTS.map(|port| NetworkPolicyPort {
        protocol: Some("UDP".to_owned()),
        ..tcp(IntOrString::Int(port))
    });
    let tcp_ports = DNS_PORTS.into_iter().chain(ports.iter().copied());
    dns.into_iter()
        .chain(tcp_ports.map(|port| tcp(IntOrString::Int(port))))
        .collect()
}

fn tcp(port: IntOrString) -> NetworkPolicyPort {
    NetworkPolicyPort {
        port: Some(port),
        protocol: Some("TCP".to_owned()),
        end_port: None,
    }
}

/// All pods in all namespaces.
fn all_namespaces() -> NetworkPolicyPeer {
    NetworkPolicyPeer {
        namespace_selector: Some(LabelSelector::default()),
        ..NetworkPolicyPeer::default()
    }
}

/// The pods of the operator, with the label that its chart gives them.
fn operator(namespace_name: &str) -> NetworkPolicyPeer {
    let labels = [(NAME.to_owned(), MANAGER.to_owned())];
    NetworkPolicyPeer {
        pod_selector: Some(LabelSelector {
            match_labels: Some(labels.into()),
            match_expressions: None,
        }),
        ..namespace(namespace_name)
    }
}

fn namespace(name: &str) -> NetworkPolicyPeer {
    let labels = [(NAMESPACE_NAME.to_owned(), name.to_owned())];
    NetworkPolicyPeer {
        namespace_selector: Some(LabelSelector {
            match_labels: Some(labels.into()),
            match_expressions: None,
        }),
        ..NetworkPolicyPeer::default()
    }
}

//! The Service in front of the API.

use super::{meta, pod};
use crate::crd::{ChatSystem, ServiceType};
use crate::names::Component;
use crate::validate::System;
use k8s_openapi::api::core::v1::{Service, ServicePort, ServiceSpec};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::ResourceExt;

/// The port of the Service.
pub(super) const PORT: i32 = 80;

/// The URL of the API inside the cluster.
pub fn service_url(system: &ChatSystem) -> String {
    let name = Component::Api.object_name(&system.name_any());
    let namespace = system.namespace().unwrap_or_default();
    format!("http://{name}.{namespace}.svc")
}

pub(super) fn build(system: &System) -> Service {
    let mut metadata = meta::of_component(system, Component::Api);
    meta::extend(&mut metadata.annotations, &system.spec.service.annotations);
    let (type_, traffic_policy) = match system.spec.service.type_ {
        ServiceType::ClusterIP => ("ClusterIP", None),
        ServiceType::NodePort => ("NodePort", None),
        // Otherwise nodes replace the addresses of clients, and all clients share the limits of one
        // address.
        ServiceType::LoadBalancer => ("LoadBalancer", Some("Local".to_owned())),
    };
    Service {
        metadata,
        spec: Some(ServiceSpec {
            type_: Some(type_.to_owned()),
            external_traffic_policy: traffic_policy,
            selector: meta::pod_selector(system, Some(Component::Api)).match_labels,
            ports: Some(vec![ServicePort {
                name: Some(pod::API_PORT_NAME.to_owned()),
                port: PORT,
                target_port: Some(IntOrString::String(pod::API_PORT_NAME.to_owned())),
                protocol: Some("TCP".to_owned()),
                app_protocol: Some("http".to_owned()),
                ..ServicePort::default()
            }]),
            ..ServiceSpec::default()
        }),
        status: None,
    }
}

//! The Ingress that exposes the API, if `spec.exposure.type` is Ingress.

use super::{meta, pod};
use crate::crd::{ExposureType, Files};
use crate::names::Component;
use crate::validate::System;
use k8s_openapi::api::networking::v1::{
    HTTPIngressPath, HTTPIngressRuleValue, Ingress, IngressBackend, IngressRule,
    IngressServiceBackend, IngressSpec, IngressTLS, ServiceBackendPort,
};
use std::collections::BTreeMap;

/// The longest time that the API gives an upload.
const UPLOAD_SECONDS: i64 = 600;
/// What ingress-nginx allows by default. It is added, so that other requests keep their limit, and
/// the API itself refuses a file that is slightly too large.
const DEFAULT_BODY_BYTES: i64 = 1 << 20;

pub(super) fn build(system: &System) -> Option<Ingress> {
    let exposure = &system.spec.exposure;
    if exposure.type_ != ExposureType::Ingress {
        return None;
    }
    let settings = exposure.ingress.clone().unwrap_or_default();
    let mut metadata = meta::of_component(system, Component::Api);
    if system.spec.s3.is_some() {
        let annotations = upload_annotations(&system.spec.api.files);
        meta::extend(&mut metadata.annotations, &annotations);
    }
    meta::extend(&mut metadata.annotations, &settings.annotations);
    let tls = settings.tls_secret_name.map(|secret| {
        vec![IngressTLS {
            hosts: Some(exposure.hosts()),
            secret_name: Some(secret),
        }]
    });
    let backend = IngressBackend {
        service: Some(IngressServiceBackend {
            name: Component::Api.object_name(&system.name),
            port: Some(ServiceBackendPort {
                name: Some(pod::API_PORT_NAME.to_owned()),
                number: None,
            }),
        }),
        resource: None,
    };
    let rule = |host| IngressRule {
        host: Some(host),
        http: Some(HTTPIngressRuleValue {
            paths: vec![HTTPIngressPath {
                path: Some(exposure.path.as_deref().unwrap_or("/").to_owned()),
                path_type: "Prefix".to_owned(),
                backend: backend.clone(),
            }],
        }),
    };
    Some(Ingress {
        metadata,
        spec: Some(IngressSpec {
            ingress_class_name: settings.class_name,
            tls,
            rules: Some(exposure.hosts().into_iter().map(rule).collect()),
            default_backend: None,
        }),
        status: None,
    })
}

/// Lets uploads pass ingress-nginx. Other controllers ignore these annotations.
fn upload_annotations(files: &Files) -> BTreeMap<String, String> {
    let body_bytes = files.max_bytes + DEFAULT_BODY_BYTES;
    [
        ("body-size", body_bytes.to_string()),
        // Otherwise it writes each body to its disk before the API has checked the credentials.
        ("request-buffering", "off".to_owned()),
        ("read-timeout", UPLOAD_SECONDS.to_string()),
        ("send-timeout", UPLOAD_SECONDS.to_string()),
    ]
    .map(|(name, value)| (format!("nginx.ingress.kubernetes.io/proxy-{name}"), value))
    .into()
}

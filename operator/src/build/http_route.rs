//! The HTTPRoute of the Gateway API that exposes the API, if `spec.exposure.type` is HTTPRoute.

use super::{meta, service};
use crate::crd::ExposureType;
use crate::kinds::Kind;
use crate::names::Component;
use crate::validate::System;
use kube::core::DynamicObject;
use serde_json::json;

pub(super) fn build(system: &System) -> Option<DynamicObject> {
    let exposure = &system.spec.exposure;
    let (ExposureType::HTTPRoute, Some(route)) = (exposure.type_, &exposure.http_route) else {
        return None;
    };
    let backend =
        json!({ "name": Component::Api.object_name(&system.name), "port": service::PORT });
    let mut rule = json!({ "backendRefs": [backend] });
    if let Some(path) = &exposure.path {
        rule["matches"] = json!([{ "path": { "type": "PathPrefix", "value": path } }]);
    }
    // Not the ten minutes of an upload, which would also end streams of events.
    if system.spec.s3.is_some() && !route.keep_gateway_timeout {
        rule["timeouts"] = json!({ "request": "0s" });
    }
    let mut object = DynamicObject::new("", &Kind::HTTPRoute.resource()).data(json!({
        "spec": {
            "parentRefs": route.parent_refs,
            "hostnames": exposure.hosts(),
            "rules": [rule],
        },
    }));
    object.metadata = meta::of_component(system, Component::Api);
    Some(object)
}

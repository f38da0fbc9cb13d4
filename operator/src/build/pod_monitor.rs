//! The PodMonitor through which the Prometheus Operator finds the metrics of the pods, if it is
//! enabled.

use super::{meta, pod};
use crate::kinds::Kind;
use crate::validate::System;
use kube::core::DynamicObject;
use serde_json::{Value, json};

pub(super) fn build(system: &System) -> Option<DynamicObject> {
    let monitor = &system.spec.monitoring.pod_monitor;
    if !monitor.enabled {
        return None;
    }
    let mut object = DynamicObject::new("", &Kind::PodMonitor.resource()).data(json!({
        "spec": {
            "selector": meta::pod_selector(system, None),
            "podMetricsEndpoints": [{
                "port": pod::ADMIN_PORT_NAME,
                "path": "/metrics",
                "relabelings": [
                    relabel("app_kubernetes_io_instance", "chatsystem"),
                    relabel("app_kubernetes_io_component", "component"),
                ],
            }],
        },
    }));
    object.metadata = meta::of_system(system, system.name.clone());
    let mut labels = monitor.labels.clone();
    labels.extend(meta::labels(system, None));
    meta::extend(&mut object.metadata.labels, &labels);
    Some(object)
}

/// Copies a pod label to the metric label that the rules and dashboards use.
fn relabel(label: &str, target: &str) -> Value {
    json!({
        "sourceLabels": [format!("__meta_kubernetes_pod_label_{label}")],
        "targetLabel": target,
    })
}

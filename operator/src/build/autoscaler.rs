//! The HorizontalPodAutoscaler of the API, if `spec.api.autoscaling` is set and the system is not
//! hibernating. Workers have none: the operator scales them by the length of their queues.

use super::meta;
use crate::names::Component;
use crate::validate::System;
use k8s_openapi::api::autoscaling::v2::{
    CrossVersionObjectReference, HorizontalPodAutoscaler, HorizontalPodAutoscalerSpec, MetricSpec,
    MetricTarget, ResourceMetricSource,
};

pub(super) fn build(system: &System) -> Option<HorizontalPodAutoscaler> {
    if system.spec.is_hibernating() {
        return None;
    }
    let bounds = system.spec.api.autoscaling.as_ref()?;
    Some(HorizontalPodAutoscaler {
        metadata: meta::of_component(system, Component::Api),
        spec: Some(HorizontalPodAutoscalerSpec {
            scale_target_ref: CrossVersionObjectReference {
                api_version: Some("apps/v1".to_owned()),
                kind: "Deployment".to_owned(),
                name: Component::Api.object_name(&system.name),
            },
            min_replicas: Some(bounds.min_replicas),
            max_replicas: bounds.max_replicas,
            metrics: Some(vec![MetricSpec {
                type_: "Resource".to_owned(),
                resource: Some(ResourceMetricSource {
                    name: "cpu".to_owned(),
                    target: MetricTarget {
                        type_: "Utilization".to_owned(),
                        average_utilization: Some(bounds.target_cpu_utilization_percentage),
                        ..MetricTarget::default()
                    },
                }),
                ..MetricSpec::default()
            }]),
            behavior: bounds.behavior.clone(),
        }),
        status: None,
    })
}

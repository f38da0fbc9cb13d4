//! Sets the number of pods of a Deployment. This is the only place that does. It uses the `scale`
//! subresource with the resourceVersion that was just read, so of two concurrent writers one fails
//! and retries.

use crate::crd::ChatSystem;
use crate::names::Component;
use crate::observe::child_state;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::autoscaling::v2::HorizontalPodAutoscaler;
use kube::api::{ListParams, PostParams};
use kube::{Api, Client, ResourceExt};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScaleOutcome {
    /// The number was changed. Contains the previous one.
    ScaledFrom(i32),
    Unchanged,
    /// Nothing was written, because a HorizontalPodAutoscaler of this name, not created by the
    /// operator, controls the Deployment.
    ForeignAutoscaler(String),
}

/// Scales a Deployment unless a HorizontalPodAutoscaler controls it. The only exception is a
/// Deployment with 0 replicas that is controlled by the operator's own HorizontalPodAutoscaler,
/// which never scales up from 0.
pub async fn scale(
    client: &Client,
    system: &ChatSystem,
    component: Component,
    replicas: i32,
) -> Result<ScaleOutcome, kube::Error> {
    let namespace = system.namespace().unwrap_or_default();
    let deployment = component.object_name(&system.name_any());
    let autoscalers: Api<HorizontalPodAutoscaler> = Api::namespaced(client.clone(), &namespace);
    let mut has_own_autoscaler = false;
    for autoscaler in autoscalers.list(&ListParams::default()).await? {
        let target = autoscaler.spec.as_ref().map(|spec| &spec.scale_target_ref);
        if target.is_some_and(|target| target.kind == "Deployment" && target.name == deployment) {
            let owner = child_state::owner(&autoscaler.metadata);
            if owner.is_none_or(|owner| Some(&owner.uid) != system.metadata.uid.as_ref()) {
                return Ok(ScaleOutcome::ForeignAutoscaler(autoscaler.name_any()));
            }
            has_own_autoscaler = true;
        }
    }
    let deployments: Api<Deployment> = Api::namespaced(client.clone(), &namespace);
    let mut scale = deployments.get_scale(&deployment).await?;
    let spec = scale.spec.get_or_insert_default();
    // The API server omits a value of 0.
    let before = spec.replicas.unwrap_or(0);
    if before == replicas || (has_own_autoscaler && before != 0) {
        return Ok(ScaleOutcome::Unchanged);
    }
    spec.replicas = Some(replicas);
    deployments
        .replace_scale(&deployment, &PostParams::default(), &scale)
        .await?;
    Ok(ScaleOutcome::ScaledFrom(before))
}

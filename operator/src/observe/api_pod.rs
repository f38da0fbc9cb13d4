//! Finds a pod that serves the API of a system. Like the readiness reports, requests go to the pod
//! itself, so they do not depend on how the API is exposed.

use super::pods::{is_active, is_ready, named_port_url};
use crate::build::{API_PORT_NAME, selector};
use crate::names::Component;
use k8s_openapi::api::core::v1::Pod;
use kube::api::ListParams;
use kube::{Api, Client};

/// The URL of the API on one of its pods. `None` if no pod is ready.
pub async fn api_url(
    client: &Client,
    namespace: &str,
    system: &str,
) -> Result<Option<String>, kube::Error> {
    let pods: Api<Pod> = Api::namespaced(client.clone(), namespace);
    let labels = selector(system, Component::Api);
    let pods = pods.list(&ListParams::default().labels(&labels)).await?;
    let mut ready = pods.iter().filter(|pod| is_active(pod) && is_ready(pod));
    Ok(ready.find_map(|pod| named_port_url(pod, API_PORT_NAME)))
}

//! Builds the child objects of a system in their desired state. `apply` writes them to the cluster.
//!
//! There is one function for each object and one field for each kind. The Deployments do not
//! contain `replicas`: server-side apply would reset the number if it were applied once and omitted
//! later. Replicas are only written through the `scale` subresource.

mod autoscaler;
mod config_map;
mod cron_jobs;
mod deployments;
mod disruption_budgets;
mod http_route;
mod ingress;
mod meta;
mod migration;
mod network_policies;
mod pod;
mod pod_monitor;
mod service;
mod service_accounts;

pub use deployments::Deployments;
pub use meta::{
    APPLIED_HASH, CHECKSUM, COMPONENT, MANAGER, SETTINGS_CHECKSUM, all_objects_selector, selector,
    system_labels, system_objects_selector,
};
pub(crate) use meta::{checksum, common as common_metadata};
pub use pod::{ADMIN_PORT, ADMIN_PORT_NAME, API_PORT_NAME};
pub use service::service_url;

use crate::validate::System;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::autoscaling::v2::HorizontalPodAutoscaler;
use k8s_openapi::api::batch::v1::{CronJob, Job};
use k8s_openapi::api::core::v1::{ConfigMap, Service, ServiceAccount};
use k8s_openapi::api::networking::v1::{Ingress, NetworkPolicy};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::core::DynamicObject;
use serde::Serialize;
use serde_json::Value;

/// The children of one system.
#[derive(Clone, Debug, PartialEq)]
pub struct Objects {
    pub service_accounts: Vec<ServiceAccount>,
    pub config_map: ConfigMap,
    pub network_policies: Vec<NetworkPolicy>,
    /// Its name contains a checksum of its specification: a change creates a new Job and never
    /// modifies an existing one.
    pub migration: Job,
    pub deployments: Deployments,
    pub disruption_budgets: Vec<PodDisruptionBudget>,
    pub service: Service,
    pub autoscaler: Option<HorizontalPodAutoscaler>,
    pub ingress: Option<Ingress>,
    pub http_route: Option<DynamicObject>,
    pub cron_jobs: Vec<CronJob>,
    pub pod_monitor: Option<DynamicObject>,
}

/// Builds all children of the system.
pub fn build(system: &System) -> Objects {
    let config_map = config_map::build(system);
    Objects {
        service_accounts: service_accounts::build(system),
        network_policies: network_policies::build(system),
        migration: migration::build(system),
        deployments: deployments::build(system, &config_map),
        disruption_budgets: disruption_budgets::build(system),
        service: service::build(system),
        autoscaler: autoscaler::build(system),
        ingress: ingress::build(system),
        http_route: http_route::build(system),
        cron_jobs: cron_jobs::build(system),
        pod_monitor: pod_monitor::build(system),
        config_map,
    }
}

impl Objects {
    /// All objects as JSON with apiVersion and kind, in the order of the fields.
    pub fn documents(&self) -> Vec<Value> {
        let Self {
            service_accounts,
            config_map,
            network_policies,
            migration,
            deployments: Deployments { workers, api },
            disruption_budgets,
            service,
            autoscaler,
            ingress,
            http_route,
            cron_jobs,
            pod_monitor,
        } = self;
        let mut documents = values(service_accounts);
        documents.extend(values([config_map]));
        documents.extend(values(network_policies));
        documents.extend(values([migration]));
        documents.extend(values(workers.iter().map(|(_, deployment)| deployment)));
        documents.extend(values::<Deployment>([api]));
        documents.extend(values(disruption_budgets));
        documents.extend(values([service]));
        documents.extend(values(autoscaler));
        documents.extend(values(ingress));
        documents.extend(values(http_route));
        documents.extend(values(cron_jobs));
        documents.extend(values(pod_monitor));
        documents
    }
}

fn values<'a, K: Serialize + 'a>(objects: impl IntoIterator<Item = &'a K>) -> Vec<Value> {
    let value = |object| serde_json::to_value(object).expect("objects have a JSON form");
    objects.into_iter().map(value).collect()
}

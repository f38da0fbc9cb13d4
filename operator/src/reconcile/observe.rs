//! The step that reads: children and Secrets in a complete reconcile, queues and pods in each one.

use super::context::{Context, Reconcile};
use crate::clock::now;
use crate::crd::Role;
use crate::failure::Failure;
use crate::kinds::Kind;
use crate::names::Component;
use crate::observe::child_state::ChildStates;
use crate::observe::pods::PodObservation;
use crate::observe::queues::{ManagementApi, QueueObservation};
use crate::observe::worker_gauges::GaugeObservation;
use crate::observe::{SecretContents, optional, read_secrets};
use crate::signing_key;
use std::collections::BTreeSet;

/// What exists in the cluster.
pub(super) struct Cluster {
    /// Including those of kinds that are not watched.
    pub(super) children: ChildStates,
    /// The optional kinds that are installed.
    pub(super) installed_kinds: BTreeSet<Kind>,
}

/// What RabbitMQ and the pods of a system last reported.
#[derive(Default)]
pub(super) struct Servers {
    /// From the Secrets that were read last.
    pub(super) management_api: Option<ManagementApi>,
    pub(super) queues: QueueObservation,
    pub(super) pods: PodObservation,
    pub(super) workers: GaugeObservation,
}

pub(super) async fn read_cluster(run: &Reconcile<'_>) -> Result<Cluster, kube::Error> {
    let client = &run.context.client;
    let mut kinds = run.context.discovery.installed_kinds(client, now()).await?;
    let mut children = run.watched_children();
    let (namespace, name, uid) = (&run.namespace, &run.name, &run.uid);
    children.extend(optional::list_children(client, &mut kinds, namespace, name, uid).await?);
    Ok(Cluster {
        children,
        installed_kinds: kinds,
    })
}

/// Reads the Secrets, and creates the one with the signing key if it is missing. The inner error
/// says that the operator has no right to do so.
pub(super) async fn read_or_create_secrets(
    run: &Reconcile<'_>,
) -> Result<Result<SecretContents, Failure>, kube::Error> {
    match read_with_signing_key(run).await {
        Err(kube::Error::Api(status)) if status.code == 403 => {
            let refusal = &status.message;
            let message = format!("the operator may not read or create a Secret: {refusal}");
            Ok(Err(Failure::new("Forbidden", message)))
        }
        secrets => secrets.map(Ok),
    }
}

async fn read_with_signing_key(run: &Reconcile<'_>) -> Result<SecretContents, kube::Error> {
    let client = &run.context.client;
    let read = || read_secrets(client, run.resource, &run.context.operator_namespace);
    let secrets = read().await?;
    if !signing_key::is_missing(run.resource, &secrets.observed.secrets) {
        return Ok(secrets);
    }
    signing_key::create(client, run.resource).await?;
    read().await
}

impl Servers {
    /// Asks RabbitMQ and the pods, each if its next request is due.
    pub(super) async fn observe(
        &mut self,
        run: &Reconcile<'_>,
        children: &ChildStates,
        migration_job: &str,
    ) {
        let (queues, pods, workers) = (&mut self.queues, &mut self.pods, &mut self.workers);
        if run.resource.spec.is_hibernating() {
            // RabbitMQ may have been stopped, too.
            (*queues, *pods, *workers) = Default::default();
            return;
        }
        let has_ready_worker = Role::ALL.into_iter().any(|role| {
            let rollout = run.rollout(children, Component::Worker(role));
            rollout.is_some_and(|rollout| rollout.ready > 0)
        });
        let Context { client, http, .. } = run.context;
        let api = self.management_api.as_ref();
        let messages = run.rollout(children, Component::Worker(Role::Messages));
        let read_gauges = async {
            match messages {
                Some(rollout) if rollout.replicas > 0 => {
                    workers.update(client, http, run.resource).await;
                }
                _ => *workers = GaugeObservation::default(),
            }
        };
        tokio::join!(
            read_gauges,
            queues.update(&run.context.management_client, api, has_ready_worker, now()),
            pods.update(client, http, run.resource, children, migration_job, now()),
        );
    }
}

//! What the steps of a reconcile read and never change: the clients and caches of the operator, and
//! the resource.

use crate::apply::slots::RolloutSlots;
use crate::crd::{ChatSystem, ChatSystemStatus};
use crate::names::Component;
use crate::observe::child_state::{ChildStates, find_deployment};
use crate::observe::children::Children;
use crate::observe::optional::Discovery;
use crate::observe::queues::ManagementClient;
use crate::observe::rollout::Rollout;
use crate::status::{StatusWriter, SystemEvent, WrittenStatus};
use kube::{Client, ResourceExt};
use std::sync::Arc;

/// What the reconciles of all systems share.
pub struct Context {
    pub children: Children,
    pub status_writer: StatusWriter,
    pub(super) client: Client,
    pub(super) operator_namespace: String,
    pub(super) discovery: Discovery,
    pub(super) management_client: ManagementClient,
    /// For requests to pods.
    pub http: reqwest::Client,
    pub(super) rollout_slots: Arc<RolloutSlots>,
}

/// One reconcile of one system.
pub(super) struct Reconcile<'a> {
    pub(super) context: &'a Context,
    pub(super) resource: &'a ChatSystem,
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) uid: String,
    /// The newest known status: the one this process wrote last, unless the watch has delivered a
    /// newer resource.
    pub(super) before: ChatSystemStatus,
    /// Whether this process has written a status of the system.
    pub(super) has_written_status: bool,
}

impl Context {
    pub fn new(
        client: &Client,
        operator_namespace: &str,
        rollout_slots: Arc<RolloutSlots>,
    ) -> reqwest::Result<Self> {
        // This client only talks to pods in the cluster, by plain HTTP: no proxy, no redirects, no
        // certificates.
        let http = reqwest::Client::builder()
            .redirect(reqwest::redirect::Policy::none())
            .no_proxy()
            .tls_certs_only([])
            .build()?;
        let children = Children::default();
        rollout_slots.add_controller(&children);
        Ok(Self {
            children,
            status_writer: StatusWriter::new(client.clone()),
            client: client.clone(),
            operator_namespace: operator_namespace.to_owned(),
            discovery: Discovery::default(),
            management_client: ManagementClient::default(),
            http,
            rollout_slots,
        })
    }
}

impl<'a> Reconcile<'a> {
    /// `written` is the last status that this process wrote.
    pub(super) fn new(
        context: &'a Context,
        resource: &'a ChatSystem,
        written: Option<&WrittenStatus>,
    ) -> Self {
        let newer = written
            .filter(|written| resource.resource_version().as_ref() == Some(&written.based_on))
            .map(|written| &written.status);
        let before = newer.or(resource.status.as_ref());
        Self {
            context,
            resource,
            namespace: resource.namespace().unwrap_or_default(),
            name: resource.name_any(),
            uid: resource.uid().unwrap_or_default(),
            before: before.cloned().unwrap_or_default(),
            has_written_status: written.is_some(),
        }
    }

    /// The children of the kinds that are watched, as they are now.
    pub(super) fn watched_children(&self) -> ChildStates {
        self.context.children.of(&self.uid)
    }

    /// `None`: the component has no Deployment yet.
    pub(super) fn rollout(&self, children: &ChildStates, component: Component) -> Option<Rollout> {
        find_deployment(children, &self.name, component).map(Rollout::from)
    }

    pub(super) async fn publish_event(&self, event: SystemEvent) {
        let writer = &self.context.status_writer;
        writer.publish_event(self.resource, event).await;
    }
}

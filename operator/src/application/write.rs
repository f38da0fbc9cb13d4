//! Writes the finalizer, the status and the Secret of a ChatApplication, each only if it differs. A
//! write fails if the object has changed since it was read, or was deleted and created again. The
//! next reconcile then decides again.

use super::status::application_status;
use super::{Context, StepError, known_identity, namespace, secret_name};
use crate::clock::now;
use crate::crd::{ApplicationIdentity, ChatApplication};
use crate::failure::Failure;
use crate::status::{SystemEvent, events};
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Patch, PatchParams, PostParams};
use kube::{Api, ResourceExt};
use serde_json::{Value, json};

/// Keeps the resource until the operator has deleted its application.
const FINALIZER: &str = "chatsystem.io/application";

pub(super) fn has_finalizer(resource: &ChatApplication) -> bool {
    let finalizers = resource.finalizers();
    finalizers.iter().any(|name| name == FINALIZER)
}

impl Context {
    /// Adds or removes the finalizer.
    pub(super) async fn write_finalizer(
        &self,
        resource: &mut ChatApplication,
        is_needed: bool,
    ) -> Result<(), StepError> {
        if has_finalizer(resource) == is_needed {
            return Ok(());
        }
        let others = resource.finalizers().iter().map(String::as_str);
        let finalizers: Vec<_> = others
            .filter(|name| *name != FINALIZER)
            .chain(is_needed.then_some(FINALIZER))
            .collect();
        let patch = Patch::Merge(json!({ "metadata": {
            "finalizers": finalizers,
            "resourceVersion": resource.resource_version(),
        } }));
        let (name, params) = (resource.name_any(), PatchParams::default());
        *resource = self.api(resource).patch(&name, &params, &patch).await?;
        Ok(())
    }

    /// Writes which application the resource has, and publishes the Event for the change.
    pub(super) async fn write_identity(
        &self,
        resource: &mut ChatApplication,
        identity: ApplicationIdentity,
        event: Option<SystemEvent>,
    ) -> Result<(), kube::Error> {
        if known_identity(resource) == Some(&identity) {
            return Ok(());
        }
        let status = json!({ "application": identity });
        self.write_status(resource, status, event).await
    }

    /// Writes the conditions, and publishes the Events for the change.
    pub(super) async fn write_conditions(
        &self,
        resource: &mut ChatApplication,
        failure: Option<&Failure>,
    ) -> Result<(), kube::Error> {
        let status = application_status(resource, failure, now());
        if resource.status.as_ref() == Some(&status) {
            return Ok(());
        }
        let before = resource.status.as_ref();
        let before = before.map_or(&[][..], |status| &status.conditions);
        let events = events(before, &status.conditions);
        self.write_status(resource, json!(status), events).await
    }

    pub(super) async fn write_secret(
        &self,
        resource: &ChatApplication,
        current: Option<&Secret>,
        desired: &Secret,
        params: PostParams,
    ) -> Result<(), StepError> {
        let secrets = self.secrets(resource);
        let (namespace, name) = (namespace(resource), secret_name(resource));
        match current {
            Some(current) if current == desired => return Ok(()),
            Some(_) => secrets.replace(&name, &params, desired).await?,
            None => secrets.create(&params, desired).await?,
        };
        if !params.dry_run {
            tracing::info!(namespace, name, "wrote the Secret of an application");
        }
        Ok(())
    }

    async fn write_status(
        &self,
        resource: &mut ChatApplication,
        status: Value,
        events: impl IntoIterator<Item = SystemEvent, IntoIter: Send>,
    ) -> Result<(), kube::Error> {
        let metadata = json!({ "resourceVersion": resource.resource_version() });
        let patch = Patch::Merge(json!({ "metadata": metadata, "status": status }));
        let (name, params) = (resource.name_any(), PatchParams::default());
        let api = self.api(resource);
        *resource = api.patch_status(&name, &params, &patch).await?;
        for event in events {
            self.status_writer.publish_event(resource, event).await;
        }
        Ok(())
    }

    fn api(&self, resource: &ChatApplication) -> Api<ChatApplication> {
        Api::namespaced(self.client.clone(), &namespace(resource))
    }
}

//! Finds the ChatSystem of an application, and what is needed to use its API: the address of a pod,
//! and the admin key.

use super::chat_api::{API_UNAVAILABLE, ChatApi};
use super::{Context, SYSTEM_NOT_FOUND, StepError, namespace};
use crate::crd::{ChatApplication, ChatSystem};
use crate::failure::Failure;
use crate::observe::api_pod::api_url;
use kube::runtime::reflector::ObjectRef;
use kube::{Resource, ResourceExt};

impl Context {
    /// The ChatSystem of an application. One that is being deleted counts as deleted.
    pub(super) fn system(&self, resource: &ChatApplication) -> Result<ChatSystem, Failure> {
        let name = &resource.spec.chat_system_name;
        let reference = ObjectRef::new(name).within(&namespace(resource));
        let system = self.systems.get(&reference);
        let system = system.filter(|system| system.meta().deletion_timestamp.is_none());
        let system = system.ok_or_else(|| {
            let message = format!("the ChatSystem {name} does not exist in this namespace");
            Failure::new(SYSTEM_NOT_FOUND, message)
        })?;
        system.0.clone().map_err(|invalid| {
            let message = format!("the operator cannot parse the ChatSystem {name}: {invalid}");
            Failure::new("SystemUnreadable", message)
        })
    }

    /// The URL of the API on one of its pods. `None` if no pod is ready.
    pub(super) async fn api_url(&self, system: &ChatSystem) -> Result<Option<String>, kube::Error> {
        api_url(&self.client, &namespace(system), &system.name_any()).await
    }

    /// The access to the API of a ChatSystem, with its admin key.
    pub(super) async fn chat_api(&self, system: &ChatSystem) -> Result<ChatApi, StepError> {
        let name = system.name_any();
        let admin_key = match &system.spec.api.auth.admin_key_secret_ref {
            Some(reference) => {
                let secret = self.secrets(system).get_opt(&reference.name).await?;
                let data = secret.and_then(|secret| secret.data);
                data.and_then(|mut data| data.remove(&reference.key))
            }
            None => None,
        };
        let admin_key = admin_key.and_then(|key| first_key(&key.0)).ok_or_else(|| {
            let message = format!(
                "applications need the admin key: set spec.api.auth.adminKeySecretRef of the ChatSystem {name}, \
                 and create its Secret"
            );
            Failure::new("AdminKeyMissing", message)
        })?;
        let url = self.api_url(system).await?.ok_or_else(|| {
            let message = format!("no pod of the API of the ChatSystem {name} is ready");
            Failure::new(API_UNAVAILABLE, message)
        })?;
        Ok(ChatApi {
            http: self.http.clone(),
            url,
            admin_key,
        })
    }
}

/// While the admin key is replaced, the Secret contains the old and the new one. Only the first is
/// valid in every pod.
fn first_key(keys: &[u8]) -> Option<String> {
    let first = std::str::from_utf8(keys).ok()?.split(',').next()?.trim();
    (!first.is_empty()).then(|| first.to_owned())
}

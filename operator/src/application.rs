//! Reconciles one ChatApplication, from top to bottom: observe, build, apply, status. The operator
//! creates the application in its ChatSystem, through the HTTP API, and writes the token and a key
//! into a Secret.
//!
//! A reconcile can be interrupted anywhere and repeated by another process, because the application
//! follows from the namespace and the name of the resource (`identity`). A key that never reached
//! the Secret is revoked when another one needs its place.

mod access;
mod chat_api;
pub mod controller;
mod credentials;
mod identity;
mod status;
mod write;

pub use credentials::{ROTATE_KEY, secret_name};

use crate::build::checksum;
use crate::crd::{ApplicationIdentity, ChatApplication, ChatSystem, DeletionPolicy};
use crate::failure::Failure;
use crate::observe::Guarded;
use crate::status::{StatusWriter, SystemEvent};
use chat_api::{ChatApi, ChatApiError};
use credentials::Credentials;
use k8s_openapi::api::core::v1::Secret;
use kube::api::PostParams;
use kube::runtime::reflector::Store;
use kube::{Api, Client, ResourceExt};

const SYSTEM_NOT_FOUND: &str = "SystemNotFound";

/// What the reconciles of all applications share.
pub struct Context {
    client: Client,
    /// For requests to pods.
    http: reqwest::Client,
    systems: Store<Guarded>,
    applications: Store<controller::GuardedApplication>,
    status_writer: StatusWriter,
}

/// Why a step failed.
enum StepError {
    /// To be reported in the status.
    Failure(Failure),
    /// A retry is likely to help.
    Temporary(kube::Error),
}

impl Context {
    /// Reconciles an application. Returns whether everything is as specified.
    pub async fn reconcile(&self, resource: &ChatApplication) -> Result<bool, kube::Error> {
        // Each write updates this copy, because the next one needs its resourceVersion.
        let resource = &mut resource.clone();
        let is_deleted = resource.metadata.deletion_timestamp.is_some();
        let result = if is_deleted {
            self.delete(resource).await
        } else {
            self.apply(resource).await
        };
        let failure = match result {
            // The resource may not exist any more.
            Ok(()) if is_deleted => return Ok(true),
            Ok(()) => None,
            Err(StepError::Failure(failure)) => Some(failure),
            Err(StepError::Temporary(error)) => return Err(error),
        };
        self.write_conditions(resource, failure.as_ref()).await?;
        Ok(failure.is_none())
    }

    /// Creates what is missing, sets the limits, and replaces the key if this is requested or the
    /// key is not valid.
    async fn apply(&self, resource: &mut ChatApplication) -> Result<(), StepError> {
        self.write_finalizer(resource, needs_finalizer(resource))
            .await?;

        // Observe.
        let system = self.system(resource)?;
        let secret = self.read_secret(resource).await?;
        let secret = secret.as_ref();
        let credentials = match secret.and_then(|secret| credentials::kept(resource, secret)) {
            Some(kept) if self.is_current(resource, &system, &kept).await? => kept,
            _ => self.apply_application(resource, &system, secret).await?,
        };

        // Build.
        let desired = credentials::build(resource, &system, secret.cloned(), credentials);

        // Apply.
        self.write_secret(resource, secret, &desired, PostParams::default())
            .await
    }

    /// Whether this is a valid key of the resource's application, and the application has the
    /// specified limits. While the API does not answer, the last result for this specification
    /// holds, because a key stays valid while the API restarts or hibernates.
    async fn is_current(
        &self,
        resource: &ChatApplication,
        system: &ChatSystem,
        Credentials { token, key }: &Credentials,
    ) -> Result<bool, StepError> {
        if known_identity(resource).is_none_or(|known| known.token_checksum != checksum(token)) {
            return Ok(false);
        }
        let Some(url) = self.api_url(system).await? else {
            return Ok(status::is_ready(resource));
        };
        Ok(
            match chat_api::read_application(&self.http, &url, token, key).await {
                Ok(shown) => shown.is_some_and(|shown| shown.has_limits_of(&resource.spec)),
                Err(_) => status::is_ready(resource),
            },
        )
    }

    /// Finds or creates the application, and sets its limits. Returns the key in the Secret if that
    /// is valid and is not to be replaced, otherwise a new key.
    async fn apply_application(
        &self,
        resource: &mut ChatApplication,
        system: &ChatSystem,
        secret: Option<&Secret>,
    ) -> Result<Credentials, StepError> {
        let api = self.chat_api(system).await?;
        let (application, identity) = identity::find(&api, resource).await??;
        let event = identity::event(resource, &application);
        self.write_identity(resource, identity, event).await?;
        // Before a client gets a key, so that no data is stored that a deletion would miss.
        self.write_finalizer(resource, needs_finalizer(resource))
            .await?;
        api.set_limits(&application, &resource.spec).await?;

        // The token in the Secret is not trusted: it could be that of another application.
        let token = application.token;
        if let Some(key) = application.api_key {
            return Ok(Credentials { token, key });
        }
        let kept = secret.and_then(|secret| credentials::kept(resource, secret));
        if let Some(kept) = kept.filter(|kept| kept.token == token)
            && api.accepts(&token, &kept.key).await?
        {
            return Ok(kept);
        }

        // If the API server refuses the Secret, each attempt would otherwise add a key and revoke
        // another one.
        let placeholder = Credentials {
            token: token.clone(),
            key: "dry-run".to_owned(),
        };
        let trial = credentials::build(resource, system, secret.cloned(), placeholder);
        let dry_run = PostParams {
            dry_run: true,
            ..PostParams::default()
        };
        self.write_secret(resource, secret, &trial, dry_run).await?;
        let current = secret.and_then(credentials::read);
        let key = add_key(&api, &token, current.as_ref()).await?;
        Ok(Credentials { token, key })
    }

    /// Deletes the application if `deletionPolicy` is `Delete`. Then removes the finalizer, so that
    /// the resource is deleted.
    async fn delete(&self, resource: &mut ChatApplication) -> Result<(), StepError> {
        if write::has_finalizer(resource) && needs_finalizer(resource) {
            match self.delete_application(resource).await {
                // Waiting would block the deletion of the namespace.
                Err(StepError::Failure(failure)) if failure.reason == SYSTEM_NOT_FOUND => {
                    let event = SystemEvent {
                        is_warning: true,
                        reason: "ApplicationRetained".to_owned(),
                        note: format!("the application is not deleted: {}", failure.message),
                    };
                    let (namespace, name) = (namespace(resource), resource.name_any());
                    tracing::warn!(namespace, name, "{}", event.note);
                    self.status_writer.publish_event(resource, event).await;
                }
                Err(StepError::Failure(Failure { reason, message })) => {
                    let message = format!(
                        "cannot delete the application: {message}. To keep it and delete only this resource, set \
                         spec.deletionPolicy to Retain"
                    );
                    return Err(Failure { reason, message }.into());
                }
                deleted => deleted?,
            }
        }
        self.write_finalizer(resource, false).await
    }

    async fn delete_application(&self, resource: &ChatApplication) -> Result<(), StepError> {
        let api = self.chat_api(&self.system(resource)?).await?;
        match identity::find(&api, resource).await? {
            Ok((application, _)) => Ok(api.delete_application(&application.token).await?),
            Err(failure) if failure.reason == identity::DELETED => Ok(()),
            Err(failure) => Err(failure.into()),
        }
    }

    /// Reads the Secret of the application. Fails if it belongs to something else.
    async fn read_secret(&self, resource: &ChatApplication) -> Result<Option<Secret>, StepError> {
        let name = secret_name(resource);
        let secret = self.secrets(resource).get_opt(&name).await?;
        let is_own = |secret| credentials::belongs_to(secret, resource);
        if secret.as_ref().is_none_or(is_own) {
            return Ok(secret);
        }
        let message = format!(
            "the Secret {name} exists and does not belong to this ChatApplication, so the operator does not change it; \
             rename the ChatApplication, or delete the Secret"
        );
        Err(Failure::new("NameTaken", message).into())
    }

    /// The Secrets in the namespace of a resource.
    fn secrets(&self, resource: &impl ResourceExt) -> Api<Secret> {
        Api::namespaced(self.client.clone(), &namespace(resource))
    }
}

/// The application that the resource has. `None` until the operator has created or found one.
fn known_identity(resource: &ChatApplication) -> Option<&ApplicationIdentity> {
    resource.status.as_ref()?.application.as_ref()
}

/// Whether there is an application to delete with the resource.
fn needs_finalizer(resource: &ChatApplication) -> bool {
    resource.spec.deletion_policy == DeletionPolicy::Delete && known_identity(resource).is_some()
}

/// Adds a key. `current` stays valid, so that clients can change from one to the other. An
/// application can have two keys, so the other one is revoked.
async fn add_key(
    api: &ChatApi,
    token: &str,
    current: Option<&Credentials>,
) -> Result<String, StepError> {
    if let Some(key) = api.add_key(token).await? {
        return Ok(key);
    }
    for replaced in credentials::replaced_keys(&api.keys(token).await?, current) {
        api.revoke_key(token, &replaced.id).await?;
    }
    api.add_key(token).await?.ok_or_else(|| {
        let message = "another client keeps adding keys to the application: revoke all of its keys";
        Failure::new("KeyLimitReached", message).into()
    })
}

fn namespace(resource: &impl ResourceExt) -> String {
    resource.namespace().unwrap_or_default()
}

impl From<Failure> for StepError {
    fn from(failure: Failure) -> Self {
        Self::Failure(failure)
    }
}

impl From<ChatApiError> for StepError {
    fn from(error: ChatApiError) -> Self {
        Self::Failure(error.into())
    }
}

impl From<kube::Error> for StepError {
    fn from(error: kube::Error) -> Self {
        let kube::Error::Api(status) = &error else {
            return Self::Temporary(error);
        };
        let reason = match status.code {
            403 => "Forbidden",
            400 | 422 => "ApplyRefused",
            _ => return Self::Temporary(error),
        };
        let message = &status.message;
        let message = format!("the API server refuses a request of the operator: {message}");
        Self::Failure(Failure::new(reason, message))
    }
}

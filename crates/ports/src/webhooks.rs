//! Storing webhooks, and sending requests to them.

use async_trait::async_trait;
use model::error::Result;
use model::{
    AppId, KeyId, Millis, TenantId, Uid, Webhook, WebhookChange, WebhookSecret, WebhookState,
};

/// A webhook that one worker sends to.
#[derive(Clone, Debug)]
pub struct LeasedWebhook {
    pub app: AppId,
    pub webhook: Webhook,
    /// The secrets to sign with.
    pub secrets: Vec<WebhookSecret>,
    /// Identifies the lease.
    pub lease: i64,
    /// When the lease ends by itself.
    pub until: Millis,
}

/// `by` is the key with which a change was requested. Unless it is live until the change is stored,
/// the error is `Unauthenticated`.
#[async_trait]
pub trait Webhooks: Send + Sync {
    /// The webhooks of an application, oldest first.
    async fn webhooks(&self, tenant: TenantId) -> Result<Vec<Webhook>>;
    /// `false`: the application is deleted, or has `limit` webhooks already.
    async fn create_webhook(
        &self,
        tenant: TenantId,
        by: Option<KeyId>,
        webhook: &Webhook,
        secret: &WebhookSecret,
        limit: u32,
    ) -> Result<bool>;
    /// Makes these changes, and forgets earlier failures. The next request is due now, or once a
    /// current one has ended, whose result is not stored. `false`: the webhook does not exist.
    async fn change_webhook(
        &self,
        tenant: TenantId,
        by: Option<KeyId>,
        id: Uid,
        changes: &[WebhookChange],
        now: Millis,
    ) -> Result<bool>;
    /// `false`: the webhook does not exist.
    async fn delete_webhook(&self, tenant: TenantId, id: Uid) -> Result<bool>;
    /// Leases up to `limit` webhooks until the time `until`: those with changes to send or a
    /// requested test whose next request is due. No webhook has two leases at the same time.
    /// Webhooks of the applications `except` are left out.
    async fn lease_webhooks(
        &self,
        now: Millis,
        until: Millis,
        limit: u32,
        except: &[AppId],
    ) -> Result<Vec<LeasedWebhook>>;
    /// Ends a lease, and stores the new state. `false`: the lease ended before, or the webhook was
    /// changed, and nothing is stored.
    async fn end_lease(&self, leased: &LeasedWebhook, state: &WebhookState) -> Result<bool>;
}

/// A signed request (<https://www.standardwebhooks.com>).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WebhookRequest {
    pub url: String,
    /// The header `webhook-id`.
    pub id: String,
    /// The header `webhook-timestamp`.
    pub timestamp_s: i64,
    /// The header `webhook-signature`.
    pub signature: String,
    /// JSON.
    pub body: String,
}

/// Why a request failed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WebhookFailure {
    /// In words for the owner of the webhook. Reveals nothing about the internal network.
    pub error: String,
    /// How long the receiver asks to wait.
    pub retry_after_s: Option<u32>,
    /// The receiver wants no further requests.
    pub is_gone: bool,
    /// The receiver refuses the size of the request.
    pub is_too_large: bool,
}

#[async_trait]
pub trait WebhookClient: Send + Sync {
    /// Sends a request once. Takes 15 seconds at most.
    async fn send(&self, request: WebhookRequest) -> Result<(), WebhookFailure>;
}

//! Webhooks: the changes of an application, sent to the servers of its owner.
//!
//! A worker leases a webhook, sends it the changes that follow the last accepted one, and stores
//! the result (`send`). Every request has a lease of its own, so any number of workers can do this.
//! `schedule` decides what follows a failure.

mod next;
mod schedule;
mod send;
mod signature;
mod unread;

pub use send::{Sent, WebhookSender};

use crate::Ops;
use crate::state::after_commit;
use model::error::{Error, Result};
use model::{
    InvalidValue, KeyId, Subscription, SubscriptionEdit, TenantId, Uid, Webhook, WebhookChange,
    WebhookSecret, WebhookState, WebhookUrl, clock,
};
use ports::WebhookClient;
use ports::retry::retry_conflicts;
use secrecy::SecretString;
use std::sync::Arc;

const MAX_WEBHOOKS: u32 = 10;
/// After a new secret was created, requests are also signed with the old one for a day.
const KEEP_OLD_SECRET_MS: i64 = 24 * 60 * 60 * 1_000;

impl Ops {
    /// Adds a webhook that gets the changes from now on. The secret is returned only here. `by`
    /// is the key of the request, here and below.
    pub async fn create_webhook(
        &self,
        tenant: TenantId,
        by: Option<KeyId>,
        url: WebhookUrl,
        subscription: SubscriptionEdit,
    ) -> Result<(Webhook, SecretString)> {
        let now = clock::now();
        let last = self.ports.store.last_change(tenant.app()).await?;
        let secret = WebhookSecret::from_bytes(clock::random_bytes());
        let webhook = Webhook {
            id: Uid::from_time(now, u128::from_be_bytes(clock::random_bytes())),
            url,
            subscription: edited(&Subscription::All, subscription)?,
            state: WebhookState {
                last,
                sent_through: 0,
                enabled: true,
                test_requested: false,
                failures: 0,
                failing_since: None,
                next_attempt_at: now,
                last_success_at: None,
                last_error: None,
            },
            created_at: now,
            updated_at: now,
        };
        let store = &self.ports.store;
        let created =
            retry_conflicts(|| store.create_webhook(tenant, by, &webhook, &secret, MAX_WEBHOOKS))
                .await?;
        if created {
            return Ok((webhook, secret.to_text()));
        }
        // `NotFound` if it was deleted in the meantime.
        self.application(tenant).await?;
        let problem = format!("has {MAX_WEBHOOKS} webhooks already");
        let fix = "delete one of them first: DELETE ../webhooks/{webhook_id}";
        Err(Error::invalid("webhooks", InvalidValue::new(problem, fix)))
    }

    pub async fn webhooks(&self, tenant: TenantId) -> Result<Vec<Webhook>> {
        self.ports.store.webhooks(tenant).await
    }

    pub async fn webhook(&self, tenant: TenantId, id: &str) -> Result<Webhook> {
        let webhooks = self.webhooks(tenant).await?.into_iter();
        let mut matching = webhooks.filter(|webhook| webhook.id.to_string() == id);
        matching.next().ok_or(Error::NotFound)
    }

    /// Changes what is given. The next request does not wait for the time after a failure.
    pub async fn edit_webhook(
        &self,
        tenant: TenantId,
        by: Option<KeyId>,
        id: &str,
        url: Option<WebhookUrl>,
        enabled: Option<bool>,
        subscription: SubscriptionEdit,
    ) -> Result<Webhook> {
        let url = url.map(WebhookChange::Url);
        let enabled = enabled.map(WebhookChange::Enabled);
        let old = self.webhook(tenant, id).await?.subscription;
        let new = Some(edited(&old, subscription)?).filter(|new| *new != old);
        let changes = [url, enabled, new.map(WebhookChange::Subscription)];
        let changes: Vec<WebhookChange> = changes.into_iter().flatten().collect();
        self.change_webhook(tenant, by, id, &changes).await
    }

    /// Replaces the secret. The new one is returned only here.
    pub async fn rotate_webhook_secret(
        &self,
        tenant: TenantId,
        by: Option<KeyId>,
        id: &str,
    ) -> Result<(Webhook, SecretString)> {
        let new = WebhookSecret::from_bytes(clock::random_bytes());
        let text = new.to_text();
        let change = WebhookChange::Secret {
            new,
            keep_old_until: clock::now().plus(KEEP_OLD_SECRET_MS),
        };
        let webhook = self.change_webhook(tenant, by, id, &[change]).await?;
        Ok((webhook, text))
    }

    /// Lets a worker send a test. The state of the webhook shows the result.
    pub async fn test_webhook(&self, tenant: TenantId, id: &str) -> Result<Webhook> {
        if !self.webhook(tenant, id).await?.state.enabled {
            let problem = InvalidValue::new("is disabled", "set 'enabled' to true first");
            return Err(Error::invalid("webhook_id", problem));
        }
        self.change_webhook(tenant, None, id, &[WebhookChange::Test])
            .await
    }

    pub async fn delete_webhook(&self, tenant: TenantId, id: &str) -> Result<()> {
        let id = self.webhook(tenant, id).await?.id;
        let store = &self.ports.store;
        if retry_conflicts(|| store.delete_webhook(tenant, id)).await? {
            Ok(())
        } else {
            Err(Error::NotFound)
        }
    }

    async fn change_webhook(
        &self,
        tenant: TenantId,
        by: Option<KeyId>,
        id: &str,
        changes: &[WebhookChange],
    ) -> Result<Webhook> {
        let (uid, now) = (self.webhook(tenant, id).await?.id, clock::now());
        let store = &self.ports.store;
        retry_conflicts(|| store.change_webhook(tenant, by, uid, changes, now)).await?;
        // `NotFound` if it was deleted in the meantime.
        after_commit(self.webhook(tenant, id)).await
    }

    /// For a worker, which sends with `client`.
    pub fn webhook_sender(&self, client: Arc<dyn WebhookClient>) -> WebhookSender {
        WebhookSender::new(self.ports.store.clone(), client)
    }
}

fn edited(old: &Subscription, edit: SubscriptionEdit) -> Result<Subscription> {
    old.edited(edit)
        .map_err(|invalid| Error::invalid("events", invalid))
}

//! Webhooks, and what is sent to them.

use crate::event::Event;
use model::{Millis, WebhookState};
use secrecy::{ExposeSecret, SecretString};
use serde::Serialize;

#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Webhook {
    #[cfg_attr(feature = "schema", schema(format = "uuid"))]
    pub id: String,
    pub url: String,
    /// False: nothing is sent. A webhook is disabled when its receiver responds with 410, or when all requests of 5 days failed.
    pub enabled: bool,
    /// When the receiver last accepted a request.
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub last_success_at: Option<String>,
    /// When the first request after the last success failed; null if the last request was accepted.
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub failing_since: Option<String>,
    /// When the request that failed is sent again; null if none failed.
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub next_attempt_at: Option<String>,
    /// Why the last request failed.
    pub last_error: Option<String>,
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub created_at: String,
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub updated_at: String,
}

impl From<model::Webhook> for Webhook {
    fn from(webhook: model::Webhook) -> Self {
        let model::Webhook {
            id,
            url,
            state,
            created_at,
            updated_at,
        } = webhook;
        let WebhookState {
            last: _,
            enabled,
            test_requested: _,
            failures: _,
            failing_since,
            next_attempt_at,
            last_success_at,
            last_error,
        } = state;
        let next_attempt_at = Some(next_attempt_at).filter(|_| enabled && failing_since.is_some());
        Self {
            id: id.to_string(),
            url: url.as_str().to_owned(),
            enabled,
            last_success_at: last_success_at.map(Millis::to_rfc3339),
            failing_since: failing_since.map(Millis::to_rfc3339),
            next_attempt_at: next_attempt_at.map(Millis::to_rfc3339),
            last_error,
            created_at: created_at.to_rfc3339(),
            updated_at: updated_at.to_rfc3339(),
        }
    }
}

/// A webhook and its new secret, which is shown only once.
#[derive(Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct WebhookWithSecret {
    #[serde(flatten)]
    pub webhook: Webhook,
    /// Requests are signed with it, as Standard Webhooks (<https://www.standardwebhooks.com>) prescribes.
    pub secret: String,
}

impl From<(model::Webhook, SecretString)> for WebhookWithSecret {
    fn from((webhook, secret): (model::Webhook, SecretString)) -> Self {
        Self {
            webhook: webhook.into(),
            secret: secret.expose_secret().to_owned(),
        }
    }
}

/// The body of a request to a webhook.
#[derive(Debug, Serialize)]
pub struct WebhookPayload {
    #[serde(rename = "type")]
    pub kind: WebhookPayloadKind,
    pub timestamp: String,
    pub data: Vec<Event>,
    /// The change up to which the receiver then knows everything.
    pub next: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum WebhookPayloadKind {
    Events,
    /// Some events are lost for this receiver.
    Reset,
    Test,
}

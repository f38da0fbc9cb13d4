//! Webhooks, and what is sent to them.

use crate::MessageWithUsers;
use crate::event::Event;
use model::{EventName, Millis, WebhookState};
use secrecy::{ExposeSecret, SecretString};
use serde::{Deserialize, Serialize};

#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Webhook {
    #[cfg_attr(feature = "schema", schema(format = "uuid"))]
    pub id: String,
    pub url: String,
    /// The events that it gets. Null: all changes.
    pub events: Option<Vec<String>>,
    /// If set, it gets only `message.unread`.
    pub unread_after_seconds: Option<u32>,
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
            subscription,
            state,
            created_at,
            updated_at,
        } = webhook;
        let WebhookState {
            last: _,
            sent_through: _,
            enabled,
            test_requested: _,
            failures: _,
            failing_since,
            next_attempt_at,
            last_success_at,
            last_error,
        } = state;
        let (events, unread_after_seconds) = subscription.fields();
        let events = events.or(unread_after_seconds.map(|_| [EventName::MessageUnread].into()));
        let next_attempt_at = Some(next_attempt_at).filter(|_| enabled && failing_since.is_some());
        Self {
            id: id.to_string(),
            url: url.as_str().to_owned(),
            events: events.map(|names| names.iter().map(|name| name.as_str().to_owned()).collect()),
            unread_after_seconds,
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
#[derive(Deserialize, Serialize)]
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

/// The request that creates or changes a webhook. `null` clears a field.
#[derive(Debug, Default, Serialize)]
pub struct WebhookEdit {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub enabled: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub events: Option<Option<Vec<String>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unread_after_seconds: Option<Option<u32>>,
}

/// The newest message of a chat that members have not read in time.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct UnreadMessage {
    #[cfg_attr(feature = "schema", schema(schema_with = crate::schema::number))]
    pub chat_number: u64,
    pub message: MessageWithUsers,
    /// Those who have not read it, or a message shortly before it.
    pub members: Vec<UnreadMember>,
}

#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct UnreadMember {
    pub user: String,
    /// The messages of others that this user has not read in the chat; 100 means 100 or more.
    #[cfg_attr(feature = "schema", schema(maximum = 100))]
    pub unread: u64,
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

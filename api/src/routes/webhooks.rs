//! Webhooks of an application: their settings, and whether they work. Workers send the requests.

use super::Route;
use crate::error::HttpProblem;
use crate::request::auth::TenantRequest;
use crate::request::body::{NoBody, ParsedBody};
use crate::request::conditions::Unconditional;
use crate::request::fields::{Field, Fields, RequestBody, array, whole_number};
use crate::request::idempotency::{AlreadyIdempotent, NotReplayable};
use crate::request::path::SentWebhookId;
use crate::request::query::NoQuery;
use crate::responses::{ListResponse, json, set_location};
use crate::state::ApiState;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use model::{EventName, InvalidValue, Subscription, SubscriptionEdit, WebhookUrl};
use serde_json::value::RawValue;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;
use wire::{List, Webhook, WebhookWithSecret};

type WebhookList = List<Webhook>;

pub(super) fn routes() -> Vec<Route> {
    routes!("webhooks":
        list_webhooks, create_webhook, show_webhook, change_webhook, remove_webhook,
        replace_webhook_secret, test_webhook
    )
}

struct NewWebhook {
    url: Option<WebhookUrl>,
    subscription: SubscriptionEdit,
}

impl RequestBody for NewWebhook {
    const NAME: &'static str = "WebhookBody";
    const ABOUT: &'static str = "Where to send the changes.";

    fn read(fields: &mut Fields<'_>) -> Self {
        Self {
            url: fields.required("url"),
            subscription: subscription(
                Some(fields.optional("events")),
                Some(fields.optional("unread_after_seconds")),
            ),
        }
    }
}

struct WebhookEdit {
    url: Option<WebhookUrl>,
    enabled: Option<bool>,
    subscription: SubscriptionEdit,
}

impl RequestBody for WebhookEdit {
    const NAME: &'static str = "WebhookEditBody";
    const ABOUT: &'static str = "What to change.";

    fn read(fields: &mut Fields<'_>) -> Self {
        Self {
            url: fields.change("url"),
            enabled: fields.change("enabled"),
            subscription: subscription(
                fields.change("events"),
                fields.change("unread_after_seconds"),
            ),
        }
    }
}

fn subscription(
    events: Option<Option<EventNames>>,
    delay: Option<Option<UnreadDelay>>,
) -> SubscriptionEdit {
    SubscriptionEdit {
        events: events.map(|events| events.map(|it| it.0)),
        unread_after_seconds: delay.map(|delay| delay.map(|it| it.0)),
    }
}

struct EventNames(BTreeSet<EventName>);

impl Field for EventNames {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        let fix = format!(
            "send null for all changes, or an array with some of: {}",
            EventName::ALL.join(", ")
        );
        let name = |(place, item): (u32, &RawValue)| {
            let name = String::from_json(item)
                .ok()
                .and_then(|name| name.parse().ok());
            name.ok_or_else(|| {
                InvalidValue::new(format!("item {place} is not the name of an event"), &fix)
            })
        };
        let names: BTreeSet<EventName> = (1..)
            .zip(array(value, &fix)?)
            .map(name)
            .collect::<Result<_, _>>()?;
        if names.is_empty() {
            return Err(InvalidValue::new("is empty", fix));
        }
        Ok(Self(names))
    }

    fn schema() -> Value {
        json!({
            "type": "array", "minItems": 1, "items": { "type": "string", "enum": EventName::ALL },
            "description": "Only these events are sent. Null: all changes.",
        })
    }
}

/// In seconds.
struct UnreadDelay(u32);

impl Field for UnreadDelay {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        let seconds = whole_number(value, 1..=Subscription::MAX_UNREAD_AFTER_SECONDS.into())?;
        Ok(Self(seconds.try_into().expect("it is in the range")))
    }

    fn schema() -> Value {
        let about = "The webhook then gets only `message.unread`, for messages that members have not read after this time.";
        json!({ "type": "integer", "minimum": 1, "maximum": Subscription::MAX_UNREAD_AFTER_SECONDS, "description": about })
    }
}

impl Field for WebhookUrl {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        Self::parse(String::from_json(value)?)
    }

    fn schema() -> Value {
        let about = "The https URL of a public host. Others are only possible in networks that the operator of the server allows.";
        json!({ "type": "string", "format": "uri", "maxLength": Self::MAX_LENGTH, "description": about })
    }
}

/// Create a webhook.
///
/// Every change from now on is sent to its URL, in order, unless `events` or `unread_after_seconds` selects others. The secret is
/// shown only in this response. An application can have 10 webhooks.
#[utoipa::path(
    post,
    path = "/applications/{token}/webhooks",
    responses((status = 201, description = "Created.", body = WebhookWithSecret)),
)]
async fn create_webhook(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    _: NoQuery,
    _: NotReplayable,
    ParsedBody(new): ParsedBody<NewWebhook>,
) -> Result<Response, HttpProblem> {
    let url = new.url.expect("a body without a valid URL is refused");
    check_host(&api, &url)?;
    let created = api
        .ops
        .create_webhook(tenant.id, tenant.key, url, new.subscription)
        .await?;
    let location = format!("{}/{}", tenant.uri.path(), created.0.id);
    let mut response = json(StatusCode::CREATED, &WebhookWithSecret::from(created));
    set_location(&mut response, &location, false);
    Ok(response)
}

/// Refuses a URL to which no request could ever be sent.
fn check_host(api: &ApiState, url: &WebhookUrl) -> Result<(), HttpProblem> {
    let checked = url.check_host(&api.settings.webhook_networks);
    checked.map_err(|invalid| HttpProblem::invalid_value("url", invalid))
}

/// List the webhooks of an application, oldest first.
#[utoipa::path(
    get,
    path = "/applications/{token}/webhooks",
    responses((status = 200, description = "All webhooks, without their secrets.", body = WebhookList)),
)]
async fn list_webhooks(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    _: NoQuery,
) -> Result<ListResponse, HttpProblem> {
    let webhooks = api.ops.webhooks(tenant.id).await?.into_iter();
    let list = WebhookList {
        data: webhooks.map(Webhook::from).collect(),
        next: None,
    };
    Ok(ListResponse::new(&list))
}

/// Show a webhook, and whether it works.
#[utoipa::path(
    get,
    path = "/applications/{token}/webhooks/{webhook_id}",
    responses((status = 200, description = "The webhook.", body = Webhook)),
)]
async fn show_webhook(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    SentWebhookId(id): SentWebhookId,
    _: NoQuery,
) -> Result<Response, HttpProblem> {
    let webhook = api.ops.webhook(tenant.id, &id).await?;
    Ok(json(StatusCode::OK, &Webhook::from(webhook)))
}

/// Change a webhook.
///
/// A request that failed is sent again at once. A webhook that is enabled again gets all changes since then; if some are older than
/// seven days, it gets a `reset`.
#[utoipa::path(
    method(patch, put),
    path = "/applications/{token}/webhooks/{webhook_id}",
    responses((status = 200, description = "Changed.", body = Webhook)),
)]
async fn change_webhook(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    SentWebhookId(id): SentWebhookId,
    _: NoQuery,
    _: AlreadyIdempotent,
    ParsedBody(WebhookEdit {
        url,
        enabled,
        subscription,
    }): ParsedBody<WebhookEdit>,
) -> Result<Response, HttpProblem> {
    if let Some(url) = &url {
        check_host(&api, url)?;
    }
    let webhook = api
        .ops
        .edit_webhook(tenant.id, tenant.key, &id, url, enabled, subscription)
        .await?;
    Ok(json(StatusCode::OK, &Webhook::from(webhook)))
}

/// Delete a webhook.
#[utoipa::path(
    delete,
    path = "/applications/{token}/webhooks/{webhook_id}",
    responses((status = 204, description = "Deleted.")),
)]
async fn remove_webhook(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    SentWebhookId(id): SentWebhookId,
    _: NoQuery,
    _: Unconditional,
    _: NoBody,
) -> Result<Response, HttpProblem> {
    api.ops.delete_webhook(tenant.id, &id).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Replace the secret of a webhook.
///
/// The new one is shown only in this response. For 24 hours, requests are also signed with the old one.
#[utoipa::path(
    post,
    path = "/applications/{token}/webhooks/{webhook_id}/secret",
    responses((status = 200, description = "The webhook with its new secret.", body = WebhookWithSecret)),
)]
async fn replace_webhook_secret(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    SentWebhookId(id): SentWebhookId,
    _: NoQuery,
    _: NotReplayable,
    _: NoBody,
) -> Result<Response, HttpProblem> {
    let rotated = api
        .ops
        .rotate_webhook_secret(tenant.id, tenant.key, &id)
        .await?;
    Ok(json(StatusCode::OK, &WebhookWithSecret::from(rotated)))
}

/// Send a test to a webhook.
///
/// A worker sends a request of type `test` within a second. Then `last_success_at` or `last_error` shows the result.
#[utoipa::path(
    post,
    path = "/applications/{token}/webhooks/{webhook_id}/test",
    responses((status = 202, description = "The webhook, before the test.", body = Webhook)),
)]
async fn test_webhook(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    SentWebhookId(id): SentWebhookId,
    _: NoQuery,
    _: AlreadyIdempotent,
    _: NoBody,
) -> Result<Response, HttpProblem> {
    let webhook = api.ops.test_webhook(tenant.id, &id).await?;
    Ok(json(StatusCode::ACCEPTED, &Webhook::from(webhook)))
}

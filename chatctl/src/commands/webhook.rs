//! `chatctl webhook`: the webhooks of an application.

use crate::args::WebhookCommand;
use crate::commands::ApplicationClient;
use crate::error::{Error, Result};
use crate::{Output, render};
use reqwest::Method;
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use wire::{List, Webhook, WebhookEdit, WebhookWithSecret};

/// Longer than a request to a webhook, and one that it has to wait for.
const TEST_TIMEOUT: Duration = Duration::from_secs(35);

pub(crate) async fn run(
    application: &ApplicationClient<'_>,
    output: &Output,
    command: WebhookCommand,
) -> Result<()> {
    let show =
        |webhook: &Webhook| output.print(webhook, |painter| render::webhook(painter, webhook));
    let show_secret = |new: WebhookWithSecret| {
        output.print(&new, |painter| render::webhook_with_secret(painter, &new))
    };
    match command {
        WebhookCommand::Create {
            to,
            events,
            unread_after,
        } => {
            let new = edit(Some(to), None, events, unread_after);
            show_secret(application.webhooks(Method::POST, &[], Some(&new)).await?)
        }
        WebhookCommand::List => {
            let list: List<Webhook> = application.webhooks(Method::GET, &[], None).await?;
            list.data.iter().try_for_each(show)
        }
        WebhookCommand::Show { id } => {
            show(&application.webhooks(Method::GET, &[&id], None).await?)
        }
        WebhookCommand::Edit {
            id,
            to,
            enabled,
            events,
            unread_after,
        } => {
            let edit = edit(to, enabled, events, unread_after);
            show(
                &application
                    .webhooks(Method::PUT, &[&id], Some(&edit))
                    .await?,
            )
        }
        WebhookCommand::Test { id } => show(&test(application, &id).await?),
        WebhookCommand::RotateSecret { id } => show_secret(
            application
                .webhooks(Method::POST, &[&id, "secret"], None)
                .await?,
        ),
        WebhookCommand::Delete { id } => {
            let _: Value = application.webhooks(Method::DELETE, &[&id], None).await?;
            output.print(&json!({ "id": id }), |_| "webhook deleted".to_owned())
        }
    }
}

/// `events` and `unread_after` exclude each other, so either clears the other.
fn edit(
    url: Option<String>,
    enabled: Option<bool>,
    events: Option<Vec<String>>,
    unread_after: Option<u32>,
) -> WebhookEdit {
    let selects = events.is_some() || unread_after.is_some();
    WebhookEdit {
        url,
        enabled,
        events: selects.then_some(events.filter(|names| *names != ["all"])),
        unread_after_seconds: selects.then_some(unread_after),
    }
}

/// The webhook after its receiver has accepted a test.
async fn test(application: &ApplicationClient<'_>, id: &str) -> Result<Webhook> {
    let before: Webhook = application.webhooks(Method::GET, &[id], None).await?;
    let _: Value = application
        .webhooks(Method::POST, &[id, "test"], None)
        .await?;
    let started = Instant::now();
    while started.elapsed() < TEST_TIMEOUT {
        let webhook: Webhook = application.webhooks(Method::GET, &[id], None).await?;
        if let Some(error) = webhook.last_error {
            return Err(Error::Incomplete(format!("the test failed: {error}")));
        }
        if webhook.last_success_at != before.last_success_at {
            return Ok(webhook);
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    Err(Error::Incomplete(
        "the test was not sent in time; check that a worker runs".into(),
    ))
}

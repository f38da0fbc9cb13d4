//! `chatctl app`: applications and their keys.

use super::random_idempotency_key;
use crate::client::{ApplicationClient, Client};
use crate::error::Result;
use crate::output::Output;
use crate::render;
use serde_json::json;
use wire::{ApplicationWithKey, NewKey, Quota, RateLimit};

pub(crate) async fn create(client: &Client, output: &Output, name: &str) -> Result<()> {
    let created = client
        .create_application(name, &random_idempotency_key())
        .await?
        .body;
    print_with_key(output, &created)?;
    if created.api_key.is_none() {
        output.print_note(
            "The application was created, but the response with its key was lost: \
             create another key with `chatctl --token TOKEN app rotate-key`.",
        );
    }
    Ok(())
}

pub(crate) async fn list(client: &Client, output: &Output, page: u64, per_page: u64) -> Result<()> {
    let page = client.applications(page, per_page).await?;
    output.print_all(&page.data, render::application_line)?;
    let meta = page.meta;
    if meta.total_pages > 1 || page.data.is_empty() {
        output.print_note(&format!(
            "page {} of {}, {} applications",
            meta.page, meta.total_pages, meta.total
        ));
    }
    Ok(())
}

pub(crate) async fn show(application: &ApplicationClient<'_>, output: &Output) -> Result<()> {
    let shown = application.show().await?;
    output.print(&shown, |painter| render::application(painter, &shown))
}

pub(crate) async fn rename(
    application: &ApplicationClient<'_>,
    output: &Output,
    name: &str,
) -> Result<()> {
    let renamed = application.rename(name).await?;
    output.print(&renamed, |painter| render::application(painter, &renamed))
}

pub(crate) async fn set_quota(
    application: &ApplicationClient<'_>,
    output: &Output,
    quota: &Quota,
) -> Result<()> {
    let limited = application.set_quota(quota).await?;
    output.print(&limited, |painter| render::application(painter, &limited))
}

pub(crate) async fn set_rate_limit(
    application: &ApplicationClient<'_>,
    output: &Output,
    rates: &RateLimit,
) -> Result<()> {
    let limited = application.set_rate_limit(rates).await?;
    output.print(&limited, |painter| render::application(painter, &limited))
}

pub(crate) async fn set_retention(
    application: &ApplicationClient<'_>,
    output: &Output,
    days: Option<u32>,
) -> Result<()> {
    let changed = application.set_retention(days).await?;
    output.print(&changed, |painter| render::application(painter, &changed))
}

pub(crate) async fn delete(application: &ApplicationClient<'_>, output: &Output) -> Result<()> {
    let response = application.delete().await?;
    output.print(&response, |_| {
        "application deleted; its chats are being removed".to_owned()
    })
}

pub(crate) async fn rotate_key(
    application: &ApplicationClient<'_>,
    output: &Output,
    new: &NewKey,
) -> Result<()> {
    let rotated = application.rotate_key(new).await?;
    print_with_key(output, &rotated)?;
    output.print_note(
        "The older keys remain valid: `chatctl app keys` lists them, `chatctl app revoke-key ID` revokes one.",
    );
    Ok(())
}

pub(crate) async fn keys(application: &ApplicationClient<'_>, output: &Output) -> Result<()> {
    output.print_all(&application.keys().await?.data, render::key_line)
}

pub(crate) async fn revoke_key(
    application: &ApplicationClient<'_>,
    output: &Output,
    id: &str,
) -> Result<()> {
    application.revoke_key(id).await?;
    output.print(&json!({ "id": id, "status": "revoked" }), |_| {
        format!("key {id} revoked; it is refused from now on")
    })
}

/// Leaves out the key if the response is a repeated one, which has none.
fn print_with_key(output: &Output, response: &ApplicationWithKey) -> Result<()> {
    let application = &response.application;
    let text = |painter: &_| render::application(painter, application);
    match &response.api_key {
        Some(key) => output.print(response, |painter| {
            format!("{}\n{}", text(painter), render::new_key(painter, key))
        }),
        None => output.print(application, text),
    }
}

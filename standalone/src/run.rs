//! `chat-standalone run`: starts all parts in order, and stops them in the opposite order.
//!
//! Shutdown accepts no new requests, finishes those in progress, then the queued commands, then the
//! index, and returns unused numbers. All of this has a deadline. Missing it loses no messages,
//! because every answered one is already stored; the unused numbers become gaps.

use crate::banner::banner;
use crate::{key_command, keys, lock};
use adapters::webhook_client::HttpWebhookClient;
use adapters::{EmbeddedSettings, open_embedded};
use anyhow::{Context, Result};
use api::ApiSettings;
use ops::Ops;
use ports::health::Health;
use process::settings::{Auth, Standalone};
use process::{AdminServer, ServeLimits, bind, print, shutdown};
use std::sync::Arc;
use std::time::Duration;

/// How long shutdown may take after the stop signal.
const STOP_TIMEOUT: Duration = Duration::from_millis(9_500);

/// Runs until a stop signal, then shuts down.
pub(crate) async fn run(settings: &Standalone) -> Result<()> {
    let serving = process::fit_to_open_files(&settings.serving);
    let mut api_settings = ApiSettings::new(&serving, settings.page, &settings.webhooks)?;
    let stop = shutdown::on_signal().context("cannot wait for signals")?;
    let data_dir = std::path::absolute(&settings.data_dir)?;
    let _lock = lock::lock(&data_dir)?;
    if api_settings.signing_keys.is_empty() {
        api_settings.signing_keys = keys::signing_keys(&data_dir)?;
    }
    let mut show_key = None;
    if let Auth::Keys { admin_keys } = &mut api_settings.auth
        && admin_keys.is_empty()
    {
        admin_keys.push(keys::admin_key(&data_dir)?.into());
        show_key = Some(key_command::for_this_process(&data_dir));
    }
    let api_listener = bind(settings.serving.listen, "CHAT_LISTEN")?;
    let admin_listener = bind(settings.process.admin_listen, "CHAT_ADMIN_LISTEN")?;
    let embedded = open_embedded(&EmbeddedSettings {
        data_dir: data_dir.clone(),
        number_block: settings.serving.number_block,
        max_pages: None,
    })
    .await
    .with_context(|| format!("cannot open the data in {}", data_dir.display()))?;
    let worker = worker::start(
        &embedded.worker_ports,
        embedded.take_overflow(),
        Duration::from_millis(settings.fold_interval_ms),
        settings.deletion.lifetimes(),
    )
    .await?;

    let banner = banner(
        api_listener.local_addr()?,
        admin_listener.local_addr()?,
        &data_dir,
        &api_settings.auth,
        show_key.as_deref(),
        api_settings.page,
    );
    if let Err(error) = print(&banner) {
        tracing::debug!(%error, "cannot print the addresses to standard output");
    }
    tracing::info!(api = %api_listener.local_addr()?, admin = %admin_listener.local_addr()?, "ready");
    let health = Health::of_all(&embedded.ports);
    let ops = Ops::new(embedded.ports.clone());
    let admin = AdminServer::start(admin_listener, health);
    let webhook_client = Arc::new(HttpWebhookClient::new(&settings.webhooks.networks));
    let webhook_sender = ops.webhook_sender(webhook_client);
    let webhook_task = tokio::spawn(worker::send_webhooks(webhook_sender, stop.clone()));
    let router = api::router(ops, embedded.limiter.clone(), api_settings);
    let limits = ServeLimits::from(&serving);
    let api_server = tokio::spawn(process::serve(api_listener, router, limits, stop.clone()));

    stop.cancelled().await;
    let shutdown = async {
        api_server.await.context("the API server panicked")?;
        webhook_task
            .await
            .context("the task that sends webhooks panicked")?;
        worker
            .stop()
            .await
            .context("cannot finish the accepted commands")?;
        embedded.close().await.context("cannot close the database")
    };
    let consequence = "the next start completes it";
    admin.stop_after(shutdown, STOP_TIMEOUT, consequence).await
}

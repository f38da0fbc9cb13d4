//! `chat-worker run`: consumes the queues of a role, or sends webhooks, until a stop signal. Also
//! contains `chat-worker topology`.

use crate::args::{Role, TopologyArguments};
use adapters::Cluster;
use adapters::webhook_client::HttpWebhookClient;
use anyhow::{Context, Result};
use model::clock;
use model::command::Queue;
use model::endpoint::Servers;
use model::error::Error;
use ops::index::INDEXING_TIMEOUT;
use ops::{Ops, reindex};
use ports::Rebuild;
use ports::retry::retry;
use process::settings::Worker;
use process::{AdminServer, shutdown};
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

/// How long shutdown may take after the stop signal. Finishing the delivered commands takes far
/// less.
const STOP_TIMEOUT: Duration = Duration::from_secs(50);
/// The pause after the broker did not answer.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// Time between two checks that the search index exists.
const INDEX_CHECK_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) async fn run(settings: &Worker, servers: &Servers, role: Role) -> Result<()> {
    let stop = shutdown::on_signal().context("cannot wait for signals")?;
    let admin_listener = process::bind(settings.process.admin_listen, "CHAT_ADMIN_LISTEN")?;
    // The sampling rate has no effect: a worker never starts a trace, it only continues those of
    // traced requests.
    process::start_traces("chat-worker", servers, 1.0)?;
    let cluster = crate::cluster(servers, true)?;
    let queues: Vec<_> = role.queues().iter().map(|queue| queue.name()).collect();
    let sends_webhooks = role.sends_webhooks();
    tracing::info!(?queues, sends_webhooks, admin = %admin_listener.local_addr()?, "consuming");
    let consumes_indexing = role.queues().contains(&Queue::Indexing);
    let health = cluster.health_of_worker(consumes_indexing);
    let admin = AdminServer::start(admin_listener, health);
    let index_task =
        consumes_indexing.then(|| tokio::spawn(maintain_index(cluster.clone(), stop.clone())));
    let webhook_task = sends_webhooks.then(|| {
        let client = Arc::new(HttpWebhookClient::new(&settings.webhooks.networks));
        let sender = Ops::new(cluster.ports.clone()).webhook_sender(client);
        tokio::spawn(worker::send_webhooks(sender, stop.clone()))
    });
    let _applies_limits = role
        .queues()
        .contains(&Queue::Messages)
        .then(|| AbortOnDropHandle::new(tokio::spawn(apply_journal_limits(cluster.clone()))));
    let _reports_members = role.queues().contains(&Queue::Messages).then(|| {
        let report = crate::queue_members::report(cluster.queue.clone());
        AbortOnDropHandle::new(tokio::spawn(report))
    });
    let consumers = worker::start_consumers(&cluster.worker_ports, role.queues());

    cluster.stopped(&stop).await;
    let shutdown = async {
        consumers
            .stop()
            .await
            .context("cannot finish the delivered commands")?;
        if let Some(index_task) = index_task {
            index_task
                .await
                .context("the task that maintains the search index panicked")?;
        }
        if let Some(webhook_task) = webhook_task {
            webhook_task
                .await
                .context("the task that sends webhooks panicked")?;
        }
        cluster.close().await.context("cannot close connections")
    };
    let consequence = "unfinished commands will be redelivered";
    let stopped = admin.stop_after(shutdown, STOP_TIMEOUT, consequence).await;
    cluster.identity().check_unchanged()?;
    stopped
}

/// Tries until the broker has answered. The journal works with its old limits, too.
async fn apply_journal_limits(cluster: Cluster) {
    loop {
        match cluster.queue.apply_journal_limits().await {
            Ok(()) => return,
            Err(error @ Error::Invalid { .. }) => {
                return tracing::error!(%error, "the journal keeps its old limits");
            }
            Err(_) => tokio::time::sleep(RETRY_INTERVAL).await,
        }
    }
}

/// Creates the search index whenever it is missing, and fills it from the database. Replaces one
/// that was built by older rules, and removes unused ones.
async fn maintain_index(cluster: Cluster, stop: CancellationToken) {
    if stop
        .run_until_cancelled(cluster.identity().wait())
        .await
        .is_none()
    {
        return;
    }
    loop {
        if let Err(error) = ensure_index(&cluster, &stop).await {
            tracing::warn!(%error, "cannot create or fill the search index; it will be retried");
        }
        if tokio::time::timeout(INDEX_CHECK_INTERVAL, stop.cancelled())
            .await
            .is_ok()
        {
            return;
        }
    }
}

/// Creates the index if it is missing. If it has to be filled or replaced, one worker does this for
/// all.
async fn ensure_index(cluster: &Cluster, stop: &CancellationToken) -> Result<()> {
    let index = &cluster.index;
    index.ensure().await?;
    index.sweep(clock::now()).await?;
    if index.unfilled().await?.is_none() && !index.is_outdated().await? {
        return Ok(());
    }
    tokio::select! {
        () = stop.cancelled() => Ok(()),
        updated = cluster.store.with_index_lock(update_index(cluster)) => updated?.unwrap_or(Ok(())),
    }
}

async fn update_index(cluster: &Cluster) -> Result<()> {
    let global_reader = &*cluster.worker_ports.store;
    if let Some(compared) = reindex::fill(global_reader, &cluster.index, &cluster.index).await? {
        tracing::info!(
            chats = compared.chats,
            rows_written = compared.rows_written,
            "the search index equals the database"
        );
    }
    if cluster.index.is_outdated().await? {
        tracing::info!("rebuilding the search index, because the rules of search have changed");
        reindex::rebuild(
            global_reader,
            &cluster.index,
            INDEXING_TIMEOUT,
            clock::now(),
            &mut |_| {},
        )
        .await?;
        tracing::info!("the rebuilt search index is in use");
    }
    Ok(())
}

/// Declares exchanges and queues, and creates the search index if it is missing.
pub(crate) async fn topology(cluster: &Cluster, arguments: TopologyArguments) -> Result<()> {
    if let Some(previous) = arguments.take_over_from
        && cluster.queue.take_over_from(previous).await?
    {
        process::print(&format!(
            "The virtual host now belongs to this system. Commands of {previous} in its queues become dead letters.\n"
        ))?;
        let discarded = cluster.discard_derived_data_of(previous).await;
        discarded.with_context(|| {
            format!("the keys in Redis and the indices with {previous} in their names must be deleted by hand")
        })?;
        process::print(&format!(
            "The keys in Redis and the search indices of {previous} were deleted.\n"
        ))?;
    }
    cluster.queue.declare().await?;
    retry(|| cluster.index.ensure()).await?;
    process::print("Exchanges, queues and the search index exist.\n")
}

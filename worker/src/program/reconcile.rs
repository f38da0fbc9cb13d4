//! `chat-worker reconcile`: folds counts, purges deleted data and old changes, and explains gaps.
//! Any number of these processes can run concurrently, and any of them can be killed at any time.

use crate::args::ReconcileArguments;
use adapters::Cluster;
use anyhow::Result;
use model::clock;
use ops::{counts, gaps, journal, live};
use process::shutdown;
use std::time::Duration;
use telemetry::metrics;

/// Quotas need the next fold, so a long purge is left to later passes. They run once a minute.
const PURGE_BUDGET: Duration = Duration::from_secs(30);

pub(crate) async fn reconcile(cluster: &Cluster, arguments: ReconcileArguments) -> Result<()> {
    let stop = shutdown::on_signal()?;
    let budget = arguments.every.unwrap_or(PURGE_BUDGET).min(PURGE_BUDGET);
    loop {
        let result = tokio::select! {
            () = stop.cancelled() => return Ok(()),
            result = pass(cluster, budget) => result,
        };
        cluster.identity().check_unchanged()?;
        match (&result, arguments.every) {
            (Ok(text), _) => process::print(text)?,
            (Err(error), Some(_)) => {
                tracing::error!(%error, "the pass failed; the next one will continue its work")
            }
            (Err(_), None) => {}
        }
        if arguments.metrics {
            process::print(&metrics::render())?;
        }
        let Some(every) = arguments.every else {
            return result.map(drop);
        };
        if tokio::time::timeout(every, stop.cancelled()).await.is_ok() {
            return Ok(());
        }
    }
}

/// Runs one pass, and returns a one-line summary.
async fn pass(cluster: &Cluster, budget: Duration) -> Result<String> {
    cluster.store.system_id().await?;
    let ports = &cluster.worker_ports;
    let folded = counts::fold(&*ports.store).await?;
    // Folding needs only the database. Purging also publishes commands that remove rows from the
    // search index.
    cluster.queue.check().await?;
    let purged = counts::purge(&*ports.store, &*ports.publisher, budget).await?;
    let now = clock::now();
    let gaps = if journal::is_database_complete(ports.journal.as_ref(), now).await? {
        gaps::run_pass(&*ports.store, &*ports.numbers, &*ports.subscriber, now).await?
    } else {
        tracing::warn!(
            "no gaps are explained, because the journal is being replayed or was not checked in the last minute; check that a messages worker runs"
        );
        0
    };
    live::remove_old_changes(&*ports.store, now).await?;
    metrics::reconciled(now);
    Ok(format!(
        "folded {folded} ledger rows, purged {purged} rows, recorded {gaps} numbers as gaps\n"
    ))
}

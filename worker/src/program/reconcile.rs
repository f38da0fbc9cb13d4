//! `chat-worker reconcile`: folds counts, purges deleted data and old changes, and explains gaps.
//! Any number of these processes can run concurrently, and any of them can be killed at any time.

use crate::args::ReconcileArguments;
use adapters::Cluster;
use anyhow::Result;
use model::{Lifetimes, Millis, clock};
use ops::{counts, expunge, gaps, journal, live, removal};
use ports::WorkerPorts;
use process::shutdown;
use std::time::Duration;
use telemetry::metrics;

/// Quotas need the next fold, so the rest of a long job is left to later passes. They run once a
/// minute.
const BUDGET: Duration = Duration::from_secs(25);

pub(crate) async fn reconcile(
    cluster: &Cluster,
    lifetimes: Lifetimes,
    arguments: ReconcileArguments,
) -> Result<()> {
    let stop = shutdown::on_signal()?;
    let budget = arguments.every.unwrap_or(BUDGET).min(BUDGET);
    loop {
        let result = tokio::select! {
            () = stop.cancelled() => return Ok(()),
            result = pass(cluster, lifetimes, budget) => result,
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

/// Runs one pass, and returns a one-line summary. Its jobs run side by side, so one that is slow or
/// fails does not stop the others.
async fn pass(cluster: &Cluster, lifetimes: Lifetimes, budget: Duration) -> Result<String> {
    cluster.store.system_id().await?;
    let (store, now) = (&*cluster.worker_ports.store, clock::now());
    let (counted, gaps, changes, removed, expunged) = tokio::join!(
        fold_and_purge(cluster, budget),
        explain_gaps(&cluster.worker_ports, now, budget),
        live::remove_old_changes(store, now.minus(lifetimes.events), budget),
        removal::run_pass(&cluster.worker_ports, now, budget),
        expunge::run_if_due(&cluster.worker_ports, lifetimes.expunge_interval, now),
    );
    let ((folded, purged), gaps, ()) = (counted?, gaps?, changes?);
    let purged = purged + removed?;
    if let Err(error) = expunged {
        tracing::warn!(%error, "deleted texts are still in the files of the search index; the next pass tries again");
    }
    metrics::reconciled(now);
    Ok(format!(
        "folded {folded} ledger rows, purged {purged} rows, recorded {gaps} numbers as gaps\n"
    ))
}

/// In this order, because a fold finds the messages that were stored after their chat was deleted.
async fn fold_and_purge(cluster: &Cluster, budget: Duration) -> Result<(u64, u64)> {
    let ports = &cluster.worker_ports;
    let folded = counts::fold(&*ports.store, budget).await;
    // Folding needs only the database. Purging also publishes commands that remove rows from the
    // search index.
    cluster.queue.check().await?;
    let purged = counts::purge(&*ports.store, &*ports.publisher, budget).await?;
    Ok((folded?, purged))
}

async fn explain_gaps(ports: &WorkerPorts, now: Millis, budget: Duration) -> Result<u64> {
    if !journal::is_database_complete(ports.journal.as_ref(), now).await? {
        tracing::warn!(
            "gaps, retention and erasures wait, because the journal is being replayed or was not checked in the last minute; check that a messages worker runs"
        );
        return Ok(0);
    }
    let (numbers, subscriber) = (&*ports.numbers, &*ports.subscriber);
    Ok(gaps::run_pass(&*ports.store, numbers, subscriber, now, budget).await?)
}

//! Periodic tasks of a single process: folding counts, purging, explaining gaps, auditing counts
//! and comparing the index. On a cluster, commands of `chat-worker` do this instead.

use model::clock;
use model::error::Error;
use ops::{counts, expunge, gaps, index, live, removal};
use ports::WorkerPorts;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// Time between two passes that explain gaps, and between two that remove old changes from the
/// logs.
const GAP_INTERVAL: Duration = Duration::from_secs(60);
/// Quotas need the next fold, so a long purge is interrupted for it.
const PURGE_BUDGET: Duration = Duration::from_secs(1);
/// For each of the other jobs.
const BUDGET: Duration = Duration::from_secs(20);
/// Time between two audits of all counts.
const AUDIT_INTERVAL: Duration = Duration::from_secs(60 * 60);

/// Folds and purges every interval until `stop`, then once more.
pub(crate) async fn fold_and_purge(
    ports: WorkerPorts,
    interval: Duration,
    stop: CancellationToken,
) {
    let pass = || fold_and_purge_once(&ports);
    repeat("folding or purging", interval, &stop, pass).await;
    if let Err(error) = pass().await {
        tracing::warn!(%error, "the last fold before the stop failed; counts stay exact, and the next start folds again");
    }
}

async fn fold_and_purge_once(ports: &WorkerPorts) -> Result<(), Error> {
    counts::fold(&*ports.store, BUDGET).await?;
    counts::purge(&*ports.store, &*ports.publisher, PURGE_BUDGET).await?;
    Ok(())
}

/// A stop does not wait for it: the next start continues.
pub(crate) async fn remove_due_data(
    ports: WorkerPorts,
    interval: Duration,
    stop: CancellationToken,
) {
    let pass = || removal::run_pass(&ports, clock::now(), BUDGET);
    stop.run_until_cancelled(repeat("removing data that is due", interval, &stop, pass))
        .await;
}

pub(crate) async fn explain_gaps(ports: WorkerPorts, stop: CancellationToken) {
    let (upkeep, numbers, subscriber) = (&*ports.store, &*ports.numbers, &*ports.subscriber);
    let pass = || gaps::run_pass(upkeep, numbers, subscriber, clock::now(), BUDGET);
    repeat("explaining gaps", GAP_INTERVAL, &stop, pass).await;
}

pub(crate) async fn remove_old_changes(
    ports: WorkerPorts,
    max_age: Duration,
    stop: CancellationToken,
) {
    let pass = || live::remove_old_changes(&*ports.store, clock::now().minus(max_age), BUDGET);
    repeat(
        "removing old changes",
        GAP_INTERVAL.min(max_age),
        &stop,
        pass,
    )
    .await;
}

/// A stop does not wait for it, because it can take minutes.
pub(crate) async fn expunge(ports: WorkerPorts, interval: Duration, stop: CancellationToken) {
    let pass = || expunge::run_if_due(&ports, interval, clock::now());
    stop.run_until_cancelled(repeat("expunging", GAP_INTERVAL.min(interval), &stop, pass))
        .await;
}

/// Compares the counts of chats and messages with their rows. A difference is a bug: it is logged,
/// counted in a metric, and corrected through the ledger.
pub(crate) async fn audit_counts(ports: WorkerPorts, stop: CancellationToken) {
    let pass = || counts::audit(&*ports.store, true);
    repeat("auditing counts", AUDIT_INTERVAL, &stop, pass).await;
}

/// Calls `pass` every interval until `stop`. `what` names it in the log if it fails.
async fn repeat<T, F>(
    what: &str,
    interval: Duration,
    stop: &CancellationToken,
    pass: impl Fn() -> F,
) where
    F: Future<Output = Result<T, Error>>,
{
    while !stopped_within(stop, interval).await {
        if let Err(error) = pass().await {
            tracing::warn!(%error, "{what} failed; it will be retried");
        }
    }
}

/// Compares the index with the store at the start, and again whenever the queue for indexing was
/// full and dropped rows.
pub(crate) async fn compare_index(
    ports: WorkerPorts,
    take_overflow: impl Fn() -> bool,
    stop: CancellationToken,
) {
    let mut due = true;
    loop {
        if due {
            let comparison = async {
                let compared = index::repair(&*ports.store, &*ports.search).await?;
                ports.search.mark_complete().await?;
                Ok::<_, Error>(compared)
            };
            let result = tokio::select! {
                () = stop.cancelled() => return,
                result = comparison => result,
            };
            match result {
                Ok(compared) => {
                    due = false;
                    tracing::info!(
                        chats = compared.chats,
                        differing = compared.differing,
                        rows_written = compared.rows_written,
                        "the index equals the store"
                    );
                }
                Err(error) => {
                    tracing::warn!(%error, "comparing the index failed; it will be retried");
                }
            }
        }
        if stopped_within(&stop, Duration::from_secs(1)).await {
            return;
        }
        due |= take_overflow();
    }
}

async fn stopped_within(stop: &CancellationToken, wait: Duration) -> bool {
    tokio::time::timeout(wait, stop.cancelled()).await.is_ok()
}

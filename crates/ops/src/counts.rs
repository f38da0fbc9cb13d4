//! Maintenance of counts and deleted data: folds the ledger, purges the contents of deleted chats
//! and applications, and audits the counts.
//!
//! Every function may run in any number of processes at once and may be interrupted at any point.

use crate::budget::{none_if_zero, repeat_within};
use crate::index;
use model::clock;
use model::error::Result;
use model::rows::RowToIndex;
use ports::retry::retry;
use ports::{Drift, Publisher, Upkeep};
use std::time::{Duration, Instant};
use telemetry::metrics;

/// Ledger rows folded in one transaction.
const FOLD_ROWS: u32 = 5_000;
/// Rows purged or removed in one transaction.
const PURGE_ROWS: u32 = 1_000;
/// Counts audited in one snapshot.
const AUDIT_COUNTS: u32 = 1_000;
/// How long the rows of a deleted application are kept, in milliseconds. By then the index has
/// removed its messages.
const REMOVE_AFTER_MS: i64 = 60_000;
/// How long revoked and expired keys are listed, in milliseconds: 30 days. The results of
/// conditions are kept as long.
pub(crate) const KEEP_KEYS_MS: i64 = 30 * 24 * 60 * 60 * 1_000;

/// Folds the ledger, for at most about `budget`; returns the number of folded rows.
pub async fn fold(upkeep: &dyn Upkeep, budget: Duration) -> Result<u64> {
    let started = Instant::now();
    let mut folded = 0;
    loop {
        let rows = retry(|| upkeep.fold(FOLD_ROWS)).await?;
        folded += u64::from(rows);
        // On a busy system the ledger is never empty, and the purge that follows the fold would
        // never begin.
        if rows < FOLD_ROWS || started.elapsed() >= budget {
            break;
        }
    }
    if folded > 0 {
        metrics::folded(folded, started.elapsed().as_secs_f64());
    }
    Ok(folded)
}

/// Deletes the rows that are still live in deleted chats and applications, and removes them from
/// the index. Then removes what belonged to them, the remaining rows of applications that were
/// deleted a while ago, keys that were revoked or expired 30 days ago, and results of conditions
/// that are as old. Returns the number of rows. Each of these four jobs stops after `budget`, and
/// the next call continues it.
pub async fn purge(
    upkeep: &dyn Upkeep,
    publisher: &dyn Publisher,
    budget: Duration,
) -> Result<u64> {
    let purged = repeat_within(budget, || purge_step(upkeep, publisher)).await?;
    let leftovers = || none_if_zero(retry(|| upkeep.clean_up(PURGE_ROWS, clock::now())));
    let purged = purged + repeat_within(budget, leftovers).await?;
    let before = clock::now().plus(-REMOVE_AFTER_MS);
    let applications = || none_if_zero(retry(move || upkeep.remove(PURGE_ROWS, before)));
    let removed = repeat_within(budget, applications).await?;
    let before = clock::now().plus(-KEEP_KEYS_MS);
    let old = || none_if_zero(retry(move || upkeep.remove_old(PURGE_ROWS, before)));
    Ok(purged + removed + repeat_within(budget, old).await?)
}

/// Returns the number of purged rows, or `None` if no work was left.
async fn purge_step(upkeep: &dyn Upkeep, publisher: &dyn Publisher) -> Result<Option<u32>> {
    let next = retry(|| upkeep.to_purge(PURGE_ROWS)).await?;
    // Publish the index command first. The indexer removes these messages, because their chat is
    // deleted. Once they are purged, `to_purge` does not return them again, so a crash in between
    // would leave them in the index.
    let removed = next.messages.iter().copied().map(RowToIndex::removed);
    index::request_bulk(publisher, removed.collect()).await?;
    let purged = retry(|| upkeep.purge(&next, PURGE_ROWS, clock::now())).await?;
    Ok((purged.rows > 0 || !next.steps.is_empty()).then_some(purged.rows))
}

/// Compares the counts of chats and messages with their rows. With `repair`, corrects each wrong
/// count.
pub async fn audit(upkeep: &dyn Upkeep, repair: bool) -> Result<(u64, Vec<Drift>)> {
    let (mut checked, mut drifts, mut after) = (0, Vec::new(), None);
    loop {
        let page = retry(|| upkeep.audit(after, AUDIT_COUNTS)).await?;
        checked += u64::from(page.checked);
        for drift in &page.drifts {
            tracing::error!(counted = ?drift.counted, recorded = ?drift.recorded, rows = ?drift.rows, "a count is wrong");
            if repair {
                retry(|| upkeep.repair(drift)).await?;
            }
        }
        metrics::count_drift(page.drifts.len() as u64);
        drifts.extend(page.drifts);
        match page.next {
            Some(next) => after = Some(next),
            None => return Ok((checked, drifts)),
        }
    }
}

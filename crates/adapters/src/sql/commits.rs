//! `Commits`: the ids of transactions, and the cursor into the journal.

use super::decode::{ColumnReader, damaged};
use super::journal_cursor::{LockedCursor, read_status};
use super::restore::record_restore;
use super::statement::{placeholders, select_chunks};
use super::{SqlStore, Tx, erasures, journaled, sequences, writer};
use async_trait::async_trait;
use model::error::Result;
use model::journal::ApplicationRow;
use model::rows::Precondition;
use model::{AppId, Erasure, Millis, Scope, Uid};
use ports::{Commits, CursorMove, CursorStep, JournalStatus, KEEP_COMMITS_MS, Lease};
use std::collections::{BTreeMap, HashMap, HashSet};

/// How many rows with old ids one check removes. That is more than are added between two checks.
const REMOVE_IDS: u32 = 5_000;

#[async_trait]
impl Commits for SqlStore {
    async fn status(&self) -> Result<JournalStatus> {
        read_status(&mut self.backend.session(&self.reads).await?).await
    }

    async fn begin_check(
        &self,
        commit: Uid,
        lease: Lease,
        now: Millis,
    ) -> Result<Option<JournalStatus>> {
        self.write(async |tx| {
            let cursor = LockedCursor::lock(tx).await?;
            let status = cursor.status;
            match status.lease.filter(|held| held.is_valid(now)) {
                Some(held) if held.holder != lease.holder => return Ok(None),
                Some(_) => {}
                None => cursor.write(tx, status, lease).await?,
            }
            cursor.record_commit(tx, commit).await?;
            Ok(Some(status))
        })
        .await
    }

    async fn move_cursor(&self, step: &CursorStep<'_>) -> Result<CursorMove> {
        self.write(async |tx| move_cursor(tx, step).await).await
    }

    async fn record_loss(&self, commit: Uid, since: Millis, now: Millis) -> Result<()> {
        self.write(async |tx| {
            // First, because its lock lets concurrent checks record their losses in turn.
            let cursor = LockedCursor::lock(tx).await?;
            tx.run("UPDATE journal_cursor SET is_replaying = 1", ())
                .await?;
            record_restore(tx, since, now).await?;
            cursor.record_commit(tx, commit).await
        })
        .await
    }

    async fn restore_application(&self, commit: Uid, row: &ApplicationRow) -> Result<()> {
        self.write(async |tx| {
            journaled::restore_application(tx, row).await?;
            tx.record_commit(commit, [row.app]).await
        })
        .await
    }

    async fn restore_erasure(&self, commit: Uid, erasure: &Erasure) -> Result<()> {
        self.write(async |tx| {
            erasures::begin(tx, erasure).await?;
            tx.record_commit(commit, [erasure.app]).await
        })
        .await
    }

    async fn restore_sequences(&self, commit: Uid, ends: &BTreeMap<Scope, u64>) -> Result<()> {
        self.write(async |tx| {
            sequences::restore(tx, ends).await?;
            let apps: Vec<AppId> = ends.keys().map(|scope| scope.app()).collect();
            tx.record_commit(commit, apps).await
        })
        .await
    }

    async fn restore_preconditions(&self, commit: Uid, checked: &[Precondition]) -> Result<()> {
        self.write(async |tx| {
            writer::add_preconditions(tx, checked).await?;
            let apps: Vec<AppId> = checked.iter().map(|one| one.chat.app).collect();
            tx.record_commit(commit, apps).await
        })
        .await
    }

    async fn is_unknown(&self, app: AppId, moment: Millis) -> Result<bool> {
        let mut tx = self.begin_read().await?;
        let status = read_status(tx.session()).await?;
        let sql = "SELECT app_id FROM applications WHERE app_id = ?";
        let row = tx.fetch_optional(sql, app).await?;
        tx.rollback().await;
        Ok(status.checked_through > moment && row.is_none())
    }
}

async fn move_cursor(tx: &mut Tx, step: &CursorStep<'_>) -> Result<CursorMove> {
    let cursor = LockedCursor::lock(tx).await?;
    let status = cursor.status;
    if status.cursor != step.from {
        return Ok(CursorMove::Outdated);
    }
    let missing = missing(tx, step.commits).await?;
    if !missing.is_empty() {
        cursor.write(tx, status, step.lease).await?;
        return Ok(CursorMove::Missing(missing));
    }
    let moved = JournalStatus {
        cursor: step.to,
        checked_through: step.checked_through.unwrap_or(status.checked_through),
        is_replaying: status.is_replaying && step.checked_through.is_none(),
        too_short_at: step.too_short_at.unwrap_or(status.too_short_at),
        ..status
    };
    cursor.write(tx, moved, step.lease).await?;
    if let Some(commit) = step.commit {
        cursor.record_commit(tx, commit).await?;
    }
    if let Some(checked_through) = step.checked_through {
        // The lower of two times, so that one clock that was ahead removes nothing.
        let before = checked_through.min(status.checked_through);
        remove_ids(tx, Uid::from_time(before.plus(-KEEP_COMMITS_MS), 0)).await?;
    }
    Ok(CursorMove::Moved)
}

/// Vitess has no LIMIT for a DELETE on several shards.
async fn remove_ids(tx: &mut Tx, before: Uid) -> Result<()> {
    let sql = "SELECT id FROM commits WHERE id < ? ORDER BY id LIMIT ?";
    if let Some(last) = tx.fetch_all(sql, (before, REMOVE_IDS)).await?.last() {
        let last = ColumnReader::over(last).uid()?;
        tx.run("DELETE FROM commits WHERE id <= ?", last).await?;
    }
    Ok(())
}

/// The ids of which at least one copy is missing.
async fn missing(tx: &mut Tx, commits: &HashSet<Uid>) -> Result<HashSet<Uid>> {
    let mut missing = commits.clone();
    let mut found: HashMap<Uid, u64> = HashMap::new();
    for ids in select_chunks(commits.iter().copied()) {
        let sql = format!(
            "SELECT id, copies FROM commits WHERE id IN ({})",
            placeholders(ids.len())
        );
        for row in &tx.fetch_all(sql, &ids).await? {
            let mut row = ColumnReader::over(row);
            let id = row
                .uid()?
                .ok_or_else(|| damaged("a commit without an id"))?;
            let found = found.entry(id).or_default();
            *found += 1;
            if *found == row.count()? {
                missing.remove(&id);
            }
        }
    }
    Ok(missing)
}

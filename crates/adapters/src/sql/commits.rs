//! `Commits`: the ids of transactions, and the cursor into the journal.

use super::decode::{ColumnReader, damaged};
use super::restore::record_restore;
use super::statement::{placeholders, select_chunks};
use super::{SqlStore, Tx, journaled, sequences, writer};
use async_trait::async_trait;
use model::error::Result;
use model::journal::ApplicationRow;
use model::rows::Precondition;
use model::{AppId, Millis, Scope, Uid};
use ports::{Commits, Cursor, CursorMove, CursorStep, JournalStatus, KEEP_COMMITS_MS, Lease};
use sqlx::any::AnyRow;
use std::collections::{BTreeMap, HashSet};

/// Selects the columns that `status` reads.
const STATUS: &str = "SELECT entry_offset, written_at, checked_through, is_replaying, too_short_at, \
     lease_holder, leased_until, (SELECT COALESCE(MAX(restored_at), 0) FROM restores) \
     FROM journal_cursor WHERE id = 0";
/// How many old ids one check removes. That is more than are added between two checks.
const REMOVE_IDS: u32 = 10_000;
const NEVER: Millis = Millis::new(0);

#[async_trait]
impl Commits for SqlStore {
    async fn status(&self) -> Result<JournalStatus> {
        status(self.fetch_optional(STATUS, ()).await?)
    }

    async fn begin_check(
        &self,
        commit: Uid,
        lease: Lease,
        now: Millis,
    ) -> Result<Option<JournalStatus>> {
        self.write(async |tx| {
            let status = locked_status(tx).await?;
            let (holder, until) = (lease.holder, lease.until);
            match status.lease {
                Some(held) if held.is_valid(now) && held.holder != holder => return Ok(None),
                Some(held) if held.is_valid(now) => {}
                Some(_) => take_lease(tx, lease).await?,
                None => {
                    let sql = "INSERT INTO journal_cursor (id, checked_through, is_replaying, \
                               too_short_at, lease_holder, leased_until) VALUES (0, 0, 0, 0, ?, ?)";
                    tx.run(sql, (holder, until)).await?;
                }
            }
            tx.record_commit(commit).await?;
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
            tx.run(
                "UPDATE journal_cursor SET is_replaying = 1 WHERE id = 0",
                (),
            )
            .await?;
            record_restore(tx, since, now).await?;
            tx.record_commit(commit).await
        })
        .await
    }

    async fn restore_application(&self, commit: Uid, row: &ApplicationRow) -> Result<()> {
        self.write(async |tx| {
            journaled::restore_application(tx, row).await?;
            tx.record_commit(commit).await
        })
        .await
    }

    async fn restore_sequences(&self, commit: Uid, ends: &BTreeMap<Scope, u64>) -> Result<()> {
        self.write(async |tx| {
            sequences::restore(tx, ends).await?;
            tx.record_commit(commit).await
        })
        .await
    }

    async fn restore_preconditions(&self, commit: Uid, checked: &[Precondition]) -> Result<()> {
        self.write(async |tx| {
            writer::add_preconditions(tx, checked).await?;
            tx.record_commit(commit).await
        })
        .await
    }

    async fn is_unknown(&self, app: AppId, moment: Millis) -> Result<bool> {
        let sql = "SELECT id FROM journal_cursor WHERE checked_through > ? \
                   AND NOT EXISTS (SELECT 1 FROM applications WHERE app_id = ?)";
        Ok(self.fetch_optional(sql, (moment, app)).await?.is_some())
    }
}

async fn locked_status(tx: &mut Tx) -> Result<JournalStatus> {
    let sql = format!("{STATUS}{}", tx.dialect().lock);
    status(tx.fetch_optional(sql, ()).await?)
}

/// There is no row before the first check.
fn status(row: Option<AnyRow>) -> Result<JournalStatus> {
    let Some(row) = row else {
        return Ok(JournalStatus {
            cursor: None,
            checked_through: NEVER,
            is_replaying: false,
            too_short_at: NEVER,
            lease: None,
            went_back_at: NEVER,
        });
    };
    let mut row = ColumnReader::over(&row);
    let cursor = row.get::<Option<i64>>()?.zip(row.optional_millis()?);
    Ok(JournalStatus {
        cursor: cursor.map(|(offset, written_at)| Cursor {
            offset: offset.cast_unsigned(),
            written_at,
        }),
        checked_through: row.millis()?,
        is_replaying: row.flag()?,
        too_short_at: row.millis()?,
        lease: Some(Lease {
            holder: row
                .uid()?
                .ok_or_else(|| damaged("a lease without a holder"))?,
            until: row.millis()?,
        }),
        went_back_at: row.millis()?,
    })
}

async fn take_lease(tx: &mut Tx, lease: Lease) -> Result<()> {
    let sql = "UPDATE journal_cursor SET lease_holder = ?, leased_until = ? WHERE id = 0";
    tx.run(sql, (lease.holder, lease.until)).await.map(drop)
}

async fn move_cursor(tx: &mut Tx, step: &CursorStep<'_>) -> Result<CursorMove> {
    let status = locked_status(tx).await?;
    if status.cursor != step.from {
        return Ok(CursorMove::Outdated);
    }
    take_lease(tx, step.lease).await?;
    let missing = missing(tx, step.commits).await?;
    if !missing.is_empty() {
        return Ok(CursorMove::Missing(missing));
    }
    let sql = "UPDATE journal_cursor SET entry_offset = ?, written_at = ?, checked_through = ?, \
               is_replaying = ?, too_short_at = ? WHERE id = 0";
    let values = (
        step.to.map(|to| (to.offset, to.written_at)).unzip(),
        step.checked_through.unwrap_or(status.checked_through),
        status.is_replaying && step.checked_through.is_none(),
        step.too_short_at.unwrap_or(status.too_short_at),
    );
    tx.run(sql, values).await?;
    if let Some(commit) = step.commit {
        tx.record_commit(commit).await?;
    }
    if let Some(checked_through) = step.checked_through {
        // The lower of two times, so that one clock that was ahead removes nothing.
        let before = checked_through.min(status.checked_through);
        let before = Uid::from_time(before.plus(-KEEP_COMMITS_MS), 0);
        let sql = (tx.dialect().delete_some)("commits", "id", "id < ?");
        tx.run(sql, (before, REMOVE_IDS)).await?;
    }
    Ok(CursorMove::Moved)
}

async fn missing(tx: &mut Tx, commits: &HashSet<Uid>) -> Result<HashSet<Uid>> {
    let mut missing = commits.clone();
    for ids in select_chunks(commits.iter().copied()) {
        let sql = format!(
            "SELECT id FROM commits WHERE id IN ({})",
            placeholders(ids.len())
        );
        for row in &tx.fetch_all(sql, &ids).await? {
            let id = ColumnReader::over(row).uid()?;
            missing.remove(&id.ok_or_else(|| damaged("a commit without an id"))?);
        }
    }
    Ok(missing)
}

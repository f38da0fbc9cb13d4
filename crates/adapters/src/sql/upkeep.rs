//! `Upkeep`: this file audits and repairs counts, and reads the ledger of gaps. `fold.rs`,
//! `purge.rs`, `gaps.rs` and `changes.rs` write the rest.

use super::changes::remove_changes;
use super::decode::{ColumnReader, LIVE, counted_columns, damaged};
use super::fold::{add_to_counts, fold, remove_zeros};
use super::gaps::{NumberRange, explain_all, mark_all_seen, present_sql, trim_one};
use super::list::keys_only;
use super::purge::{orphans_sql, purge, remove, remove_old};
use super::reader::exact_sum;
use super::rows::{CHAT_TEXTS, MESSAGE_TEXTS};
use super::{SqlStore, Tx};
use async_trait::async_trait;
use model::error::Result;
use model::rows::{Count, CountKey};
use model::{AppId, Millis, Scope};
use ports::{Audit, Drift, Explanation, PurgeBatch, Purged, Upkeep, Watermark};
use sqlx::any::AnyRow;

#[async_trait]
impl Upkeep for SqlStore {
    async fn fold(&self, limit: u32) -> Result<u32> {
        self.write(async |tx| fold(tx, limit).await).await
    }

    async fn to_purge(&self, limit: u32) -> Result<PurgeBatch> {
        self.next_purge_steps(limit).await
    }

    async fn purge(&self, next: &PurgeBatch, limit: u32, now: Millis) -> Result<Purged> {
        // Usually there is nothing to purge. This is checked outside a write transaction, so that
        // writers are not blocked.
        let join = self.backend.dialect.join_in_order;
        let orphans = self.fetch_all(orphans_sql(join), 1_i64).await?;
        if orphans.is_empty() && next.steps.is_empty() {
            return Ok(Purged::default());
        }
        self.write(async |tx| purge(tx, next, limit, now).await)
            .await
    }

    async fn remove(&self, limit: u32, before: Millis) -> Result<u32> {
        self.write(async |tx| remove(tx, limit, before).await).await
    }

    async fn remove_old(&self, limit: u32, before: Millis) -> Result<u32> {
        self.write(async |tx| remove_old(tx, limit, before).await)
            .await
    }

    async fn remove_changes(&self, limit: u32, before: Millis) -> Result<u32> {
        // Usually there is nothing to remove. This is checked outside a write transaction, so that
        // writers are not blocked.
        let old = self.old_changes(limit, before).await?;
        if old.is_empty() {
            return Ok(0);
        }
        self.write(async |tx| remove_changes(tx, &old).await).await
    }

    async fn audit(&self, after: Option<CountKey>, limit: u32) -> Result<Audit> {
        let mut audit = Audit::default();
        for counted in self.counted_after(after, limit).await? {
            let row = self
                .fetch_optional(rows_and_count_sql(counted), &everywhere(counted)[..])
                .await?;
            audit.checked += 1;
            audit.next = Some(counted);
            audit.drifts.extend(drift(counted, row)?);
        }
        Ok(audit)
    }

    async fn repair(&self, drift: &Drift) -> Result<()> {
        self.write(async |tx| repair(tx, drift.counted).await).await
    }

    async fn unexplained(&self, after: Option<Scope>, limit: u32) -> Result<Vec<Watermark>> {
        // Revisions have no gap ledger: their scopes hold ":r:".
        let sql = "SELECT s.scope, s.hi, COALESCE(w.explained, 0), w.seen, w.seen_at FROM sequences s \
                   LEFT JOIN gap_watermarks w ON w.scope = s.scope \
                   WHERE s.scope > ? AND s.scope NOT LIKE '%:r:%' AND s.hi > COALESCE(w.explained, 0) \
                   ORDER BY s.scope LIMIT ?";
        let after = after.map(Scope::key).unwrap_or_default();
        let rows = self.fetch_all(sql, (after, limit)).await?;
        rows.iter()
            .map(|row| {
                let mut row = ColumnReader::over(row);
                let scope = row.scope()?;
                let (high, explained) = (row.count()?, row.count()?);
                let seen = row.get::<Option<i64>>()?.map(i64::cast_unsigned);
                let seen_at = row.optional_millis()?;
                Ok(Watermark {
                    scope,
                    high,
                    explained,
                    seen: seen.zip(seen_at),
                })
            })
            .collect()
    }

    async fn set_marks(&self, seen: &[(Scope, u64)], now: Millis) -> Result<()> {
        self.write(async |tx| mark_all_seen(tx, seen, now).await)
            .await
    }

    async fn present(&self, scope: Scope, lo: u64, hi: u64, limit: u32) -> Result<Vec<u64>> {
        let Some(sql) = present_sql(scope) else {
            return Ok(Vec::new());
        };
        let rows = self
            .fetch_all(
                format!("{sql} LIMIT ?"),
                (NumberRange(scope, lo, hi), limit),
            )
            .await?;
        rows.iter()
            .map(|row| ColumnReader::over(row).count())
            .collect()
    }

    async fn jumps(&self, scope: Scope, lo: u64, hi: u64) -> Result<Vec<u64>> {
        let sql = "SELECT at FROM number_jumps WHERE scope = ? AND at > ? AND at <= ? ORDER BY at";
        let rows = self.fetch_all(sql, (scope, lo, hi)).await?;
        rows.iter()
            .map(|row| ColumnReader::over(row).count())
            .collect()
    }

    async fn explain(&self, explanations: &[Explanation]) -> Result<()> {
        self.write(async |tx| explain_all(tx, explanations).await)
            .await
    }

    async fn trim_gaps(&self) -> Result<u64> {
        let mut trimmed = 0;
        let (mut scope, mut lo) = (String::new(), -1);
        loop {
            // Usually nothing has been stored in a gap. This is checked outside a write
            // transaction, so that writers are not blocked.
            let gaps = self.gaps_after(&scope, lo).await?;
            let Some((last, gap)) = gaps.last() else {
                return Ok(trimmed);
            };
            (scope, lo) = (last.key(), gap.from.as_i64());
            for (scope, gap) in gaps {
                let (from, to) = (gap.from.get() - 1, gap.to.get());
                if !self.present(scope, from, to, 1).await?.is_empty() {
                    trimmed += self
                        .write(async |tx| trim_one(tx, scope, gap.from).await)
                        .await?;
                }
            }
        }
    }
}

impl SqlStore {
    /// The counts after `after`: first the chats of each live application, then the messages of
    /// each chat, then the total of each live application.
    async fn counted_after(&self, after: Option<CountKey>, limit: u32) -> Result<Vec<CountKey>> {
        let mut found = Vec::new();
        let limit = i64::from(limit);
        let missing = |found: usize| limit - i64::try_from(found).unwrap_or(limit);
        if matches!(after, None | Some(CountKey::ChatsOf(_))) {
            let apps = self.live_applications(after, limit).await?;
            found.extend(apps.into_iter().map(CountKey::ChatsOf));
        }
        if missing(found.len()) > 0 && !matches!(after, Some(CountKey::TotalOf(_))) {
            let after = match after {
                Some(CountKey::MessagesOf(chat)) => Some([chat.app.get(), chat.number.as_i64()]),
                _ => None,
            };
            let list = keys_only("app_id, number", |row| row.chat_key());
            let (from, order) = ("FROM chats WHERE 0 = 0", ["app_id", "number"]);
            let chats = self
                .rows_after(&list, from, order, after, missing(found.len()))
                .await?;
            let chats = chats.into_iter();
            found.extend(chats.map(|(chat, _)| CountKey::MessagesOf(chat)));
        }
        if missing(found.len()) > 0 {
            let after = after.filter(|after| matches!(after, CountKey::TotalOf(_)));
            let apps = self.live_applications(after, missing(found.len())).await?;
            found.extend(apps.into_iter().map(CountKey::TotalOf));
        }
        Ok(found)
    }

    /// Live applications after the one of `after`, by id.
    async fn live_applications(&self, after: Option<CountKey>, limit: i64) -> Result<Vec<AppId>> {
        let after = after.map(|counted| [counted_columns(counted).1]);
        let list = keys_only("app_id", |row| row.app());
        let from = format!("FROM applications WHERE state = {LIVE}");
        let apps = self
            .rows_after(&list, &from, ["app_id"], after, limit)
            .await?;
        Ok(apps.into_iter().map(|(app, _)| app).collect())
    }
}

/// Counts the live rows, and selects the stored count in the same statement, so both come from one
/// snapshot. A total is compared with the counts that it adds up.
fn rows_and_count_sql(counted: CountKey) -> String {
    let live = format!("state = {LIVE} AND uid IS NOT NULL");
    let (n, bytes, from) = match counted {
        CountKey::ChatsOf(_) => (
            "1",
            CHAT_TEXTS.bytes(),
            format!("chats WHERE app_id = ? AND 0 = ? AND {live}"),
        ),
        CountKey::MessagesOf(_) => (
            "1",
            MESSAGE_TEXTS.bytes(),
            format!("messages WHERE app_id = ? AND chat_number = ? AND {live}"),
        ),
        CountKey::TotalOf(_) => (
            "CASE kind WHEN 1 THEN n ELSE 0 END",
            "bytes".to_owned(),
            "counts WHERE kind IN (0, 1) AND app_id = ? AND 0 = ?".to_owned(),
        ),
    };
    let rows =
        [n, &bytes].map(|value| format!("CAST(COALESCE(SUM({value}), 0) AS SIGNED INTEGER)"));
    let (kind, ..) = counted_columns(counted);
    let recorded = ["n", "bytes"].map(|column| exact_sum(column, kind, "?", "?"));
    let (rows, recorded) = (rows.join(", "), recorded.join(", "));
    format!("SELECT {rows}, {recorded} FROM {from}")
}

/// The application and the chat for each of the five conditions in `rows_and_count_sql`.
fn everywhere(counted: CountKey) -> [(i64, i64); 5] {
    let (_, app, chat) = counted_columns(counted);
    [(app, chat); 5]
}

fn drift(counted: CountKey, row: Option<AnyRow>) -> Result<Option<Drift>> {
    let row = row.ok_or_else(|| damaged("a SUM without a row"))?;
    let mut row = ColumnReader::over(&row);
    let (rows, recorded) = (row.n_and_bytes()?, row.n_and_bytes()?);
    let drift = Drift {
        counted,
        recorded,
        rows,
    };
    Ok((rows != recorded).then_some(drift))
}

/// Compares again and adds the current difference, so that repairing the same count twice is
/// harmless.
async fn repair(tx: &mut Tx, counted: CountKey) -> Result<()> {
    // This locks the count. A concurrent repair waits here, and then sees the count that this one
    // has corrected.
    let unchanged = [(counted, Count::default())];
    add_to_counts(tx, &unchanged).await?;
    let row = tx
        .fetch_optional(rows_and_count_sql(counted), &everywhere(counted)[..])
        .await?;
    if let Some(Drift { recorded, rows, .. }) = drift(counted, row)? {
        add_to_counts(tx, &[(counted, rows - recorded)]).await?;
    }
    remove_zeros(tx, &unchanged).await
}

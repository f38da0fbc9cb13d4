//! `Upkeep`: this file audits and repairs counts, and leaves the rest to `fold.rs`,
//! `purge.rs`, `cleanups.rs`, `removal.rs`, `changes.rs`, `watermarks.rs` and `gaps.rs`.

use super::changes::remove_changes;
use super::decode::{ColumnReader, LIVE, counted_columns, damaged};
use super::driver::Row;
use super::fold::{add_to_counts, remove_zeros};
use super::gaps::{NumberRange, explain_all, present_sql};
use super::keys::SCOPE_KEY;
use super::list::keys_only;
use super::reader::exact_sum;
use super::rows::{
    CHAT_TEXTS, MEMBER_TEXTS, MESSAGE_TEXTS, PROFILE_TEXTS, REACTION_TEXTS, TextColumns,
};
use super::watermarks::set_marks;
use super::{SqlStore, Tx};
use async_trait::async_trait;
use model::error::{Error, Result};
use model::rows::{Count, CountKey};
use model::{AppId, Millis, Scope};
use ports::{Audit, Drift, Explanation, PurgeBatch, Purged, Upkeep, Watermark};

/// Its position in the table `sweeps` is a time.
const EXPUNGE: &str = "expunge";

#[async_trait]
impl Upkeep for SqlStore {
    async fn fold(&self, limit: u32) -> Result<u32> {
        self.fold_ledger(limit).await
    }

    async fn to_purge(&self, limit: u32) -> Result<PurgeBatch> {
        self.next_purge_steps(limit).await
    }

    async fn purge(&self, next: &PurgeBatch, limit: u32, now: Millis) -> Result<Purged> {
        self.purge_batch(next, limit, now).await
    }

    async fn clean_up(&self, limit: u32, now: Millis) -> Result<u32> {
        self.run_cleanups(limit, now).await
    }

    async fn remove(&self, limit: u32, before: Millis) -> Result<u32> {
        self.remove_applications(limit, before).await
    }

    async fn remove_old(&self, limit: u32, before: Millis) -> Result<u32> {
        self.remove_old_rows(limit, before).await
    }

    async fn remove_changes(&self, limit: u32, before: Millis) -> Result<u32> {
        // Usually there is nothing to remove. This is checked outside a write transaction, so that
        // writers are not blocked.
        let old = self.old_changes(limit, before).await?;
        if old.is_empty() {
            return self.forget_users_in_changes(limit, before).await;
        }
        self.write(async |tx| remove_changes(tx, &old).await).await
    }

    async fn expunged_at(&self) -> Result<Millis> {
        Ok(Millis::new(
            self.position_of(EXPUNGE).await?.parse().unwrap_or(0),
        ))
    }

    async fn expunge(&self, now: Millis) -> Result<()> {
        if let Some(sql) = self.backend.dialect.expunge {
            let mut session = self.backend.session(&self.writes).await?;
            let row = session.fetch_optional(sql, ()).await?;
            if row.map_or(Ok(false), |row| ColumnReader::over(&row).flag())? {
                return Err(Error::Busy(
                    "a reader still needs the write-ahead log".into(),
                ));
            }
        }
        self.set_position(EXPUNGE, now.get().to_string()).await
    }

    async fn audit(&self, after: Option<CountKey>, limit: u32) -> Result<Audit> {
        let mut audit = Audit::default();
        for counted in self.counted_after(after, limit).await? {
            let row = self
                .fetch_optional(rows_and_count_sql(counted), rows_and_count_values(counted))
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
        self.unexplained_scopes(after, limit).await
    }

    async fn changed(&self, limit: u32) -> Result<Vec<Watermark>> {
        self.changed_scopes(limit).await
    }

    async fn sweep(&self, limit: u32) -> Result<Vec<Watermark>> {
        self.sweep_scopes(limit).await
    }

    async fn marked(
        &self,
        through: Millis,
        after: Option<&Watermark>,
        limit: u32,
    ) -> Result<Vec<Watermark>> {
        self.marked_scopes(through, after, limit).await
    }

    async fn set_marks(&self, seen: &[(Scope, u64)], now: Millis) -> Result<()> {
        let partitions = self
            .backend
            .partitions
            .split(seen.iter().copied(), |(scope, _)| scope.app());
        for seen in partitions.into_values() {
            self.write(async |tx| set_marks(tx, &seen, now).await)
                .await?;
        }
        Ok(())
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
        let sql = format!(
            "SELECT at FROM number_jumps WHERE {SCOPE_KEY} AND at > ? AND at <= ? ORDER BY at"
        );
        let rows = self.fetch_all(sql, (scope, lo, hi)).await?;
        rows.iter()
            .map(|row| ColumnReader::over(row).count())
            .collect()
    }

    async fn explain(&self, explanations: &[Explanation]) -> Result<()> {
        let partitions = self
            .backend
            .partitions
            .split(explanations, |it| it.scope.app());
        for explanations in partitions.into_values() {
            self.write(async |tx| explain_all(tx, explanations).await)
                .await?;
        }
        Ok(())
    }

    async fn trim_gaps(&self, limit: u32, stubs_before: Millis) -> Result<u64> {
        self.trim_next_gaps(limit, stubs_before).await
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
    let live = format!("r.state = {LIVE} AND r.uid IS NOT NULL");
    let (n, bytes, rows) = match counted {
        CountKey::ChatsOf(_) => (
            "COUNT(r.uid)",
            CHAT_TEXTS.bytes("r."),
            format!("chats r ON 0 = ? AND {live}"),
        ),
        CountKey::MessagesOf(_) => (
            "COUNT(r.uid)",
            MESSAGE_TEXTS.bytes("r."),
            format!("messages r ON r.chat_number = ? AND {live}"),
        ),
        CountKey::TotalOf(_) => (
            "SUM(CASE r.kind WHEN 1 THEN r.n ELSE 0 END)",
            "r.bytes".to_owned(),
            "counts r ON 0 = ? AND r.kind IN (0, 1)".to_owned(),
        ),
    };
    let bytes = format!("COALESCE(SUM({bytes}), 0){}", other_bytes(counted));
    let counted_rows = [n, &bytes].map(|sum| format!("CAST(COALESCE({sum}, 0) AS SIGNED INTEGER)"));
    let (kind, ..) = counted_columns(counted);
    let recorded = ["n", "bytes"].map(|column| exact_sum(column, kind, "a.app_id", "?"));
    format!(
        "SELECT {}, {} FROM applications a LEFT JOIN {rows} AND r.app_id = a.app_id \
         WHERE a.app_id = ? GROUP BY a.app_id",
        counted_rows.join(", "),
        recorded.join(", ")
    )
}

/// Adds the bytes of the rows that a count includes besides its chats or messages.
fn other_bytes(counted: CountKey) -> String {
    let sum = |table: &str, texts: TextColumns, condition: &str| {
        let bytes = texts.bytes("o.");
        format!(
            " + COALESCE((SELECT SUM({bytes}) FROM {table} o WHERE o.app_id = a.app_id{condition}), 0)"
        )
    };
    match counted {
        CountKey::ChatsOf(_) => sum("profiles", PROFILE_TEXTS, ""),
        CountKey::MessagesOf(_) => {
            let in_chat = " AND o.chat_number = ?";
            format!(
                " + COALESCE((SELECT SUM(o.size) FROM files o WHERE o.app_id = a.app_id{in_chat}), 0)"
            ) + &sum("members", MEMBER_TEXTS, in_chat)
                + &sum(
                    "reactions",
                    REACTION_TEXTS,
                    &format!("{in_chat} AND o.state = {LIVE}"),
                )
        }
        CountKey::TotalOf(_) => String::new(),
    }
}

/// The chat for each placeholder in `rows_and_count_sql`, but the application for the last.
fn rows_and_count_values(counted: CountKey) -> (Vec<i64>, i64) {
    let (_, app, chat) = counted_columns(counted);
    (
        vec![chat; rows_and_count_sql(counted).matches('?').count() - 1],
        app,
    )
}

fn drift(counted: CountKey, row: Option<Row>) -> Result<Option<Drift>> {
    let row = row.ok_or_else(|| damaged("a count without an application"))?;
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
        .fetch_optional(rows_and_count_sql(counted), rows_and_count_values(counted))
        .await?;
    if let Some(Drift { recorded, rows, .. }) = drift(counted, row)? {
        add_to_counts(tx, &[(counted, rows - recorded)]).await?;
    }
    remove_zeros(tx, &unchanged).await
}

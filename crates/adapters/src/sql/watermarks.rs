//! The table `gap_watermarks`: how far the numbers of each scope are explained, and which scopes
//! the gap pass has to look at.
//!
//! `seen_at` is NULL in an idle scope, so its index leads only to those that have changed or have a
//! mark.

use super::decode::{ColumnReader, SCOPE_KIND_REVS, scope_columns};
use super::keys::SCOPE_KEY;
use super::list::ListQuery;
use super::statement::{any_of, insert, insert_chunks, select_chunks};
use super::{SqlStore, Tx};
use model::error::Result;
use model::{Millis, Scope};
use ports::Watermark;
use std::collections::{BTreeMap, BTreeSet};

/// The `seen_at` of a scope that has changed and has no mark.
const CHANGED: Millis = Millis::new(0);
const PRIMARY_KEY: &str = "app_id, kind, chat_number";
const COLUMNS: [&str; 6] = [
    "app_id",
    "kind",
    "chat_number",
    "explained",
    "seen",
    "seen_at",
];
const SAME_SCOPE: &str =
    "w.app_id = s.app_id AND w.kind = s.kind AND w.chat_number = s.chat_number";

/// What `watermark` reads, for a statement that begins with `sequences s`.
const OF_SEQUENCES: ListQuery<'static, [i64; 3], Watermark> = ListQuery {
    keys: "s.app_id, s.kind, s.chat_number",
    columns: "s.app_id, s.kind, s.chat_number, s.hi, COALESCE(w.explained, 0), w.seen, w.seen_at",
    key: |row| row.integers(),
    row: watermark,
};
const SEQUENCE_ORDER: [&str; 3] = ["s.app_id", "s.kind", "s.chat_number"];
/// The same for one that begins with `gap_watermarks w`.
const OF_WATERMARKS: ListQuery<'static, [i64; 3], Watermark> = ListQuery {
    keys: "w.app_id, w.kind, w.chat_number",
    columns: "w.app_id, w.kind, w.chat_number, COALESCE(s.hi, 0), w.explained, w.seen, w.seen_at",
    ..OF_SEQUENCES
};

fn watermark(row: &mut ColumnReader<'_>) -> Result<Watermark> {
    let (scope, high, explained) = (row.scope()?, row.count()?, row.count()?);
    let seen = row.get::<Option<i64>>()?.map(i64::cast_unsigned);
    Ok(Watermark {
        scope,
        high,
        explained,
        seen: seen.zip(row.optional_millis()?),
    })
}

impl SqlStore {
    pub(super) async fn unexplained_scopes(
        &self,
        after: Option<Scope>,
        limit: u32,
    ) -> Result<Vec<Watermark>> {
        let from = format!(
            "FROM sequences s LEFT JOIN gap_watermarks w ON {SAME_SCOPE} \
             WHERE s.kind <> {SCOPE_KIND_REVS} AND s.hi > COALESCE(w.explained, 0)"
        );
        let after = after.map(scope_columns);
        let rows = self.rows_after(&OF_SEQUENCES, &from, SEQUENCE_ORDER, after, limit.into());
        Ok(rows.await?.into_iter().filter_map(|(_, row)| row).collect())
    }

    pub(super) async fn sweep_scopes(&self, limit: u32) -> Result<Vec<Watermark>> {
        let from =
            format!("FROM sequences s LEFT JOIN gap_watermarks w ON {SAME_SCOPE} WHERE 0 = 0");
        let page = self.next_page_of_sweep("scopes", &OF_SEQUENCES, &from, SEQUENCE_ORDER, limit);
        let mut page = page.await?;
        page.retain(|it| {
            !matches!(it.scope, Scope::Revs(_)) && it.seen.is_none() && it.high > it.explained
        });
        Ok(page)
    }

    pub(super) async fn changed_scopes(&self, limit: u32) -> Result<Vec<Watermark>> {
        let from = format!(
            "FROM gap_watermarks w LEFT JOIN sequences s ON {SAME_SCOPE} WHERE w.seen_at = ? LIMIT ?"
        );
        let rows = self.list(&OF_WATERMARKS, &from, (CHANGED, limit)).await?;
        Ok(rows.into_iter().filter_map(|(_, row)| row).collect())
    }

    pub(super) async fn marked_scopes(
        &self,
        through: Millis,
        after: Option<&Watermark>,
        limit: u32,
    ) -> Result<Vec<Watermark>> {
        let from = format!(
            "FROM gap_watermarks w LEFT JOIN sequences s ON {SAME_SCOPE} WHERE w.seen IS NOT NULL"
        );
        // Without a position, the first page begins after the changed scopes.
        let seen_at = after
            .and_then(|after| after.seen)
            .map_or(CHANGED, |(_, at)| at);
        let [app, kind, chat] = after.map_or([i64::MAX; 3], |after| scope_columns(after.scope));
        let order = ["w.seen_at", "w.app_id", "w.kind", "w.chat_number"];
        let position = Some([seen_at.get(), app, kind, chat]);
        let rows = self.rows_after(&OF_WATERMARKS, &from, order, position, limit.into());
        let rows = rows.await?.into_iter().filter_map(|(_, row)| row);
        Ok(rows
            .take_while(|it| it.seen.is_some_and(|(_, at)| at <= through))
            .collect())
    }
}

/// For scopes with new rows. One that has a mark counts as changed once that is explained.
pub(super) async fn flag_as_changed(tx: &mut Tx, scopes: &BTreeSet<Scope>) -> Result<()> {
    let rows: Vec<_> = scopes.iter().map(|scope| (*scope, None, CHANGED)).collect();
    upsert(tx, &rows, "seen_at = COALESCE(seen_at, NEW(seen_at))").await
}

pub(super) async fn set_marks(tx: &mut Tx, seen: &[(Scope, u64)], now: Millis) -> Result<()> {
    let mut rows: Vec<_> = seen
        .iter()
        .map(|(scope, seen)| (*scope, Some(*seen), now))
        .collect();
    // In the order in which other transactions lock them.
    rows.sort();
    let assignments = ["seen_at", "seen"].map(|column| {
        format!("{column} = CASE WHEN seen IS NOT NULL THEN {column} WHEN NEW(seen) > explained THEN NEW({column}) END")
    });
    upsert(tx, &rows, &assignments.join(", ")).await
}

/// Each row is a scope with its `seen` and `seen_at`.
async fn upsert(
    tx: &mut Tx,
    rows: &[(Scope, Option<u64>, Millis)],
    assignments: &str,
) -> Result<()> {
    let rows: Vec<_> = rows
        .iter()
        .map(|(scope, seen, at)| (*scope, 0_i64, *seen, *at))
        .collect();
    let upsert_clause = (tx.dialect().upsert_clause)(PRIMARY_KEY, assignments);
    for chunk in insert_chunks(&rows, |_| 48) {
        tx.run(
            insert("gap_watermarks", &COLUMNS, chunk.len()) + &upsert_clause,
            chunk,
        )
        .await?;
    }
    Ok(())
}

/// For each scope that has a watermark: every number up to this one is a row, an alias or a gap.
/// That stays so until the transaction ends, because of `lock`.
pub(super) async fn explained(
    tx: &mut Tx,
    scopes: &BTreeSet<Scope>,
    lock: &str,
) -> Result<BTreeMap<Scope, u64>> {
    let mut explained = BTreeMap::new();
    for chunk in select_chunks(scopes.iter().copied()) {
        let sql = format!(
            "SELECT {PRIMARY_KEY}, explained FROM gap_watermarks{} WHERE {}{lock}",
            tx.dialect().by_key,
            any_of(SCOPE_KEY, chunk.len())
        );
        for row in &tx.fetch_all(sql, chunk).await? {
            let mut row = ColumnReader::over(row);
            explained.insert(row.scope()?, row.count()?);
        }
    }
    Ok(explained)
}

/// Raises the watermark, and locks it until the transaction ends. A mark above it was set by
/// another pass and is kept. Otherwise the scope counts as changed: it may have, since its mark.
pub(super) async fn raise(tx: &mut Tx, scope: Scope, through: u64) -> Result<()> {
    let assignments = "seen_at = CASE WHEN seen > NEW(explained) THEN seen_at ELSE NEW(seen_at) END, \
         seen = CASE WHEN seen > NEW(explained) THEN seen END, \
         explained = CASE WHEN explained > NEW(explained) THEN explained ELSE NEW(explained) END";
    let sql = insert("gap_watermarks", &COLUMNS, 1)
        + &(tx.dialect().upsert_clause)(PRIMARY_KEY, assignments);
    tx.run(sql, (scope, through, None::<u64>, CHANGED))
        .await
        .map(drop)
}

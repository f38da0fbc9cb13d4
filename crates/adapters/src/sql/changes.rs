//! Writes the log of changes, and removes old ones. `change_log.rs` reads it.
//!
//! A transaction raises `feeds.last` of each application by the number of its changes. This locks
//! the row until the commit, so the positions have no holes, and changes become visible in the
//! order of their positions. With an AUTO_INCREMENT, a reader could see a change before an earlier
//! one is committed, and would never return to that one.

use super::change_items::encode_items;
use super::decode::ColumnReader;
use super::statement::{insert, insert_chunks, placeholders, select_chunks};
use super::{SqlStore, Tx};
use model::error::Result;
use model::{AppId, Change, Millis, clock};
use std::collections::BTreeMap;

/// Must be the last thing that a transaction writes: until the commit, no other one can change
/// these applications. Returns the position of the last change of each.
pub(super) async fn log_changes(
    tx: &mut Tx,
    changes: &BTreeMap<AppId, Vec<Change>>,
) -> Result<BTreeMap<AppId, i64>> {
    let mut ends = BTreeMap::new();
    // In the order of the ids, so that concurrent writers do not deadlock.
    for mut apps in select_chunks(changes.iter().map(|(app, changes)| (*app, length(changes)))) {
        let mut previous = None;
        for (app, added) in &mut apps {
            let is_padding = previous.replace(*app) == Some(*app);
            if is_padding {
                *added = 0;
            }
        }
        let or_add = (tx.dialect().upsert_clause)("app_id", "last = last + NEW(last)");
        let sql = insert("feeds", &["app_id", "last"], apps.len()) + &or_add;
        tx.run(sql, &apps).await?;
        let apps: Vec<AppId> = apps.into_iter().map(|(app, _)| app).collect();
        let sql = format!(
            "SELECT app_id, last FROM feeds WHERE app_id IN ({})",
            placeholders(apps.len())
        );
        for row in &tx.fetch_all(sql, apps).await? {
            let mut row = ColumnReader::over(row);
            ends.insert(row.app()?, row.get::<i64>()?);
        }
    }
    let (mark, now) = (u32::from_be_bytes(clock::random_bytes()), clock::now());
    let mut rows = Vec::with_capacity(changes.len());
    for ((app, changes), last) in changes.iter().zip(ends.values()) {
        let first = last - length(changes) + 1;
        rows.push((app, last, first, mark, now, encode_items(changes)));
    }
    for chunk in insert_chunks(&rows, |(.., items)| 40 + items.len()) {
        let columns = ["app_id", "last", "first", "mark", "noted_at", "items"];
        tx.run(insert("changes", &columns, chunk.len()), chunk)
            .await?;
    }
    Ok(ends)
}

fn length(changes: &[Change]) -> i64 {
    i64::try_from(changes.len()).expect("a transaction has some thousands of changes")
}

/// Deletes the entries of each application up to the given position.
pub(super) async fn remove_changes(tx: &mut Tx, old: &BTreeMap<AppId, i64>) -> Result<u32> {
    let mut removed = 0;
    for (app, last) in old {
        let sql = "DELETE FROM changes WHERE app_id = ? AND last <= ?";
        removed += tx.run(sql, (app, *last)).await?;
    }
    Ok(u32::try_from(removed).unwrap_or(u32::MAX))
}

impl SqlStore {
    /// An old entry stays until the next one is old too, for its id. This replaces the changes of
    /// up to `limit` such entries that name users by one that no reader gets. `old_changes` must
    /// have found nothing, because it knows an entry by the `first` of the next one.
    pub(super) async fn forget_users_in_changes(&self, limit: u32, before: Millis) -> Result<u32> {
        let sql =
            "SELECT app_id, last FROM changes WHERE noted_at < ? AND items LIKE '%@%' LIMIT ?";
        let mut entries = 0;
        for row in &self.fetch_all(sql, (before, limit)).await? {
            let sql = "UPDATE changes SET first = last, items = 'e1' WHERE app_id = ? AND last = ?";
            let key: [i64; 2] = ColumnReader::over(row).integers()?;
            entries += u32::from(self.update_one(sql, &key[..]).await?);
        }
        Ok(entries)
    }

    /// The last position of each application among about `limit` entries that are followed by one
    /// written before `before`. Until then, readers that have seen everything refer to the entry,
    /// and they may be away when the next one is written.
    pub(super) async fn old_changes(
        &self,
        limit: u32,
        before: Millis,
    ) -> Result<BTreeMap<AppId, i64>> {
        let join = self.backend.dialect.join_in_order;
        let sql = format!(
            "SELECT c.app_id, c.last FROM changes n {join} changes c ON c.app_id = n.app_id AND c.last = n.first - 1 \
             WHERE n.noted_at < ? LIMIT ?"
        );
        let rows = self.fetch_all(sql, (before, limit)).await?;
        let mut old: BTreeMap<AppId, i64> = BTreeMap::new();
        for row in &rows {
            let mut row = ColumnReader::over(row);
            let (app, last): (AppId, i64) = (row.app()?, row.get()?);
            let end = old.entry(app).or_default();
            *end = last.max(*end);
        }
        Ok(old)
    }
}

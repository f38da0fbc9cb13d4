//! Folds ledger rows into `counts`, with few statements however many counts change.

use super::decode::{ColumnReader, KIND_CHATS, KIND_MESSAGES};
use super::ledger::add_to_counts_sql;
use super::statement::{any_of, insert_chunks, placeholders, select_chunks};
use super::{SqlStore, Tx, purge_cursors, watermarks};
use futures::{StreamExt, stream};
use model::error::Result;
use model::rows::{Count, CountKey};
use model::{AppId, Scope};
use std::collections::{BTreeMap, BTreeSet};

/// Ledger rows deleted by one statement.
const ROWS_PER_DELETE: usize = 512;
/// Fewer than the smallest pool has connections.
const CONCURRENT_FOLDS: usize = 3;
const COUNT_KEY: &str = "kind = ? AND app_id = ? AND chat_number = ?";
/// Bytes bound for one row of `counts`.
const COUNT_BYTES: usize = 40;

impl SqlStore {
    /// Folds at most `limit` rows of the ledger; returns how many. The partitions get equal shares,
    /// and those with more rows get what the others leave.
    pub(super) async fn fold_ledger(&self, limit: u32) -> Result<u32> {
        let sql = "SELECT DISTINCT app_id FROM count_ledger ORDER BY app_id LIMIT ?";
        let rows = self.fetch_all(sql, limit).await?;
        let apps = rows.iter().map(|row| ColumnReader::over(row).app());
        let apps: Vec<AppId> = apps.collect::<Result<_>>()?;
        let partitions = self.backend.partitions.split(apps, |app| *app);
        let mut open: Vec<_> = partitions.into_values().flat_map(select_chunks).collect();
        let mut left = limit;
        while left > 0 && !open.is_empty() {
            open.truncate(left as usize);
            let share = left / u32::try_from(open.len()).expect("there are at most `left`");
            let folds = stream::iter(open).map(|apps| async move {
                let folded = self.write(async |tx| fold(tx, &apps, share).await).await;
                folded.map(|rows| (apps, rows))
            });
            // An error in one partition does not stop the others.
            let folded: Vec<_> = folds.buffer_unordered(CONCURRENT_FOLDS).collect().await;
            open = Vec::new();
            for result in folded {
                let (apps, rows) = result?;
                left -= rows;
                open.extend((rows == share).then_some(apps));
            }
        }
        Ok(limit - left)
    }
}

/// Exactly the rows that were read are deleted: a row committed meanwhile with a smaller id would
/// be lost to `DELETE .. WHERE id <= max`.
async fn fold(tx: &mut Tx, apps: &[AppId], limit: u32) -> Result<u32> {
    let sql = format!(
        "SELECT id, n, bytes, kind, app_id, chat_number FROM count_ledger{} WHERE app_id IN ({}) LIMIT ?{}",
        tx.dialect().by_key,
        placeholders(apps.len()),
        tx.dialect().skip_locked
    );
    let rows = tx.fetch_all(sql, (apps, limit)).await?;
    let mut ids: BTreeMap<AppId, Vec<i64>> = BTreeMap::new();
    let mut sums: BTreeMap<CountKey, Count> = BTreeMap::new();
    let mut with_new_rows = BTreeSet::new();
    for row in &rows {
        let mut row = ColumnReader::over(row);
        let (id, change, key) = (row.get()?, row.n_and_bytes()?, counted(&mut row)?);
        let scope = match key {
            CountKey::MessagesOf(chat) => Scope::Messages(chat),
            CountKey::ChatsOf(app) | CountKey::TotalOf(app) => Scope::Chats(app),
        };
        ids.entry(scope.app()).or_default().push(id);
        *sums.entry(key).or_default() += change;
        if change.n > 0 {
            with_new_rows.insert(scope);
        }
    }
    sums.retain(|_, sum| *sum != Count::default());
    // Sorted by key, so that concurrent folds lock rows in the same order.
    let sums: Vec<(CountKey, Count)> = sums.into_iter().collect();
    add_to_counts(tx, &sums).await?;
    remove_zeros(tx, &sums).await?;
    for (app, ids) in ids {
        delete_entries(tx, app, &ids).await?;
    }
    watermarks::flag_as_changed(tx, &with_new_rows).await?;
    let chats = with_new_rows.into_iter().filter_map(|scope| match scope {
        Scope::Messages(chat) => Some(chat),
        Scope::Chats(_) | Scope::Revs(_) => None,
    });
    purge_cursors::start_if_deleted(tx, chats.collect()).await?;
    Ok(u32::try_from(rows.len()).expect("at most `limit` rows were read"))
}

/// Adds to these counts, which are sorted by key, and thereby to the totals of their applications.
pub(super) async fn add_to_counts(tx: &mut Tx, sums: &[(CountKey, Count)]) -> Result<()> {
    // Totals have the highest keys, so they come last.
    let sums: Vec<(CountKey, Count)> = sums.iter().copied().chain(totals(sums)).collect();
    for chunk in insert_chunks(&sums, |_| COUNT_BYTES) {
        let sql = add_to_counts_sql(tx, chunk.len());
        tx.run(sql, chunk).await?;
    }
    Ok(())
}

/// What these changes of counts add to the total of each application.
fn totals(sums: &[(CountKey, Count)]) -> BTreeMap<CountKey, Count> {
    let mut totals: BTreeMap<CountKey, Count> = BTreeMap::new();
    for (key, sum) in sums {
        let (app, n) = match key {
            CountKey::ChatsOf(app) => (*app, 0),
            CountKey::MessagesOf(chat) => (chat.app, sum.n),
            CountKey::TotalOf(_) => continue,
        };
        *totals.entry(CountKey::TotalOf(app)).or_default() += Count { n, ..*sum };
    }
    totals
}

/// Deletes counts that have become 0. `add_to_counts` has locked these rows, so no other
/// transaction changes them.
pub(super) async fn remove_zeros(tx: &mut Tx, sums: &[(CountKey, Count)]) -> Result<()> {
    for keys in select_chunks(sums.iter().map(|(key, _)| *key)) {
        let sql = format!(
            "SELECT kind, app_id, chat_number FROM counts{} WHERE n = 0 AND bytes = 0 AND ({})",
            tx.dialect().by_key,
            any_of(COUNT_KEY, keys.len()),
        );
        let zeros = tx.fetch_all(sql, &keys).await?;
        for row in &zeros {
            let key = counted(&mut ColumnReader::over(row))?;
            let sql = format!("DELETE FROM counts WHERE {COUNT_KEY}");
            tx.run(sql, key).await?;
        }
    }
    Ok(())
}

/// Deletes by id, although most ids are consecutive: for a range, the database would also look at
/// the row after it, and wait for the transaction that is inserting that row. A range would save
/// little anyway, because most of the time is spent on the rows themselves.
async fn delete_entries(tx: &mut Tx, app: AppId, ids: &[i64]) -> Result<()> {
    for chunk in ids.chunks(ROWS_PER_DELETE) {
        // A full chunk is one statement; a smaller one is split and padded like any list of keys.
        let lists = match chunk.len() {
            ROWS_PER_DELETE => vec![chunk.to_vec()],
            _ => select_chunks(chunk.iter().copied()),
        };
        for ids in lists {
            let sql = format!(
                "DELETE FROM count_ledger WHERE app_id = ? AND id IN ({})",
                placeholders(ids.len())
            );
            tx.run(sql, (app, &ids)).await?;
        }
    }
    Ok(())
}

fn counted(row: &mut ColumnReader<'_>) -> Result<CountKey> {
    let kind: i64 = row.get()?;
    let app: AppId = row.app()?;
    Ok(match kind {
        KIND_CHATS => CountKey::ChatsOf(app),
        KIND_MESSAGES => CountKey::MessagesOf(app.chat(row.number()?)),
        _ => CountKey::TotalOf(app),
    })
}

//! Folds ledger rows into `counts`, with few statements however many counts change.

use super::decode::{ColumnReader, KIND_CHATS, KIND_MESSAGES};
use super::statement::{any_of, insert, insert_chunks, placeholders, select_chunks};
use super::{Tx, purge_cursors};
use model::AppId;
use model::error::Result;
use model::rows::{Count, CountKey};
use std::collections::{BTreeMap, BTreeSet};

/// Ledger rows deleted by one statement.
const ROWS_PER_DELETE: usize = 512;
const COUNT_KEY: &str = "kind = ? AND app_id = ? AND chat_number = ?";
/// Bytes bound for one row of `counts`.
const COUNT_BYTES: usize = 40;

/// Folds at most `limit` rows of the ledger; returns how many.
///
/// Exactly the rows that were read are deleted: a row committed meanwhile with a smaller id would
/// be lost to `DELETE .. WHERE id <= max`.
pub(super) async fn fold(tx: &mut Tx, limit: u32) -> Result<u32> {
    let sql = format!(
        "SELECT id, n, bytes, kind, app_id, chat_number FROM count_ledger ORDER BY id LIMIT ?{}",
        tx.dialect().skip_locked
    );
    let rows = tx.fetch_all(sql, limit).await?;
    let mut ids: Vec<i64> = Vec::with_capacity(rows.len());
    let mut sums: BTreeMap<CountKey, Count> = BTreeMap::new();
    let mut with_new_messages = BTreeSet::new();
    for row in &rows {
        let mut row = ColumnReader::over(row);
        ids.push(row.get()?);
        let (change, key) = (row.n_and_bytes()?, counted(&mut row)?);
        *sums.entry(key).or_default() += change;
        if let CountKey::MessagesOf(chat) = key
            && change.n > 0
        {
            with_new_messages.insert(chat);
        }
    }
    sums.retain(|_, sum| *sum != Count::default());
    // Sorted by key, so that concurrent folds lock rows in the same order.
    let sums: Vec<(CountKey, Count)> = sums.into_iter().collect();
    add_to_counts(tx, &sums).await?;
    remove_zeros(tx, &sums).await?;
    delete_entries(tx, &ids).await?;
    purge_cursors::start_if_deleted(tx, with_new_messages).await?;
    Ok(u32::try_from(ids.len()).expect("at most `limit` rows were read"))
}

/// Adds to these counts, which are sorted by key, and thereby to the totals of their applications.
pub(super) async fn add_to_counts(tx: &mut Tx, sums: &[(CountKey, Count)]) -> Result<()> {
    // Totals have the highest keys, so they come last.
    let sums: Vec<(CountKey, Count)> = sums.iter().copied().chain(totals(sums)).collect();
    for chunk in insert_chunks(&sums, |_| COUNT_BYTES) {
        let columns = ["kind", "app_id", "chat_number", "n", "bytes"];
        let sql = insert("counts", &columns, chunk.len()) + tx.dialect().or_add_to_count;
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

/// Deletes counts that have become 0, because an application is removed only when no chat has a
/// count. `add_to_counts` has locked these rows, so no other transaction changes them.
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
async fn delete_entries(tx: &mut Tx, ids: &[i64]) -> Result<()> {
    for chunk in ids.chunks(ROWS_PER_DELETE) {
        // A full chunk is one statement; a smaller one is split and padded like any list of keys.
        let lists = match chunk.len() {
            ROWS_PER_DELETE => vec![chunk.to_vec()],
            _ => select_chunks(chunk.iter().copied()),
        };
        for ids in lists {
            let sql = format!(
                "DELETE FROM count_ledger WHERE id IN ({})",
                placeholders(ids.len())
            );
            tx.run(sql, &ids).await?;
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

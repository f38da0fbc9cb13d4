//! Reads lists. A damaged row is logged, counted and left out; the rest of the list is returned.

use super::SqlStore;
use super::bind::Bind;
use super::decode::ColumnReader;
use super::tx::{Session, Tx};
use model::Page;
use model::error::{Error, Result};
use std::fmt::Debug;
use telemetry::metrics;

/// What a list selects, and how a row is decoded.
pub(super) struct ListQuery<'a, K, T> {
    /// The columns that identify a row. `columns` begins with them.
    pub(super) keys: &'a str,
    pub(super) columns: &'a str,
    pub(super) key: fn(&mut ColumnReader<'_>) -> Result<K>,
    pub(super) row: fn(&mut ColumnReader<'_>) -> Result<T>,
}

/// A list of keys.
pub(super) fn keys_only<K>(
    keys: &str,
    key: fn(&mut ColumnReader<'_>) -> Result<K>,
) -> ListQuery<'_, K, ()> {
    ListQuery {
        keys,
        columns: keys,
        key,
        row: |_| Ok(()),
    }
}

/// The key of a row, and the row unless it is damaged.
pub(super) type KeyedRow<K, T> = (K, Option<T>);

impl SqlStore {
    /// The rows of `SELECT {columns} {from}`. `from` ends with a LIMIT.
    pub(super) async fn list<K: Debug, T>(
        &self,
        list: &ListQuery<'_, K, T>,
        from: &str,
        values: impl Bind,
    ) -> Result<Vec<KeyedRow<K, T>>> {
        let read = self.backend.session(&self.reads).await?;
        match read_together(&mut { read }, list, from, &values).await {
            Err(Error::Internal(_)) => {}
            listed => return listed,
        }
        let mut tx = self.begin_read().await?;
        let listed = read_one_by_one(tx.session(), list, from, &values).await;
        tx.rollback().await;
        listed
    }
}

impl Tx {
    /// Like `SqlStore::list`, in a transaction that reads one snapshot.
    pub(super) async fn list<K: Debug, T>(
        &mut self,
        list: &ListQuery<'_, K, T>,
        from: &str,
        values: impl Bind,
    ) -> Result<Vec<KeyedRow<K, T>>> {
        match read_together(self.session(), list, from, &values).await {
            Err(Error::Internal(_)) => read_one_by_one(self.session(), list, from, &values).await,
            listed => listed,
        }
    }
}

async fn read_together<K: Debug, T>(
    session: &mut Session,
    list: &ListQuery<'_, K, T>,
    from: &str,
    values: impl Bind,
) -> Result<Vec<KeyedRow<K, T>>> {
    let rows = session
        .fetch_all(format!("SELECT {} {from}", list.columns), values)
        .await?;
    let listed = rows.iter().map(|row| {
        let key = (list.key)(&mut ColumnReader::over(row))?;
        let row = skip_damaged(&key, (list.row)(&mut ColumnReader::over(row)))?;
        Ok((key, row))
    });
    listed.collect()
}

/// Reads each row with a statement of its own: if a row is damaged, the statement that reads it
/// fails as a whole.
async fn read_one_by_one<K: Debug, T>(
    session: &mut Session,
    list: &ListQuery<'_, K, T>,
    from: &str,
    values: impl Bind,
) -> Result<Vec<KeyedRow<K, T>>> {
    let keys = session
        .fetch_all(format!("SELECT {} {from}", list.keys), &values)
        .await?;
    let mut listed = Vec::with_capacity(keys.len());
    for (offset, key) in keys.iter().enumerate() {
        let key = (list.key)(&mut ColumnReader::over(key))?;
        let sql = format!("SELECT {} {from} OFFSET {offset}", list.columns);
        let row = match session.fetch_optional(sql, &values).await {
            Ok(Some(row)) => (list.row)(&mut ColumnReader::over(&row)),
            Ok(None) => break,
            Err(error) => Err(error),
        };
        let row = skip_damaged(&key, row)?;
        listed.push((key, row));
    }
    Ok(listed)
}

/// `None` for a damaged row.
pub(super) fn skip_damaged<T>(key: &impl Debug, row: Result<T>) -> Result<Option<T>> {
    match row {
        Err(Error::Internal(error)) => {
            metrics::damaged_row();
            tracing::error!(?key, %error, "a damaged row is skipped");
            Ok(None)
        }
        row => row.map(Some),
    }
}

/// Builds a page. `rows` holds one row more than `limit` if another page follows.
pub(super) fn page<K: Clone, T>(mut rows: Vec<KeyedRow<K, T>>, limit: u32) -> Page<T, K> {
    let more = rows.len() > limit as usize;
    rows.truncate(limit as usize);
    let next = rows.last().filter(|_| more).map(|(key, _)| key.clone());
    let data = rows.into_iter().filter_map(|(_, row)| row).collect();
    Page { data, next }
}

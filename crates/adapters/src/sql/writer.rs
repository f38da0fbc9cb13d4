//! `Writer`: reads and locks rows, decides, writes and commits.
//!
//! Rows are locked in the order of their keys, so that concurrent writers do not deadlock. If a
//! command refers to an alias, the row that it resolves to is read too.

use super::bind::Bind;
use super::changes::log_changes;
use super::decode::ColumnReader;
use super::dialect::Dialect;
use super::gaps::explained;
use super::keys::{CHAT_KEY, MESSAGE_KEY, PRECONDITION_KEY};
use super::rows::{CHAT_COLUMNS, MESSAGE_COLUMNS};
use super::sequences::next_number;
use super::statement::{any_of, insert, insert_chunks, placeholders, select_chunks};
use super::{SqlQuery, SqlStore, Tx, purge_cursors};
use async_trait::async_trait;
use model::error::Result;
use model::rows::{ExistingRows, Keys, LedgerEntry, Plan, Precondition};
use model::{MessageKey, Scope, State};
use ports::{Planner, Writer};
use std::collections::{BTreeMap, BTreeSet};

#[async_trait]
impl Writer for SqlStore {
    async fn apply(&self, keys: &Keys, plan: &Planner<'_>) -> Result<Plan> {
        self.write(async |tx| {
            let plan = plan(&read(tx, keys).await?);
            write(tx, &plan).await?;
            Ok(plan)
        })
        .await
    }
}

// -------------------------------------------------------------------------------------------- read

async fn read(tx: &mut Tx, keys: &Keys) -> Result<ExistingRows> {
    let mut existing = ExistingRows::default();
    let Dialect {
        lock,
        share_lock,
        by_key,
        by_uid,
        ..
    } = *tx.dialect();
    for chunk in select_chunks(keys.apps.iter().copied()) {
        let sql = format!(
            "SELECT app_id, state FROM applications{by_key} WHERE app_id IN ({}){share_lock}",
            placeholders(chunk.len())
        );
        let rows = tx.fetch_all(sql, &chunk).await?;
        for row in &rows {
            let mut row = ColumnReader::over(row);
            existing.apps.insert(row.app()?, row.state()?);
        }
    }
    for chunk in select_chunks(keys.chats.iter().copied()) {
        let columns = CHAT_COLUMNS.join(", ");
        let condition = any_of(CHAT_KEY, chunk.len());
        let sql = format!("SELECT {columns} FROM chats{by_key} WHERE {condition}{lock}");
        let rows = tx.fetch_all(sql, &chunk).await?;
        for row in &rows {
            let row = ColumnReader::over(row).chat_row()?;
            existing.chats.insert(row.key, row);
        }
    }
    for chunk in select_chunks(keys.parents.iter().copied()) {
        let condition = any_of(CHAT_KEY, chunk.len());
        let sql = format!("SELECT app_id, number FROM chats{by_key} WHERE {condition}");
        let rows = tx.fetch_all(sql, &chunk).await?;
        for row in &rows {
            existing.parents.insert(ColumnReader::over(row).chat_key()?);
        }
    }
    read_messages_by_key(tx, &keys.messages, &mut existing).await?;
    let targets = existing
        .messages
        .values()
        .filter_map(|row| Some(row.key.chat.message(row.alias_of?)))
        .collect();
    read_messages_by_key(tx, &targets, &mut existing).await?;
    for chunk in select_chunks(keys.uids.iter().copied()) {
        let condition = format!("uid IN ({})", placeholders(chunk.len()));
        read_messages(tx, by_uid, &condition, &mut existing, &chunk).await?;
    }
    // These rows are never changed, so they need no lock. If another writer adds one now, this plan
    // conflicts.
    for chunk in select_chunks(keys.preconditions.iter().copied()) {
        let condition = any_of(PRECONDITION_KEY, chunk.len());
        let sql = format!(
            "SELECT app_id, chat_number, rev, held FROM preconditions{by_key} WHERE {condition}"
        );
        let rows = tx.fetch_all(sql, &chunk).await?;
        for row in &rows {
            let mut row = ColumnReader::over(row);
            let key = (row.chat_key()?, row.rev()?);
            existing.preconditions.insert(key, row.flag()?);
        }
    }
    renumber_explained(tx, keys, &mut existing).await?;
    Ok(existing)
}

/// Takes new numbers for retried creates that are not stored yet, if their own number was explained
/// as a gap.
async fn renumber_explained(tx: &mut Tx, keys: &Keys, existing: &mut ExistingRows) -> Result<()> {
    for key in &keys.retried {
        let row = existing.messages.get(key);
        if row.is_some_and(|row| !row.is_stub()) {
            continue;
        }
        let scope = Scope::Messages(key.chat);
        let explained = explained(tx, scope).await?;
        if explained.is_some_and(|explained| key.number.get() <= explained) {
            existing
                .renumbered
                .insert(*key, next_number(tx, scope).await?);
        }
    }
    Ok(())
}

async fn read_messages_by_key(
    tx: &mut Tx,
    keys: &BTreeSet<MessageKey>,
    existing: &mut ExistingRows,
) -> Result<()> {
    let by_key = tx.dialect().by_key;
    for chunk in select_chunks(keys.iter().copied()) {
        let condition = any_of(MESSAGE_KEY, chunk.len());
        read_messages(tx, by_key, &condition, existing, &chunk).await?;
    }
    Ok(())
}

async fn read_messages(
    tx: &mut Tx,
    index: &str,
    condition: &str,
    existing: &mut ExistingRows,
    values: impl Bind,
) -> Result<()> {
    let sql = format!(
        "SELECT {} FROM messages{index} WHERE {condition}{}",
        MESSAGE_COLUMNS.join(", "),
        tx.dialect().lock
    );
    for row in &tx.fetch_all(sql, values).await? {
        let row = ColumnReader::over(row).message_row()?;
        existing.messages.insert(row.key, row);
    }
    Ok(())
}

// ------------------------------------------------------------------------------------------- write

async fn write(tx: &mut Tx, plan: &Plan) -> Result<()> {
    let Plan {
        new_chats,
        changed_chats,
        new_messages,
        changed_messages,
        ledger,
        preconditions,
        changes,
        outcomes: _,
        index: _,
        aliases: _,
        commit,
    } = plan;
    if let Some(commit) = commit {
        tx.record_commit(*commit).await?;
    }
    for chunk in insert_chunks(new_chats, |row| 100 + row.text_bytes()) {
        let sql = insert("chats", &CHAT_COLUMNS, chunk.len());
        tx.run(sql, chunk).await?;
    }
    for row in changed_chats {
        let sql = update("chats", &CHAT_COLUMNS, CHAT_KEY);
        tx.run(sql, (row, row.key)).await?;
    }
    for chunk in insert_chunks(new_messages, |row| 150 + row.text_bytes()) {
        let sql = insert("messages", &MESSAGE_COLUMNS, chunk.len());
        tx.run(sql, chunk).await?;
    }
    for row in changed_messages {
        let sql = update("messages", &MESSAGE_COLUMNS, MESSAGE_KEY);
        tx.run(sql, (row, row.key)).await?;
    }
    for chunk in insert_chunks(preconditions, |_| 40) {
        let columns = ["app_id", "chat_number", "rev", "held", "checked_at"];
        let sql = insert("preconditions", &columns, chunk.len());
        tx.run(sql, chunk).await?;
    }
    write_ledger(tx, ledger).await?;
    let chats = new_chats.iter().chain(changed_chats);
    let deleted = chats.filter(|row| row.state == State::Deleted);
    purge_cursors::start(tx, &deleted.map(|row| row.key).collect()).await?;
    log_changes(tx, changes).await
}

/// Writes those of these results that are not stored yet.
pub(super) async fn add_preconditions(tx: &mut Tx, checked: &[Precondition]) -> Result<()> {
    let checked: BTreeMap<_, _> = checked
        .iter()
        .map(|one| ((one.chat, one.rev), *one))
        .collect();
    let keys = Keys {
        preconditions: checked.keys().copied().collect(),
        ..Keys::default()
    };
    let stored = read(tx, &keys).await?.preconditions;
    let new = checked
        .into_iter()
        .filter(|(key, _)| !stored.contains_key(key));
    let plan = Plan {
        preconditions: new.map(|(_, new)| new).collect(),
        ..Plan::default()
    };
    write(tx, &plan).await
}

pub(super) async fn write_ledger(tx: &mut Tx, ledger: &[LedgerEntry]) -> Result<()> {
    for chunk in insert_chunks(ledger, |_| 40) {
        let columns = ["kind", "app_id", "chat_number", "n", "bytes"];
        let sql = insert("count_ledger", &columns, chunk.len());
        tx.run(sql, chunk).await?;
    }
    Ok(())
}

impl Bind for LedgerEntry {
    fn bind_to(&self, query: SqlQuery) -> SqlQuery {
        (self.counted, self.change).bind_to(query)
    }
}

impl Bind for Precondition {
    fn bind_to(&self, query: SqlQuery) -> SqlQuery {
        (self.chat, self.rev, self.held, self.checked_at).bind_to(query)
    }
}

/// Sets every column, including the key. The key must be bound once more for the condition.
fn update(table: &str, columns: &[&str], key: &str) -> String {
    let set: Vec<String> = columns
        .iter()
        .map(|column| format!("{column} = ?"))
        .collect();
    format!("UPDATE {table} SET {} WHERE {key}", set.join(", "))
}

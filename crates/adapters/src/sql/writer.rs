//! `Writer`: reads and locks rows, decides, writes and commits.
//!
//! Rows are locked in the order of their keys, so that concurrent writers do not deadlock. If a
//! command refers to an alias, the row that it resolves to is read too.

use super::bind::Bind;
use super::changes::log_changes;
use super::decode::ColumnReader;
use super::dialect::Dialect;
use super::driver::Parameters;
use super::keys::{CHAT_KEY, EXTERNAL_KEY, MEMBER_KEY, MESSAGE_KEY, PRECONDITION_KEY};
use super::ledger::write_ledger;
use super::rows::{CHAT_COLUMNS, MESSAGE_COLUMNS};
use super::sequences::next_number;
use super::statement::{any_of, by_uids, insert, insert_chunks, placeholders, select_chunks};
use super::watermarks::explained;
use super::{
    SqlStore, Tx, activity, cleanups, erasures, file_states, message_counts, purge_cursors,
    reactions,
};
use super::{members, truncations};
use async_trait::async_trait;
use model::error::Result;
use model::rows::{ChatRow, ExistingRows, Keys, MessageRow, Plan, Precondition, Reply};
use model::{AppId, Change, MessageKey, Partitions, Rev, Scope, State, Subject};
use ports::{Planner, Writer};
use std::collections::{BTreeMap, BTreeSet};

#[async_trait]
impl Writer for SqlStore {
    fn partitions(&self) -> Partitions {
        self.backend.partitions
    }

    async fn apply(&self, keys: &Keys, plan: &Planner<'_>) -> Result<Plan> {
        self.write(async |tx| {
            let plan = plan(&read(tx, keys).await?);
            if let Some(commit) = plan.commit {
                tx.record_commit(commit, keys.apps.iter().copied()).await?;
            }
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
    let mut erased_at = BTreeMap::new();
    for chunk in select_chunks(keys.apps.iter().copied()) {
        let sql = format!(
            "SELECT app_id, state, erased_at FROM applications{by_key} WHERE app_id IN ({}){share_lock}",
            placeholders(chunk.len())
        );
        let rows = tx.fetch_all(sql, &chunk).await?;
        for row in &rows {
            let mut row = ColumnReader::over(row);
            let app = row.app()?;
            existing.apps.insert(app, row.state()?);
            erased_at.insert(app, row.millis()?);
        }
    }
    for (app, erased_at) in erased_at {
        let users = keys
            .users
            .iter()
            .filter(|((of, _), accepted_at)| *of == app && **accepted_at <= erased_at);
        let users = Vec::from_iter(users.map(|((_, user), _)| user));
        for (user, status) in erasures::statuses(tx.session(), app, users).await? {
            existing.erased.insert((app, user), status.erased_at);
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
    read_external_keys(tx, keys, &mut existing).await?;
    read_members(tx, keys, &mut existing).await?;
    for chunk in select_chunks(keys.parents.iter().copied()) {
        let condition = any_of(CHAT_KEY, chunk.len());
        let sql = format!(
            "SELECT app_id, number, truncated_through FROM chats{by_key} WHERE {condition}"
        );
        let rows = tx.fetch_all(sql, &chunk).await?;
        for row in &rows {
            let mut row = ColumnReader::over(row);
            existing.parents.insert(row.chat_key()?, row.count()?);
        }
    }
    read_messages_by_key(tx, &keys.messages, &mut existing).await?;
    let targets = existing
        .messages
        .values()
        .filter_map(|row| Some(row.key.chat.message(row.alias_of?)))
        .collect();
    read_messages_by_key(tx, &targets, &mut existing).await?;
    for (condition, values) in by_uids(keys.uids.iter().copied()) {
        read_messages(tx, by_uid, &condition, &mut existing, values).await?;
    }
    reactions::read(tx, &keys.reactions, &mut existing).await?;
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

/// Usually the chat that is created has its key already. Another one has it only in a replay.
async fn read_external_keys(tx: &mut Tx, keys: &Keys, existing: &mut ExistingRows) -> Result<()> {
    for (app, key) in &keys.external_keys {
        let has_key = |row: &ChatRow| row.key.app == *app && row.external_key.as_ref() == Some(key);
        if existing.chats.values().any(has_key) {
            continue;
        }
        let sql = format!(
            "SELECT {} FROM chats WHERE {EXTERNAL_KEY}",
            CHAT_COLUMNS.join(", ")
        );
        if let Some(row) = tx.fetch_optional(sql, (app, key)).await? {
            let row = ColumnReader::over(&row).chat_row()?;
            existing.chats.insert(row.key, row);
        }
    }
    Ok(())
}

/// If another transaction adds one of them now, the plan conflicts.
async fn read_members(tx: &mut Tx, keys: &Keys, existing: &mut ExistingRows) -> Result<()> {
    for chunk in select_chunks(&keys.members) {
        let (by_key, condition) = (tx.dialect().by_key, any_of(MEMBER_KEY, chunk.len()));
        let sql =
            format!("SELECT app_id, chat_number, user FROM members{by_key} WHERE {condition}");
        for row in &tx.fetch_all(sql, chunk).await? {
            let mut row = ColumnReader::over(row);
            existing.members.insert((row.chat_key()?, row.user()?));
        }
    }
    Ok(())
}

/// Takes new numbers for late creates that are not stored yet, if their own number was explained as
/// a gap.
async fn renumber_explained(tx: &mut Tx, keys: &Keys, existing: &mut ExistingRows) -> Result<()> {
    let scopes = keys.late.iter().map(|key| Scope::Messages(key.chat));
    let lock = tx.dialect().share_lock;
    let explained = explained(tx, &scopes.collect(), lock).await?;
    for key in &keys.late {
        let scope = Scope::Messages(key.chat);
        let is_explained = explained.get(&scope) >= Some(&key.number.get());
        if is_explained && existing.messages.get(key).is_none_or(MessageRow::is_stub) {
            let number = next_number(tx, scope).await?;
            existing.renumbered.insert(*key, number);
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

pub(super) async fn write(tx: &mut Tx, plan: &Plan) -> Result<()> {
    let Plan {
        new_chats,
        changed_chats,
        new_members,
        new_messages,
        changed_messages,
        new_reactions,
        changed_reactions,
        new_replies,
        deleted_replies,
        with_files,
        message_counts,
        activity,
        truncations,
        ledger,
        preconditions,
        changes,
        outcomes: _,
        index: _,
        aliases: _,
        commit: _,
    } = plan;
    // Deleted chats first, because others may get their keys.
    let mut changed: Vec<&ChatRow> = changed_chats.iter().collect();
    changed.sort_by_key(|row| row.external_key.is_some());
    for row in changed {
        update(tx, "chats", &CHAT_COLUMNS, CHAT_KEY, row.parameters()).await?;
        if row.rev > Rev::CREATED {
            tx.run(
                format!("UPDATE chat_keys SET fingerprint = NULL WHERE {CHAT_KEY}"),
                row.key,
            )
            .await?;
        }
    }
    for chunk in insert_chunks(new_chats, |row| 100 + row.text_bytes()) {
        let sql = insert("chats", &CHAT_COLUMNS, chunk.len());
        tx.run(sql, chunk).await?;
    }
    for chunk in insert_chunks(new_messages, |row| 150 + row.text_bytes()) {
        let sql = insert("messages", &MESSAGE_COLUMNS, chunk.len());
        tx.run(sql, chunk).await?;
    }
    for row in changed_messages {
        update(
            tx,
            "messages",
            &MESSAGE_COLUMNS,
            MESSAGE_KEY,
            row.parameters(),
        )
        .await?;
    }
    reactions::write(tx, new_reactions, changed_reactions).await?;
    write_replies(tx, new_replies, deleted_replies).await?;
    message_counts::add(tx, message_counts).await?;
    let messages = new_messages.iter().chain(changed_messages);
    let deleted = messages.filter(|row| row.state == State::Deleted);
    cleanups::add_messages(tx, deleted.clone().map(|row| row.key).collect()).await?;
    file_states::remove_of_messages(
        tx,
        deleted
            .filter_map(|row| Some((row.key.chat.app, row.uid?)))
            .collect(),
    )
    .await?;
    for message in with_files {
        file_states::attach(tx, message).await?;
    }
    for chunk in insert_chunks(preconditions, |_| 40) {
        let columns = ["app_id", "chat_number", "rev", "held", "checked_at"];
        let sql = insert("preconditions", &columns, chunk.len());
        tx.run(sql, chunk).await?;
    }
    write_ledger(tx, ledger).await?;
    activity::add(tx, activity).await?;
    truncations::schedule(tx, truncations).await?;
    let chats = new_chats.iter().chain(changed_chats);
    let deleted = chats.filter(|row| row.state == State::Deleted);
    purge_cursors::start(tx, &deleted.map(|row| row.key).collect()).await?;
    let of_chats = new_members.chunk_by(|a, b| a.0 == b.0);
    let added = of_chats.map(|members| (members[0].0, (members.len() as u64).cast_signed()));
    members::add_to_counts(tx, &added.collect::<Vec<_>>()).await?;
    let ends = log_changes(tx, changes).await?;
    // Their `since` is known only now, so these rows are written after the log.
    let since: BTreeMap<AppId, i64> = changes
        .iter()
        .map(|(app, changes)| (*app, last_join(changes, ends[app])))
        .collect();
    let rows = new_members
        .iter()
        .map(|(chat, member)| (*chat, member, since[&chat.app]));
    members::insert_members(tx, &rows.collect::<Vec<_>>()).await
}

async fn write_replies(tx: &mut Tx, new: &[Reply], deleted: &[Reply]) -> Result<()> {
    for chunk in insert_chunks(new, |_| 32) {
        let columns = ["app_id", "chat_number", "reply_to", "number"];
        tx.run(insert("replies", &columns, chunk.len()), chunk)
            .await?;
    }
    for reply in deleted {
        let sql = "DELETE FROM replies WHERE app_id = ? AND chat_number = ? AND reply_to = ? AND number = ?";
        tx.run(sql, reply).await?;
    }
    Ok(())
}

/// The position of the last new member among changes that end at `end`. The first members of a chat
/// then get no events about each other.
fn last_join(changes: &[Change], end: i64) -> i64 {
    let is_join = |change: &Change| matches!(change.subject, Subject::Member(_));
    let later = changes.iter().rev().position(is_join).unwrap_or(0);
    end - (later as u64).cast_signed()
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

impl Bind for Reply {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        (self.to, self.number).bind_to(parameters)
    }
}

impl Bind for Precondition {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        (self.chat, self.rev, self.held, self.checked_at).bind_to(parameters)
    }
}

/// Sets every column except those of the key, which come first in `columns` and `row`.
async fn update(
    tx: &mut Tx,
    table: &str,
    columns: &[&str],
    key: &str,
    mut row: Parameters,
) -> Result<()> {
    let key_columns = key.matches('?').count();
    row.0.rotate_left(key_columns);
    let set = columns[key_columns..].join(" = ?, ");
    let sql = format!("UPDATE {table} SET {set} = ? WHERE {key}");
    tx.run(sql, row).await.map(drop)
}

//! Purges the contents of deleted chats and applications: first clears the rows, and later deletes
//! all rows of an application that was deleted a while ago. Also removes old keys that are not
//! valid any more, and the results of conditions that were checked long ago.

use super::decode::{ColumnReader, DELETED, KIND_MESSAGES, LIVE};
use super::rows::{CHAT_TEXTS, MESSAGE_TEXTS};
use super::statement::{any_of, placeholders, select_chunks};
use super::writer::write_ledger;
use super::{Tx, purge_cursors};
use model::error::Result;
use model::rows::{Count, CountKey, LedgerEntry};
use model::{AppId, ChatKey, MessageKey, Millis, Number};
use ports::{PurgeBatch, Purged};
use std::collections::{BTreeMap, BTreeSet};

const BY_APP: &str = "app_id = ?";
const BY_COUNTED: &str = "kind IN (0, 1, 2, 3) AND app_id = ?";
/// A scope starts with the application's id and a colon; ';' follows ':' in ASCII.
const BY_SCOPE: &str = "scope >= ? AND scope < ?";

/// Every table with rows that belong to an application, except `applications`: name, primary key,
/// and the condition that selects these rows. `remove` empties them in this order, and finds the
/// application by its rows in the last two.
const TABLES_OF_AN_APPLICATION: [(&str, &str, &str); 16] = [
    ("preconditions", "app_id, chat_number, rev", BY_APP),
    ("messages", "app_id, chat_number, number", BY_APP),
    ("purges", "app_id, chat_number", BY_APP),
    ("members", "app_id, user, chat_number", BY_APP),
    ("chat_keys", "uid", BY_APP),
    ("counts", "kind, app_id, chat_number", BY_COUNTED),
    ("count_ledger", "id", BY_COUNTED),
    ("sequences", "scope", BY_SCOPE),
    ("number_jumps", "scope, at", BY_SCOPE),
    ("number_gaps", "scope, lo", BY_SCOPE),
    ("gap_watermarks", "scope", BY_SCOPE),
    ("changes", "app_id, last", BY_APP),
    ("feeds", "app_id", BY_APP),
    ("webhooks", "uid", BY_APP),
    ("chats", "app_id, number", BY_APP),
    ("api_keys", "key_id", BY_APP),
];

/// Selects live chats of deleted applications. The join order is fixed, because there are many live
/// chats and this runs every second.
pub(super) fn orphans_sql(join: &str) -> String {
    format!(
        "SELECT c.app_id, c.number FROM applications a {join} chats c \
         ON c.app_id = a.app_id AND c.state = {LIVE} WHERE a.state = {DELETED} LIMIT ?"
    )
}

/// Purges the live chats of deleted applications, then the messages in `next`. The messages of the
/// chats purged here follow in a later call, after `to_purge` has found them.
pub(super) async fn purge(
    tx: &mut Tx,
    next: &PurgeBatch,
    limit: u32,
    now: Millis,
) -> Result<Purged> {
    let PurgeBatch { messages, steps } = next;
    let mut chats: BTreeMap<ChatKey, Vec<Number>> = BTreeMap::new();
    for message in messages {
        chats.entry(message.chat).or_default().push(message.number);
    }
    let requested = u32::try_from(messages.len()).unwrap_or(limit);
    let mut purged = Purged {
        rows: purge_chats(tx, limit.saturating_sub(requested), now).await?,
        messages: Vec::new(),
    };
    for (chat, numbers) in chats {
        let messages = purge_messages(tx, chat, numbers, now).await?;
        purged.rows += u32::try_from(messages.len()).expect("at most `limit` were requested");
        purged.messages.extend(messages);
    }
    purge_cursors::advance(tx, steps).await?;
    Ok(purged)
}

async fn purge_chats(tx: &mut Tx, limit: u32, now: Millis) -> Result<u32> {
    let found = tx
        .fetch_all(orphans_sql(tx.dialect().join_in_order), limit)
        .await?;
    let orphans = found.iter().map(|row| ColumnReader::over(row).chat_key());
    let orphans: BTreeSet<ChatKey> = orphans.collect::<Result<_>>()?;
    let mut rows = Vec::with_capacity(orphans.len());
    for chunk in select_chunks(orphans) {
        // Locks only the rows found above, and checks them again: another process may have purged
        // them in the meantime.
        let sql = format!(
            "SELECT app_id, number, CASE WHEN uid IS NULL THEN 0 ELSE 1 END, \
             CAST(CASE WHEN uid IS NULL THEN 0 ELSE {} END AS SIGNED INTEGER) FROM chats{} \
             WHERE ({}) AND state = {LIVE}{}",
            CHAT_TEXTS.bytes(),
            tx.dialect().by_key,
            any_of("app_id = ? AND number = ?", chunk.len()),
            tx.dialect().lock
        );
        rows.extend(tx.fetch_all(sql, &chunk).await?);
    }
    let mut purged: BTreeMap<AppId, Count> = BTreeMap::new();
    let mut deleted = BTreeSet::new();
    for row in &rows {
        let mut row = ColumnReader::over(row);
        let (chat, count) = (row.chat_key()?, row.n_and_bytes()?);
        let sql = format!(
            "UPDATE chats SET state = {DELETED}, {}, rev = rev + 1, updated_at = ? \
             WHERE app_id = ? AND number = ?",
            CHAT_TEXTS.cleared()
        );
        tx.run(sql, (now, chat)).await?;
        *purged.entry(chat.app).or_default() += count;
        deleted.insert(chat);
    }
    purge_cursors::start(tx, &deleted).await?;
    let entry = |(app, purged): (AppId, Count)| LedgerEntry {
        counted: CountKey::ChatsOf(app),
        change: Count::default() - purged,
    };
    let ledger: Vec<LedgerEntry> = purged
        .into_iter()
        .filter(|(_, purged)| *purged != Count::default())
        .map(entry)
        .collect();
    write_ledger(tx, &ledger).await?;
    Ok(u32::try_from(rows.len()).expect("at most `limit` rows were read"))
}

async fn purge_messages(
    tx: &mut Tx,
    chat: ChatKey,
    numbers: Vec<Number>,
    now: Millis,
) -> Result<Vec<MessageKey>> {
    let mut keys = Vec::with_capacity(numbers.len());
    let mut purged = Count::default();
    for numbers in select_chunks(numbers) {
        // Locks the rows and checks them again: another process may have purged them in the
        // meantime.
        let sql = format!(
            "SELECT app_id, chat_number, number, 1, CAST({} AS SIGNED INTEGER) FROM messages \
             WHERE app_id = ? AND chat_number = ? AND number IN ({}) AND state = {LIVE} AND uid IS NOT NULL{}",
            MESSAGE_TEXTS.bytes(),
            placeholders(numbers.len()),
            tx.dialect().lock
        );
        let rows = tx.fetch_all(sql, (chat, &numbers)).await?;
        for row in &rows {
            let mut row = ColumnReader::over(row);
            keys.push(row.message_key()?);
            purged += row.n_and_bytes()?;
        }
    }
    for numbers in select_chunks(keys.iter().map(|key| key.number)) {
        // Increments `rev`, so that the index treats the removal as newer than its entry.
        let sql = format!(
            "UPDATE messages SET state = {DELETED}, {}, rev = rev + 1, \
             updated_at = ? WHERE app_id = ? AND chat_number = ? AND number IN ({})",
            MESSAGE_TEXTS.cleared(),
            placeholders(numbers.len())
        );
        tx.run(sql, (now, chat, &numbers)).await?;
    }
    if !keys.is_empty() {
        let entry = LedgerEntry {
            counted: CountKey::MessagesOf(chat),
            change: Count::default() - purged,
        };
        write_ledger(tx, &[entry]).await?;
    }
    Ok(keys)
}

/// Deletes up to `limit` rows of an application that was deleted before `before` and has no live
/// rows left. The row in `applications` stays as a tombstone. Returns the number of deleted rows.
///
/// An application that never stored a chat and whose last key was removed by `remove_old` is not
/// found. It can only leave the numbers of chats that were never stored.
pub(super) async fn remove(tx: &mut Tx, limit: u32, before: Millis) -> Result<u32> {
    let sql = format!(
        "SELECT a.app_id FROM applications a WHERE a.state = {DELETED} AND a.updated_at < ? \
         AND NOT EXISTS (SELECT 1 FROM chats c WHERE c.app_id = a.app_id AND c.state = {LIVE}) \
         AND NOT EXISTS (SELECT 1 FROM counts k WHERE k.kind = {KIND_MESSAGES} AND k.app_id = a.app_id) \
         AND NOT EXISTS (SELECT 1 FROM purges p WHERE p.app_id = a.app_id) \
         AND (EXISTS (SELECT 1 FROM api_keys k WHERE k.app_id = a.app_id) \
         OR EXISTS (SELECT 1 FROM chats c WHERE c.app_id = a.app_id)) LIMIT 1"
    );
    let Some(row) = tx.fetch_optional(sql, before).await? else {
        return Ok(0);
    };
    let app: i64 = ColumnReader::over(&row).get()?;
    let mut left = limit;
    for (table, primary_key, condition) in TABLES_OF_AN_APPLICATION {
        let sql = (tx.dialect().delete_some)(table, primary_key, condition);
        let deleted = if condition == BY_SCOPE {
            let (first, end) = (format!("{app}:"), format!("{app};"));
            tx.run(sql, (first, end, left)).await?
        } else {
            tx.run(sql, (app, left)).await?
        };
        left -= u32::try_from(deleted).expect("at most `left` rows were to be deleted");
        if left == 0 {
            break;
        }
    }
    Ok(limit - left)
}

/// Deletes up to `limit` rows: keys that were revoked or expired before `before`, and results of
/// conditions that were checked before it. Each condition has its own statement, and thereby its
/// index.
pub(super) async fn remove_old(tx: &mut Tx, limit: u32, before: Millis) -> Result<u32> {
    let mut left = limit;
    for (table, primary_key, condition) in [
        ("api_keys", "key_id", "revoked_at < ?"),
        ("api_keys", "key_id", "expires_at < ?"),
        (
            "preconditions",
            "app_id, chat_number, rev",
            "checked_at < ?",
        ),
    ] {
        let sql = (tx.dialect().delete_some)(table, primary_key, condition);
        let deleted = tx.run(sql, (before, left)).await?;
        left -= u32::try_from(deleted).expect("at most `left` rows were to be deleted");
    }
    Ok(limit - left)
}

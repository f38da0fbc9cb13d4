//! Purges the contents of deleted chats and applications: clears their rows. `removal.rs` later
//! deletes those of an application.

use super::decode::{ColumnReader, DELETED, LIVE};
use super::ledger::write_ledger;
use super::rows::{CHAT_TEXTS, MESSAGE_TEXTS};
use super::statement::{any_of, placeholders, select_chunks};
use super::{SqlStore, Tx, purge_cursors};
use model::error::Result;
use model::rows::{Count, CountKey, LedgerEntry};
use model::{AppId, ChatKey, MessageKey, Millis, Number};
use ports::{PurgeBatch, PurgeStep, Purged};
use std::collections::{BTreeMap, BTreeSet};

/// What one transaction purges: all of it is in the same partition.
#[derive(Default)]
struct PartitionPurge {
    /// Live chats of deleted applications.
    orphans: BTreeSet<ChatKey>,
    messages: BTreeMap<ChatKey, Vec<Number>>,
    steps: Vec<PurgeStep>,
}

impl SqlStore {
    /// Purges the live chats of deleted applications, then the messages in `next`. The messages of
    /// the chats purged here follow in a later call, after `to_purge` has found them.
    pub(super) async fn purge_batch(
        &self,
        next: &PurgeBatch,
        limit: u32,
        now: Millis,
    ) -> Result<Purged> {
        let partition = |chat: ChatKey| self.backend.partitions.of(chat.app);
        let mut parts: BTreeMap<u32, PartitionPurge> = BTreeMap::new();
        let requested = u32::try_from(next.messages.len()).unwrap_or(limit);
        for chat in self.orphans(limit.saturating_sub(requested)).await? {
            parts
                .entry(partition(chat))
                .or_default()
                .orphans
                .insert(chat);
        }
        for &MessageKey { chat, number } in &next.messages {
            let part = parts.entry(partition(chat)).or_default();
            part.messages.entry(chat).or_default().push(number);
        }
        for step in &next.steps {
            parts
                .entry(partition(step.chat))
                .or_default()
                .steps
                .push(*step);
        }
        let mut all = Purged::default();
        for part in parts.into_values() {
            let purged = self.write(async |tx| purge(tx, part, now).await).await?;
            all.rows += purged.rows;
            all.messages.extend(purged.messages);
        }
        Ok(all)
    }

    /// The join order is fixed, because there are many live chats and this runs every second.
    async fn orphans(&self, limit: u32) -> Result<Vec<ChatKey>> {
        let sql = format!(
            "SELECT c.app_id, c.number FROM applications a {} chats c \
             ON c.app_id = a.app_id AND c.state = {LIVE} WHERE a.state = {DELETED} LIMIT ?",
            self.backend.dialect.join_in_order
        );
        let rows = self.fetch_all(sql, limit).await?;
        rows.iter()
            .map(|row| ColumnReader::over(row).chat_key())
            .collect()
    }
}

async fn purge(tx: &mut Tx, part: PartitionPurge, now: Millis) -> Result<Purged> {
    let mut purged = Purged {
        rows: purge_chats(tx, part.orphans, now).await?,
        messages: Vec::new(),
    };
    for (chat, numbers) in part.messages {
        let messages = purge_messages(tx, chat, numbers, now).await?;
        purged.rows += u32::try_from(messages.len()).expect("at most `limit` were requested");
        purged.messages.extend(messages);
    }
    purge_cursors::advance(tx, &part.steps).await?;
    Ok(purged)
}

async fn purge_chats(tx: &mut Tx, orphans: BTreeSet<ChatKey>, now: Millis) -> Result<u32> {
    let mut rows = Vec::with_capacity(orphans.len());
    for chunk in select_chunks(orphans) {
        // Locks the rows and checks them again: another process may have purged them in the
        // meantime.
        let sql = format!(
            "SELECT app_id, number, CASE WHEN uid IS NULL THEN 0 ELSE 1 END, \
             CAST(CASE WHEN uid IS NULL THEN 0 ELSE {} END AS SIGNED INTEGER) FROM chats{} \
             WHERE ({}) AND state = {LIVE}{}",
            CHAT_TEXTS.bytes(""),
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
            MESSAGE_TEXTS.bytes(""),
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

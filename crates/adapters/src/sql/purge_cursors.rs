//! The table `purges`: a cursor for each deleted chat that may still have live messages. So a purge
//! continues where it has stopped, and reads nothing for chats that are purged already.
//!
//! A message can be stored after its chat was deleted, behind the cursor. The fold that finds its
//! ledger row starts the purge again, and a purge does not end while its chat has a count.

use super::decode::{ColumnReader, DELETED, KIND_MESSAGES, LIVE};
use super::driver::Row;
use super::keys::CHAT_KEY;
use super::reader::exact_sum;
use super::statement::{any_of, insert, insert_chunks, select_chunks};
use super::{SqlStore, Tx, activity, cleanups};
use model::error::Result;
use model::{ChatKey, MessageKey, clock};
use ports::{PurgeBatch, PurgeStep};
use std::collections::BTreeSet;

/// How many chats share one transaction.
const MAX_CHATS: u32 = 100;
/// Of how many applications, so that one with many deleted chats does not delay the others.
const MAX_APPLICATIONS: u32 = 10;
const CURSOR: &str = "app_id = ? AND chat_number = ? AND mark = ?";

/// Starts the purge of these deleted chats at their first message.
pub(super) async fn start(tx: &mut Tx, chats: &BTreeSet<ChatKey>) -> Result<()> {
    activity::remove(tx, chats).await?;
    let with_mark = |chat: &ChatKey| (*chat, 0_i64, u32::from_be_bytes(clock::random_bytes()));
    let rows: Vec<_> = chats.iter().map(with_mark).collect();
    for chunk in insert_chunks(&rows, |_| 32) {
        let columns = ["app_id", "chat_number", "purged_through", "mark"];
        let or_restart = (tx.dialect().upsert_clause)(
            "app_id, chat_number",
            "purged_through = 0, mark = NEW(mark)",
        );
        let sql = insert("purges", &columns, chunk.len()) + &or_restart;
        tx.run(sql, chunk).await?;
    }
    Ok(())
}

/// For chats with new messages. A delete that is committed later starts the purge itself.
pub(super) async fn start_if_deleted(tx: &mut Tx, chats: BTreeSet<ChatKey>) -> Result<()> {
    let mut deleted = BTreeSet::new();
    for chunk in select_chunks(chats) {
        let sql = format!(
            "SELECT app_id, number FROM chats{} WHERE ({}) AND state = {DELETED}",
            tx.dialect().by_key,
            any_of(CHAT_KEY, chunk.len())
        );
        for row in &tx.fetch_all(sql, &chunk).await? {
            deleted.insert(ColumnReader::over(row).chat_key()?);
        }
    }
    start(tx, &deleted).await
}

/// Without effect on a purge that has started again since its step was read.
pub(super) async fn advance(tx: &mut Tx, steps: &[PurgeStep]) -> Result<()> {
    for step in steps {
        let cursor = (step.chat, step.mark);
        if let Some(through) = step.through {
            let sql = format!(
                "UPDATE purges SET purged_through = ? WHERE {CURSOR} AND purged_through < ?"
            );
            tx.run(sql, (through, cursor, through)).await?;
        } else {
            let sql = format!("DELETE FROM purges WHERE {CURSOR}");
            if tx.run(sql, cursor).await? > 0 {
                cleanups::add_chat(tx, step.chat).await?;
            }
        }
    }
    Ok(())
}

impl SqlStore {
    /// Reads up to `limit` rows of messages, an equal part from each chat.
    pub(super) async fn next_purge_steps(&self, limit: u32) -> Result<PurgeBatch> {
        let cursors = self.next_cursors(limit.min(MAX_CHATS)).await?;
        let each = limit as usize / cursors.len().max(1);
        let mut next = PurgeBatch::default();
        for cursor in &cursors {
            let mut cursor = ColumnReader::over(cursor);
            let (chat, mut through, mark) = (cursor.chat_key()?, cursor.count()?, cursor.count()?);
            let sql = format!(
                "SELECT number, CASE WHEN state = {LIVE} AND uid IS NOT NULL THEN 1 ELSE 0 END FROM messages \
                 WHERE app_id = ? AND chat_number = ? AND number > ? ORDER BY number LIMIT ?"
            );
            let rows = self.fetch_all(sql, (chat, through, each as u64)).await?;
            for row in &rows {
                let mut row = ColumnReader::over(row);
                let (number, is_live) = (row.number()?, row.flag()?);
                next.messages.extend(is_live.then(|| chat.message(number)));
                through = number.get();
            }
            let mut is_done = false;
            if rows.is_empty() {
                let behind = self.live_messages(chat, each).await?;
                is_done = behind.is_empty();
                next.messages.extend(behind);
            }
            let through = (!is_done).then_some(through);
            next.steps.push(PurgeStep {
                chat,
                mark,
                through,
            });
        }
        Ok(next)
    }

    /// Up to `limit` rows of `purges`, an equal number from each of the first applications.
    async fn next_cursors(&self, limit: u32) -> Result<Vec<Row>> {
        let sql = "SELECT app_id, chat_number, purged_through, mark FROM purges WHERE app_id > ? \
                   ORDER BY app_id, chat_number LIMIT ?";
        let (mut of_applications, mut after) = (Vec::new(), i64::MIN);
        for _ in 0..limit.min(MAX_APPLICATIONS) {
            let mut rows = self.fetch_all(sql, (after, limit)).await?;
            let Some(first) = rows.first() else { break };
            after = ColumnReader::over(first).get()?;
            rows.retain(|row| {
                ColumnReader::over(row)
                    .get()
                    .is_ok_and(|app: i64| app == after)
            });
            of_applications.push(rows);
        }
        let each = limit as usize / of_applications.len().max(1);
        let first_rows = |rows: Vec<Row>| rows.into_iter().take(each);
        Ok(of_applications.into_iter().flat_map(first_rows).collect())
    }

    /// Reads no messages if the count of the chat is 0.
    async fn live_messages(&self, chat: ChatKey, limit: usize) -> Result<Vec<MessageKey>> {
        let sql = format!(
            "SELECT {} FROM chats c WHERE {CHAT_KEY}",
            exact_sum("n", KIND_MESSAGES, "c.app_id", "c.number")
        );
        let count = self.fetch_optional(sql, chat).await?;
        if count.map_or(Ok(0), |row| ColumnReader::over(&row).get::<i64>())? == 0 {
            return Ok(Vec::new());
        }
        let sql = format!(
            "SELECT app_id, chat_number, number FROM messages \
             WHERE app_id = ? AND chat_number = ? AND state = {LIVE} AND uid IS NOT NULL ORDER BY number LIMIT ?"
        );
        let rows = self.fetch_all(sql, (chat, limit as u64)).await?;
        rows.iter()
            .map(|row| ColumnReader::over(row).message_key())
            .collect()
    }
}

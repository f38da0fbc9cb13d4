//! Deletes all rows of applications that were deleted a while ago, old keys that are not valid any
//! more, old results of conditions, and reactions that were removed long ago.
//!
//! Usually there is nothing to delete. That is found out before a write transaction, so that
//! writers are not blocked.

use super::decode::{ColumnReader, DELETED, KIND_MESSAGES, LIVE, REMOVED, damaged};
use super::{SqlStore, Tx, file_states};
use model::error::Result;
use model::{AppId, Millis, clock};

/// Every table with rows that belong to an application, except `applications`, with its primary
/// key. Upkeep that finds a row in one of them needs only the tables before it, so they are copied
/// in this order, and emptied in the opposite one.
pub(super) const TABLES_OF_AN_APPLICATION: [(&str, &str); 25] = [
    ("api_keys", "key_id"),
    ("chats", "app_id, number"),
    ("chat_keys", "uid"),
    ("messages", "app_id, chat_number, number"),
    ("activity", "app_id, chat_number"),
    ("replies", "app_id, chat_number, reply_to, number"),
    (
        "reactions",
        "app_id, chat_number, message_number, user, emoji",
    ),
    (
        "message_counts",
        "app_id, chat_number, message_number, emoji",
    ),
    ("members", "app_id, user, chat_number"),
    ("profiles", "app_id, user"),
    ("files", "app_id, id"),
    ("erasures", "app_id, user_hash"),
    ("preconditions", "app_id, chat_number, rev"),
    ("changes", "app_id, last"),
    ("feeds", "app_id"),
    ("webhooks", "uid"),
    ("number_jumps", "app_id, kind, chat_number, at"),
    ("number_gaps", "app_id, kind, chat_number, lo"),
    ("gap_watermarks", "app_id, kind, chat_number"),
    ("sequences", "app_id, kind, chat_number"),
    ("counts", "kind, app_id, chat_number"),
    ("purges", "app_id, chat_number"),
    ("truncations", "app_id, chat_number"),
    ("cleanups", "app_id, kind, chat_number, message_number"),
    ("count_ledger", "app_id, id"),
];

impl SqlStore {
    /// Deletes up to `limit` rows of applications that were deleted before `before` and have no
    /// live rows left. The row in `applications` stays as a tombstone. Returns how many.
    pub(super) async fn remove_applications(&self, limit: u32, before: Millis) -> Result<u32> {
        let sql = format!(
            "SELECT a.app_id FROM applications a WHERE a.state = {DELETED} AND a.updated_at < ? \
             AND NOT EXISTS (SELECT 1 FROM chats c WHERE c.app_id = a.app_id AND c.state = {LIVE}) \
             AND NOT EXISTS (SELECT 1 FROM counts k WHERE k.kind = {KIND_MESSAGES} AND k.app_id = a.app_id AND k.n <> 0) \
             AND NOT EXISTS (SELECT 1 FROM purges p WHERE p.app_id = a.app_id) LIMIT 1"
        );
        let mut left = limit;
        while left > 0
            && let Some(row) = self.fetch_optional(&sql, before).await?
        {
            let app = ColumnReader::over(&row).app()?;
            left -= self.write(async |tx| remove(tx, app, left).await).await?;
        }
        Ok(limit - left)
    }

    /// See `Upkeep::remove_old`. Each column has its own statement, so that its index is used.
    pub(super) async fn remove_old_rows(&self, limit: u32, before: Millis) -> Result<u32> {
        let mut left = limit;
        for (table, key, time) in [
            ("api_keys", "app_id, key_id", "revoked_at"),
            ("api_keys", "app_id, key_id", "expires_at"),
            ("erasures", "app_id, user_hash", "done_at"),
            ("preconditions", "app_id, chat_number, rev", "checked_at"),
            (
                "reactions",
                "app_id, chat_number, message_number, user, emoji",
                "removed_at",
            ),
        ] {
            let sql = format!("SELECT {key} FROM {table} WHERE {time} < ? ORDER BY {time} LIMIT ?");
            let rows = self.fetch_all(sql, (before, left)).await?;
            if rows.is_empty() {
                continue;
            }
            let sql = format!(
                "DELETE FROM {table} WHERE {} = ? AND {time} < ?",
                key.replace(",", " = ? AND")
            );
            self.write(async |tx| {
                for row in &rows {
                    tx.run(&sql, (row.values().map_err(|_| damaged(table))?, before))
                        .await?;
                }
                Ok(())
            })
            .await?;
            left -= u32::try_from(rows.len()).expect("at most `left` rows were read");
        }
        Ok(limit - left)
    }
}

async fn remove(tx: &mut Tx, app: AppId, limit: u32) -> Result<u32> {
    let mut left = limit;
    // Their rows stay until their bytes are deleted.
    left -= file_states::remove(tx, "files_by_chat", "app_id = ?", app, left, clock::now()).await?;
    for (table, primary_key) in TABLES_OF_AN_APPLICATION.into_iter().rev() {
        let condition = match table {
            "files" => continue,
            "counts" => "kind IN (0, 1, 2, 3) AND app_id = ?",
            _ => "app_id = ?",
        };
        let sql = (tx.dialect().delete_some)(table, primary_key, condition);
        let deleted = tx.run(sql, (app, left)).await?;
        left -= u32::try_from(deleted).expect("at most `left` rows were to be deleted");
        if left == 0 {
            return Ok(limit);
        }
    }
    // No later pass looks at it.
    let sql = format!("UPDATE applications SET state = {REMOVED} WHERE app_id = ?");
    tx.run(sql, app).await?;
    Ok(limit - left)
}

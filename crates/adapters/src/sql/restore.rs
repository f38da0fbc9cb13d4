//! Continues every sequence far higher after the database was restored from a backup, because the
//! numbers that were taken since the backup are not known. Webhooks start again.

use super::Tx;
use super::decode::ColumnReader;
use super::statement::insert;
use model::error::Result;
use model::{Millis, Scope};

/// When the last change before the backup was made; NULL in an empty database.
const LAST_CHANGE: &str = "SELECT MAX(at) FROM (SELECT MAX(updated_at) AS at FROM applications \
     UNION ALL SELECT MAX(updated_at) FROM chats UNION ALL SELECT MAX(updated_at) FROM messages) newest";

/// Sequences jump by at least this much after a restore.
const MIN_JUMP: i64 = 1_000_000;
/// And by this much more for each second since the backup, so that the numbers of an earlier
/// restore of the same backup are not given again.
const JUMP_PER_SECOND: i64 = 1_000;

/// Selects where a sequence without a row starts: 0 or NULL, unless it belongs to something older
/// than a restore. Returns the statement and its values.
pub(super) fn lost_numbers(scope: Scope) -> (String, Vec<i64>) {
    let (parent, condition, ids) = match scope {
        Scope::Chats(app) => ("applications", "p.app_id = ?", vec![app.get()]),
        Scope::Messages(chat) | Scope::Revs(chat) => {
            let ids = vec![chat.app.get(), chat.number.as_i64()];
            ("chats", "p.app_id = ? AND p.number = ?", ids)
        }
    };
    let sql = format!(
        "SELECT MAX(r.raised_by) FROM restores r, {parent} p \
         WHERE p.created_at <= r.restored_at AND {condition}"
    );
    (sql, ids)
}

/// How far the sequences were raised.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RaisedSequences {
    pub scopes: u64,
    /// More numbers than can have been taken since the backup, in any scope.
    pub by: i64,
}

/// Raises every sequence and records the jumps. A scope whose first number was taken after the
/// backup has no sequence in it, or is still in a queue: `lost_numbers` finds out where it
/// continues.
pub(super) async fn raise_every_sequence(tx: &mut Tx, now: Millis) -> Result<RaisedSequences> {
    let last_change = match tx.fetch_optional(LAST_CHANGE, ()).await? {
        Some(row) => ColumnReader::over(&row).get::<Option<i64>>()?,
        None => None,
    };
    let age_ms = last_change.map_or(0, |at| (now.get() - at).max(0));
    let by = MIN_JUMP + JUMP_PER_SECOND * (age_ms / 1_000 + 1);
    let sql = "INSERT INTO number_jumps (scope, at) SELECT scope, hi + ? FROM sequences";
    tx.run(sql, by).await?;
    let raise = "UPDATE sequences SET hi = hi + ?";
    let scopes = tx.run(raise, by).await?;
    // Receivers may know changes that are lost now, and would ignore new ones at the same
    // positions. No log contains the raised position, so each receiver gets a `reset`.
    let sql = "UPDATE webhooks SET last = last + ?, lease = lease + 1";
    tx.run(sql, by).await?;
    let sql = insert("restores", &["restored_at", "raised_by"], 1);
    tx.run(sql, (now, by)).await?;
    Ok(RaisedSequences { scopes, by })
}

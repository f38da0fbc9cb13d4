//! The states of the table `files`, and the changes of them that other writes bring about.

use super::Tx;
use super::bind::Bind;
use super::decode::ColumnReader;
use super::dialect::Dialect;
use super::ledger::write_ledger;
use super::statement::{any_of, insert, select_chunks};
use model::error::Result;
use model::rows::{Count, CountKey, LedgerEntry, MessageRow};
use model::{AppId, ChatKey, File, FileKey, Files, Millis, Uid, clock};

pub(super) const UPLOADING: i64 = 0;
pub(super) const UNUSED: i64 = 1;
pub(super) const BOUND: i64 = 2;
pub(super) const ATTACHED: i64 = 3;
pub(super) const REMOVED: i64 = 4;

pub(super) const FILE_KEY: &str = "app_id = ? AND id = ?";
pub(super) const COLUMNS: [&str; 9] = [
    "app_id",
    "id",
    "chat_number",
    "uploader",
    "message_uid",
    "description",
    "size",
    "state",
    "changed_at",
];

/// The files of a message that is stored. A replay brings back their rows, too.
pub(super) async fn attach(tx: &mut Tx, message: &MessageRow) -> Result<()> {
    let (chat, lock) = (message.key.chat, tx.dialect().lock);
    let mut added = 0;
    for file in message.fixed.files.iter().flat_map(Files::list) {
        let key = FileKey {
            app: chat.app,
            id: file.id,
        };
        let sql = format!("SELECT size FROM files WHERE {FILE_KEY}{lock}");
        let counted = tx.fetch_optional(sql, key).await?;
        added += file.size.cast_signed()
            - counted.map_or(Ok(0), |row| ColumnReader::over(&row).get::<i64>())?;
        let replaced = COLUMNS[2..]
            .iter()
            .map(|column| format!("{column} = NEW({column})"));
        let or_replace =
            (tx.dialect().upsert_clause)("app_id, id", &Vec::from_iter(replaced).join(", "));
        let (size, description) = (file.size, Files::new(&[file]));
        let values = (
            key,
            chat.number,
            (message.fixed.user(), message.uid),
            description,
            size,
            ATTACHED,
            message.stored_at,
        );
        tx.run(insert("files", &COLUMNS, 1) + &or_replace, values)
            .await?;
    }
    write_ledger(tx, &[added_bytes(chat, added)]).await
}

/// For messages that are deleted. Those that had no files cost one statement together.
pub(super) async fn remove_of_messages(tx: &mut Tx, messages: Vec<(AppId, Uid)>) -> Result<()> {
    for chunk in select_chunks(messages) {
        let condition = any_of("app_id = ? AND message_uid = ?", chunk.len());
        remove(
            tx,
            "files_by_message",
            &condition,
            chunk,
            u32::MAX,
            clock::now(),
        )
        .await?;
    }
    Ok(())
}

/// Marks up to `limit` files as removed that meet a condition, which `index` is for. Returns how
/// many.
pub(super) async fn remove(
    tx: &mut Tx,
    index: &str,
    condition: &str,
    values: impl Bind,
    limit: u32,
    now: Millis,
) -> Result<u32> {
    let Dialect { by_index, lock, .. } = *tx.dialect();
    let sql = format!(
        "SELECT app_id, id, chat_number, size, state, changed_at FROM files{} WHERE ({condition}) AND state < {REMOVED} LIMIT ?{lock}",
        by_index(index)
    );
    let rows = tx.fetch_all(sql, (values, limit)).await?;
    let mut ledger = Vec::new();
    for row in &rows {
        let mut row = ColumnReader::over(row);
        let key = row.file_key()?;
        ledger.push(added_bytes(key.app.chat(row.number()?), -row.get::<i64>()?));
        // Its bytes are deleted only when no further ones can arrive.
        let changed_at = match (row.get()?, row.millis()?) {
            (UPLOADING, begun_at) => now.max(begun_at.plus(UPLOAD_MS)),
            _ => now,
        };
        let sql = format!(
            "UPDATE files SET state = {REMOVED}, uploader = NULL, message_uid = NULL, description = NULL, size = 0, changed_at = ? WHERE {FILE_KEY}"
        );
        tx.run(sql, (changed_at, key)).await?;
    }
    write_ledger(tx, &ledger).await?;
    Ok(u32::try_from(rows.len()).expect("at most `limit` rows were read"))
}

/// `File::UPLOAD_TIMEOUT`, and a minute for a last part that is on its way.
const UPLOAD_MS: i64 = (File::UPLOAD_TIMEOUT.as_secs().cast_signed() + 60) * 1_000;

pub(super) fn added_bytes(chat: ChatKey, bytes: i64) -> LedgerEntry {
    LedgerEntry {
        counted: CountKey::MessagesOf(chat),
        change: Count { n: 0, bytes },
    }
}

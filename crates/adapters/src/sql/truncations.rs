//! The table `truncations`: when retention looks at each chat next.

use super::Tx;
use super::decode::ColumnReader;
use super::statement::{insert, insert_chunks};
use model::error::Result;
use model::{AppId, ChatKey, Millis};
use std::collections::BTreeMap;

/// The kind of a row in `cleanups` that makes the chats of an application due, from its chat on.
pub(super) const SCHEDULE: i64 = 3;

pub(super) async fn schedule(tx: &mut Tx, chats: &BTreeMap<ChatKey, Millis>) -> Result<()> {
    for chunk in insert_chunks(&Vec::from_iter(chats), |_| 24) {
        let or_replace =
            (tx.dialect().upsert_clause)("app_id, chat_number", "due_at = NEW(due_at)");
        let sql = insert(
            "truncations",
            &["app_id", "chat_number", "due_at"],
            chunk.len(),
        );
        tx.run(sql + &or_replace, chunk).await?;
    }
    Ok(())
}

/// After its retention was set. It can have too many chats for one transaction.
pub(super) async fn schedule_application(tx: &mut Tx, app: AppId, now: Millis) -> Result<()> {
    tx.run(
        "DELETE FROM cleanups WHERE app_id = ? AND kind = ?",
        (app, SCHEDULE),
    )
    .await?;
    continue_at(tx, app, 1, now).await
}

/// Makes up to `limit` chats due, beginning with `first`, and leaves the rest to another cleanup.
pub(super) async fn schedule_page(
    tx: &mut Tx,
    first: ChatKey,
    limit: u32,
    now: Millis,
) -> Result<u32> {
    let sql =
        "SELECT app_id, number FROM chats WHERE app_id = ? AND number >= ? ORDER BY number LIMIT ?";
    let mut chats = BTreeMap::new();
    for row in &tx.fetch_all(sql, (first, limit + 1)).await? {
        chats.insert(ColumnReader::over(row).chat_key()?, now);
    }
    if chats.len() > limit as usize
        && let Some((next, _)) = chats.pop_last()
    {
        continue_at(tx, next.app, next.number.get(), now).await?;
    }
    schedule(tx, &chats).await?;
    Ok(u32::try_from(chats.len()).expect("they are at most `limit`"))
}

async fn continue_at(tx: &mut Tx, app: AppId, chat: u64, now: Millis) -> Result<()> {
    let columns = ["app_id", "kind", "chat_number", "message_number", "due_at"];
    tx.run(
        insert("cleanups", &columns, 1),
        (app, SCHEDULE, chat, 0_i64, now),
    )
    .await
    .map(drop)
}

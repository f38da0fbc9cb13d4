//! The table `activity`, by which chats are ordered. A batch writes one row for each of its chats,
//! however many messages and members that has.

use super::Tx;
use super::decode::ColumnReader;
use super::statement::{insert, insert_chunks};
use model::error::Result;
use model::rows::Activity;
use model::{ChatKey, ChatOrder, ChatPosition};
use std::collections::{BTreeMap, BTreeSet};

/// Like `Activity::merged`. In MySQL, the second assignment sees the result of the first.
const MERGE: &str = "active_at = CASE WHEN last_number = 0 OR (NEW(last_number) > 0 AND NEW(active_at) > active_at) \
     THEN NEW(active_at) ELSE active_at END, \
     last_number = CASE WHEN NEW(last_number) > last_number THEN NEW(last_number) ELSE last_number END";

pub(super) async fn add(tx: &mut Tx, activity: &BTreeMap<ChatKey, Activity>) -> Result<()> {
    let rows = activity
        .iter()
        .map(|(chat, it)| (chat, it.last_number, it.active_at));
    for chunk in insert_chunks(&Vec::from_iter(rows), |_| 32) {
        let columns = ["app_id", "chat_number", "last_number", "active_at"];
        let or_merge = (tx.dialect().upsert_clause)("app_id, chat_number", MERGE);
        tx.run(insert("activity", &columns, chunk.len()) + &or_merge, chunk)
            .await?;
    }
    Ok(())
}

/// For deleted chats, so that no list has to skip them.
pub(super) async fn remove(tx: &mut Tx, chats: &BTreeSet<ChatKey>) -> Result<()> {
    for chat in chats {
        tx.run(
            "DELETE FROM activity WHERE app_id = ? AND chat_number = ?",
            chat,
        )
        .await?;
    }
    Ok(())
}

/// A condition and an ORDER BY for the chats `activity v` of a page, and their values.
pub(super) fn page_of(order: ChatOrder) -> (&'static str, Vec<i64>) {
    match order {
        ChatOrder::Number { after } => (
            "v.chat_number > ? ORDER BY v.chat_number",
            vec![after.cast_signed()],
        ),
        // For an inbox, a condition would be checked for each chat of the user.
        ChatOrder::Activity { after: None } => (
            "1 = 1 ORDER BY v.active_at DESC, v.chat_number DESC",
            Vec::new(),
        ),
        ChatOrder::Activity {
            after: Some(ChatPosition { active_at, number }),
        } => (
            "v.active_at <= ? AND (v.active_at < ? OR v.chat_number < ?) ORDER BY v.active_at DESC, v.chat_number DESC",
            vec![active_at.get(), active_at.get(), number.as_i64()],
        ),
    }
}

/// The columns of `activity v` that `position` reads.
pub(super) const POSITION: &str = "v.active_at, v.chat_number";

pub(super) fn position(row: &mut ColumnReader<'_>) -> Result<ChatPosition> {
    Ok(ChatPosition {
        active_at: row.millis()?,
        number: row.number()?,
    })
}

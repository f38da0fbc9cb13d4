//! Reads the chats of a user, with the last message and the number of unread ones.
//!
//! Both are looked for among the newest rows of a chat only. Otherwise one chat with millions of
//! deleted messages, or of messages by the user alone, would make each list slow. These rows are
//! filtered with CASE, because Vitess would apply an outer WHERE before the inner LIMIT.

use super::Tx;
use super::decode::{ColumnReader, LIVE};
use super::keys::MESSAGE_KEY;
use super::list::{ListQuery, page, skip_damaged};
use super::reader::chat_columns;
use super::rows::MESSAGE_COLUMNS;
use super::statement::{any_of, select_chunks};
use model::error::Result;
use model::rows::MessageRow;
use model::{Chat, ChatKey, MemberChat, Message, MessageKey, Number, Page, TenantId, User};
use std::collections::HashMap;

/// The newest rows of a chat among which its last message and the unread ones are looked for.
const MAX_ROWS: u32 = 1_000;

/// What the first statement reads of each chat.
struct Row {
    chat: Chat,
    read_through: u64,
    /// The newest message, also if it is deleted.
    newest: Option<Number>,
}

/// `tx` reads one snapshot.
pub(super) async fn chats_of_member(
    tx: &mut Tx,
    tenant: TenantId,
    user: &User,
    after: u64,
    limit: u32,
) -> Result<Page<MemberChat>> {
    let rows = rows(tx, tenant, user, after, limit).await?;
    let Page { data: rows, next } = page(rows, limit);
    let newest = rows.iter().filter_map(|row| {
        let chat = tenant.app().chat(row.chat.number);
        Some(chat.message(row.newest?))
    });
    let newest: Vec<MessageKey> = newest.collect();
    let mut last_messages = messages(tx, newest.clone()).await?;
    let mut older = Vec::new();
    for MessageKey { chat, .. } in newest {
        if !last_messages.contains_key(&chat.number) {
            older.extend(last_live(tx, chat).await?);
        }
    }
    last_messages.extend(messages(tx, older).await?);
    let mut chats = Vec::with_capacity(rows.len());
    for Row {
        chat,
        read_through,
        newest,
    } in rows
    {
        let has_unread = newest.is_some_and(|newest| newest.get() > read_through);
        let unread = if has_unread {
            unread(tx, tenant.app().chat(chat.number), user, read_through).await?
        } else {
            0
        };
        chats.push(MemberChat {
            last_message: last_messages.remove(&chat.number),
            chat,
            read_through,
            unread,
        });
    }
    Ok(Page { data: chats, next })
}

/// One row more than `limit`, to see whether there are more.
async fn rows(
    tx: &mut Tx,
    tenant: TenantId,
    user: &User,
    after: u64,
    limit: u32,
) -> Result<Vec<(Number, Option<Row>)>> {
    let columns = format!(
        "{}, m.read_through, (SELECT l.number FROM messages l WHERE l.app_id = c.app_id \
         AND l.chat_number = c.number ORDER BY l.number DESC LIMIT 1)",
        chat_columns()
    );
    let list = ListQuery {
        keys: "c.app_id, c.number",
        columns: &columns,
        key: |row| row.chat_key(),
        row: |row| {
            let chat = row.live_chat()?;
            let (read_through, newest) = (row.count()?, row.optional_number()?);
            Ok(chat.map(|chat| Row {
                chat,
                read_through,
                newest,
            }))
        },
    };
    let from = format!(
        "FROM members m JOIN chats c ON c.app_id = m.app_id AND c.number = m.chat_number \
         JOIN applications a ON a.app_id = m.app_id AND a.state = {LIVE} \
         WHERE m.app_id = ? AND m.user = ? AND m.chat_number > ? AND c.state = {LIVE} AND c.uid IS NOT NULL \
         ORDER BY m.chat_number LIMIT ?"
    );
    let values = (tenant, user, after, i64::from(limit) + 1);
    let rows = tx.list(&list, &from, values).await?.into_iter();
    Ok(rows.map(|(key, row)| (key.number, row.flatten())).collect())
}

/// The live messages with these keys, by the number of their chat.
async fn messages(tx: &mut Tx, keys: Vec<MessageKey>) -> Result<HashMap<Number, Message>> {
    let mut messages = HashMap::with_capacity(keys.len());
    for chunk in select_chunks(keys) {
        let sql = format!(
            "SELECT {} FROM messages{} WHERE {}",
            MESSAGE_COLUMNS.join(", "),
            tx.dialect().by_key,
            any_of(MESSAGE_KEY, chunk.len())
        );
        for row in &tx.fetch_all(sql, &chunk).await? {
            let key = ColumnReader::over(row).message_key()?;
            let row = skip_damaged(&key, ColumnReader::over(row).message_row())?;
            let message = row.and_then(MessageRow::into_live);
            messages.extend(message.map(|message| (message.chat, message)));
        }
    }
    Ok(messages)
}

/// The last live message of a chat.
async fn last_live(tx: &mut Tx, chat: ChatKey) -> Result<Option<MessageKey>> {
    let sql = format!(
        "SELECT MAX(CASE WHEN state = {LIVE} AND uid IS NOT NULL THEN number END) \
         FROM (SELECT number, state, uid FROM messages WHERE app_id = ? AND chat_number = ? \
         ORDER BY number DESC LIMIT {MAX_ROWS}) AS newest"
    );
    let row = tx.fetch_optional(sql, chat).await?;
    let number = match &row {
        Some(row) => ColumnReader::over(row).optional_number()?,
        None => None,
    };
    Ok(number.map(|number| chat.message(number)))
}

/// The live messages of others above `read_through`, at most `MemberChat::MAX_UNREAD`.
async fn unread(tx: &mut Tx, chat: ChatKey, user: &User, read_through: u64) -> Result<u64> {
    let sql = format!(
        "SELECT COUNT(CASE WHEN state = {LIVE} AND (author IS NULL OR author <> ?) THEN uid END) \
         FROM (SELECT state, uid, author FROM messages WHERE app_id = ? AND chat_number = ? \
         AND number > ? ORDER BY number DESC LIMIT {MAX_ROWS}) AS newest"
    );
    let row = tx.fetch_optional(sql, (user, chat, read_through)).await?;
    let count = row
        .as_ref()
        .map_or(Ok(0), |row| ColumnReader::over(row).count())?;
    Ok(count.min(MemberChat::MAX_UNREAD))
}

//! The conditions that select a row by its primary key, and the values to bind to them.

use super::Query;
use model::{ChatKey, MessageKey, Rev};

pub(super) const CHAT_KEY: &str = "app_id = ? AND number = ?";
pub(super) const MESSAGE_KEY: &str = "app_id = ? AND chat_number = ? AND number = ?";
pub(super) const PRECONDITION_KEY: &str = "app_id = ? AND chat_number = ? AND rev = ?";

pub(super) fn bind_chat_key(query: Query, key: &ChatKey) -> Query {
    query.bind(key.app.get()).bind(key.number.as_i64())
}

pub(super) fn bind_message_key(query: Query, key: &MessageKey) -> Query {
    bind_chat_key(query, &key.chat).bind(key.number.as_i64())
}

pub(super) fn bind_precondition_key(query: Query, chat: ChatKey, rev: Rev) -> Query {
    bind_chat_key(query, &chat).bind(rev.as_i64())
}

/// SQL integers are signed. Clamping is safe, because all numbers are below `i64::MAX`.
pub(super) fn signed(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

//! The conditions that select a row by a unique key.

pub(super) const CHAT_KEY: &str = "app_id = ? AND number = ?";
pub(super) const MEMBER_KEY: &str = "app_id = ? AND chat_number = ? AND user = ?";
pub(super) const MESSAGE_KEY: &str = "app_id = ? AND chat_number = ? AND number = ?";
pub(super) const PRECONDITION_KEY: &str = "app_id = ? AND chat_number = ? AND rev = ?";
/// The rows that belong to a message.
pub(super) const OF_MESSAGE: &str = "app_id = ? AND chat_number = ? AND message_number = ?";
pub(super) const REACTION_KEY: &str =
    "app_id = ? AND chat_number = ? AND message_number = ? AND user = ? AND emoji = ?";
pub(super) const SCOPE_KEY: &str = "app_id = ? AND kind = ? AND chat_number = ?";
pub(super) const EXTERNAL_KEY: &str = "app_id = ? AND external_key = ?";

//! Removing the messages that are older than their chat or application keeps them.

use crate::IndexEntry;
use async_trait::async_trait;
use model::error::Result;
use model::{ChatKey, Millis, Number, RetentionDays};

/// Each chat with retention has a time at which it is due, so other chats cost nothing. Both
/// methods may run in any number of processes at once.
#[async_trait]
pub trait Retention: Send + Sync {
    /// What to do in the chats that have been due longest, with about `limit` rows in all. Empty if
    /// none is due.
    async fn due_truncations(&self, limit: u32, now: Millis) -> Result<Vec<Truncation>>;

    /// Removes the rows, and logs that. Leaves out a chat whose retention has changed since it was
    /// read. Returns the number of removed rows.
    async fn truncate(&self, truncations: &[Truncation]) -> Result<u32>;
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Truncation {
    pub chat: ChatKey,
    /// That of the chat, or else of its application.
    pub retention_days: Option<RetentionDays>,
    /// Every number up to this one is an expired row or a gap. `None`: nothing is removed.
    pub through: Option<Number>,
    /// The expired messages, also deleted ones.
    pub messages: Vec<IndexEntry>,
    /// When the chat is due again. `None`: once it gets a retention.
    pub due_at: Option<Millis>,
}

//! What is stored about one user, and erasing it.

use async_trait::async_trait;
use model::command::Command;
use model::error::Result;
use model::{Emoji, Erasure, ErasureStatus, Message, MessageKey, Millis, Page, TenantId, User};

/// `Writer` stores nothing that names an erased user, if it was accepted up to `erased_at`.
#[async_trait]
pub trait Erasures: Send + Sync {
    /// The visible messages with this author, ascending.
    async fn messages_of(
        &self,
        tenant: TenantId,
        user: &User,
        after: Option<MessageKey>,
        limit: u32,
    ) -> Result<Page<Message, MessageKey>>;

    /// The live reactions of this user, ascending.
    async fn reactions_of(
        &self,
        tenant: TenantId,
        user: &User,
        after: Option<(MessageKey, Emoji)>,
        limit: u32,
    ) -> Result<Page<(MessageKey, Emoji), (MessageKey, Emoji)>>;

    /// Records an erasure, and journals it like a change of its application. It replaces an earlier
    /// one of the same user. `NotFound` if the application is deleted.
    async fn begin_erasure(&self, erasure: &Erasure) -> Result<()>;

    /// The status of the user's last erasure, until `Upkeep::remove_old` has removed it.
    async fn erasure(&self, tenant: TenantId, user: &User) -> Result<Option<ErasureStatus>>;

    /// Some erasures in progress whose `erased_at` has passed, of several applications.
    async fn due_erasures(&self, now: Millis) -> Result<Vec<Erasure>>;

    /// Removes up to `limit` of the rows that no command writes, such as memberships, files and the
    /// profile, and logs that. Returns how many; 0 when none was left.
    async fn erase_rows(&self, erasure: &Erasure, limit: u32, now: Millis) -> Result<u32>;

    /// Commands that delete up to `limit` of the remaining messages, or else remove reactions.
    async fn erasing_commands(
        &self,
        erasure: &Erasure,
        limit: u32,
        now: Millis,
    ) -> Result<Vec<Command>>;

    /// Forgets the name. Does nothing if a later erasure has replaced this one.
    async fn end_erasure(&self, erasure: &Erasure, now: Millis) -> Result<()>;
}

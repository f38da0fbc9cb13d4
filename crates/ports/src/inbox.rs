//! The chats of a user, with what is unread in them.

use async_trait::async_trait;
use model::error::Result;
use model::{
    ChatKey, ChatOrder, ChatPosition, InboxEntry, Number, Page, TenantId, Unread, UnreadInChat,
    User,
};

/// Among how many of the most active chats of a user the unread ones are looked for.
pub const MAX_UNREAD_CHATS: u32 = 1_000;

/// Each call for a user reads one snapshot.
#[async_trait]
pub trait Inboxes: Send + Sync {
    /// A page of the live chats of a user. With `only_unread`, of those with unread messages.
    async fn inbox(
        &self,
        tenant: TenantId,
        user: &User,
        order: ChatOrder,
        only_unread: bool,
        limit: u32,
    ) -> Result<Page<InboxEntry, ChatPosition>>;
    /// `None` unless the chat is live and the user is a member.
    async fn inbox_entry(
        &self,
        tenant: TenantId,
        user: &User,
        chat: Number,
    ) -> Result<Option<InboxEntry>>;
    /// Without muted chats.
    async fn unread(&self, tenant: TenantId, user: &User) -> Result<Unread>;
    /// Up to the message `through`. Empty if the chat has more than `max_members` members.
    async fn unread_in_chat(
        &self,
        chat: ChatKey,
        through: Number,
        max_members: u32,
    ) -> Result<UnreadInChat>;
}

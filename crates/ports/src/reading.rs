//! Reading chats, messages and gaps from the store.

use crate::search::{Digest, IndexWrite};
use async_trait::async_trait;
use model::error::Result;
use model::{
    Chat, ChatKey, ChatOrder, ChatPosition, ExternalKey, Fingerprint, Gap, GapCause, Message,
    MessageKey, Number, Page, Rev, TenantId, Token, Uid,
};

/// Reads data of one tenant. Each call reads one snapshot, in which all counts are exact. A message
/// is visible only if the message, its chat and its application are live.
#[async_trait]
pub trait Reader: Send + Sync {
    async fn chat(&self, tenant: TenantId, number: Number) -> Result<Lookup<Chat>>;
    /// The number of the chat that has this key, or to which `Sequences::bind_external_key` has
    /// bound it. A deleted chat has no key.
    async fn chat_by_external_key(
        &self,
        tenant: TenantId,
        key: &ExternalKey,
    ) -> Result<Option<Number>>;
    /// A page of the live chats.
    async fn chats(
        &self,
        tenant: TenantId,
        order: ChatOrder,
        limit: u32,
    ) -> Result<Page<Chat, ChatPosition>>;
    /// If `number` is an alias, returns the message that it resolves to.
    async fn message(
        &self,
        tenant: TenantId,
        chat: Number,
        number: Number,
    ) -> Result<Lookup<Message>>;
    /// A page of the live messages in a chat, in ascending order.
    async fn messages(
        &self,
        tenant: TenantId,
        chat: Number,
        window: Window,
        limit: u32,
    ) -> Result<Lookup<MessagePage>>;
    /// Like `messages`, but only those that reply to this one. `complete_through` is
    /// `Window::start`.
    async fn replies(
        &self,
        tenant: TenantId,
        chat: Number,
        reply_to: Number,
        window: Window,
        limit: u32,
    ) -> Result<Lookup<MessagePage>>;
    /// Those of the messages with these keys that are live, in no particular order.
    async fn messages_by_key(&self, tenant: TenantId, keys: &[MessageKey]) -> Result<Vec<Message>>;
    /// The message row with this uid, deleted or not. It decides what an idempotency key means,
    /// because the uid is derived from the key.
    async fn message_by_uid(&self, tenant: TenantId, uid: Uid) -> Result<Option<StoredRequest>>;
    /// The number that `Sequences::bind_chat` has bound to this uid, whether the chat is stored or
    /// not. Without a binding, the number of the chat with this uid: a restore loses bindings, but
    /// not the creates in the queue.
    async fn chat_by_uid(&self, tenant: TenantId, uid: Uid) -> Result<Option<StoredRequest>>;
    /// Whether the condition of the edit or delete with this revision held. `None` until a worker
    /// has checked it.
    async fn precondition(&self, tenant: TenantId, chat: Number, rev: Rev) -> Result<Option<bool>>;
    /// The gaps in the message numbers of a chat that end above `after`, in ascending order.
    async fn gaps(
        &self,
        tenant: TenantId,
        chat: Number,
        after: u64,
        limit: u32,
    ) -> Result<Lookup<Page<Gap>>>;
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Lookup<T> {
    Live(T),
    /// The object was deleted, or its chat or application was.
    Deleted,
    /// The number is in the gap ledger: it was assigned, but nothing was ever stored under it.
    NeverStored(GapCause),
    /// There is no row, or only a stub. Either the create is accepted but not stored yet, or the
    /// number was never assigned; `Numbers::last_assigned` tells which.
    Absent,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Window {
    After(u64),
    Before(Number),
}

impl Window {
    /// The `complete_through` of a page that knows nothing about missing messages.
    pub fn start(self) -> u64 {
        match self {
            Self::After(after) => after,
            Self::Before(_) => 0,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessagePage {
    pub data: Vec<Message>,
    /// The cursor for the next page in the same direction: the highest number read for `After`, the
    /// lowest for `Before`. `None` on the last page.
    pub next: Option<Number>,
    /// From the start of the window up to this number, every number is a stored row, an alias or a
    /// gap.
    pub complete_through: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredRequest {
    pub chat: Number,
    /// The message; for a chat, the chat itself.
    pub number: Number,
    /// `None` once the object was edited or deleted.
    pub fingerprint: Option<Fingerprint>,
}

/// Reads that are not bound to a tenant: for administrators and for the indexer.
#[async_trait]
pub trait GlobalReader: Send + Sync {
    /// Live chats of all live applications after this position, ordered by application and number.
    async fn all_chats(
        &self,
        after: Option<ChatKey>,
        limit: u32,
    ) -> Result<Page<(Token, Chat), ChatKey>>;
    async fn all_messages(
        &self,
        after: Option<MessageKey>,
        limit: u32,
    ) -> Result<Page<(Token, Message), MessageKey>>;
    /// For each key that has a row, the write that makes the index equal to the current row.
    /// `Unavailable` while there is no primary, because the rows of any other server may be old.
    async fn index_writes(&self, keys: &[MessageKey]) -> Result<Vec<IndexWrite>>;
    /// A `Digest` of the visible messages of each chat that has any, ordered by key.
    async fn digests(&self, after: Option<ChatKey>, limit: u32) -> Result<Vec<(ChatKey, Digest)>>;
    /// Keys of all message rows of a chat above `after`, ascending.
    async fn message_keys(&self, chat: ChatKey, after: u64, limit: u32) -> Result<Vec<MessageKey>>;
}

impl StoredRequest {
    /// Whether a request with the same idempotency key counts as a repetition.
    pub fn is_repeated_by(&self, fingerprint: Option<Fingerprint>) -> bool {
        self.fingerprint.is_none() || self.fingerprint == fingerprint
    }
}

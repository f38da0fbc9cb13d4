//! The search index: queries, versioned writes, comparison and rebuilding.

use async_trait::async_trait;
use model::error::Result;
use model::search::Query;
use model::{ChatKey, MessageKey, Millis, Number, TenantId, Uid};
use std::sync::Arc;
use std::time::Duration;

/// How long a query waits while others are running.
pub const SEARCH_TURN_TIMEOUT: Duration = Duration::from_secs(5);

/// Finds the keys of messages by their words. The contents of a hit are read from the store, never
/// from the index.
#[async_trait]
pub trait Search: Send + Sync {
    /// Writes to the index. Order and repetition do not matter: a lower version never replaces a
    /// higher one, and between equal versions the removal wins. Only between `Put` and `Withdraw`
    /// of one version the later one wins. `query` sees them within about a second. Returns one
    /// result per write, in order: after `Busy` and `Unavailable` a retry may succeed, after
    /// `Refused` it cannot.
    async fn write(&self, writes: &[IndexWrite]) -> Result<Vec<Result<()>>>;
    async fn query(&self, request: &SearchRequest) -> Result<Hits>;
    /// The version of a message in the index; `None` when the index does not find the message.
    async fn version(&self, key: MessageKey, uid: Uid) -> Result<Option<u64>>;
    /// Like `GlobalReader::digests`, but computed from the entries of the index.
    async fn digests(&self, after: Option<ChatKey>, limit: u32) -> Result<Vec<(ChatKey, Digest)>>;
    /// The index entries of a chat with numbers above `after`, in ascending order.
    async fn entries(&self, chat: ChatKey, after: u64, limit: u32) -> Result<Vec<IndexEntry>>;
    /// Rewrites the files of the index that still contain the words of removed or replaced
    /// messages. A server may complete that later.
    async fn expunge(&self) -> Result<()>;

    /// The index equals the store now. If queries still use an older one that was built by other
    /// rules, it is removed.
    async fn mark_complete(&self) -> Result<()> {
        Ok(())
    }
    async fn ready(&self) -> Result<()>;
}

/// Builds a new index beside the one in use, while reads and writes continue. Every method may be
/// repeated after a crash and called by several processes at once.
#[async_trait]
pub trait Rebuild: Send + Sync {
    /// Returns the index that is being built, or creates an empty one.
    async fn begin(&self) -> Result<NewIndex>;
    /// How long after `begin` every process writes to the new index too. A row that is read after
    /// that time and then written to `Search` is certainly written to both indices.
    fn dual_write_delay(&self) -> Duration;
    /// Puts the new index `name` into use, for all processes at once, and marks it as filled.
    /// `Conflict` when `name` is not the index that is being built, because another process has
    /// finished or removed it.
    async fn finish(&self, name: &str) -> Result<()>;
    /// Removes the index that is being built, if there is one.
    async fn give_up(&self) -> Result<()>;
    /// Removes indices that have been unused for a day, counted from the first `sweep` that finds
    /// them unused. Returns how many.
    async fn sweep(&self, now: Millis) -> Result<u32>;
    /// The number of messages in the index in use; 0 if there is no index.
    async fn size(&self) -> Result<u64>;
    /// The name of the index in use, if it was created empty and `mark_filled` was not called
    /// since.
    async fn unfilled(&self) -> Result<Option<String>>;
    /// Whether the index in use was built by older rules (`model::search::RULES_VERSION`).
    async fn is_outdated(&self) -> Result<bool>;
    /// Records that the index `name` was compared with the store. Does nothing if that index no
    /// longer exists.
    async fn mark_filled(&self, name: &str) -> Result<()>;
}

/// An index that is being built. Queries do not use it yet.
#[derive(Clone)]
pub struct NewIndex {
    pub name: String,
    /// Reads and writes only this index.
    pub search: Arc<dyn Search>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IndexWrite {
    Put(IndexDocument),
    /// The message with this uid must not be found any more.
    Remove(IndexEntry),
    /// The store has no row for this entry. That does not mean that the message was deleted: it
    /// may be stored again with this version, and is then found again.
    Withdraw(IndexEntry),
    /// The row of this message is about to be removed for good. Nothing of it stays in the index,
    /// whatever its version, so a later write can bring it back.
    Forget(IndexEntry),
}

impl IndexWrite {
    pub fn entry(&self) -> &IndexEntry {
        match self {
            Self::Put(document) => &document.entry,
            Self::Remove(entry) | Self::Withdraw(entry) | Self::Forget(entry) => entry,
        }
    }

    /// Of two writes for the same uid, the one with the greater order wins, whichever comes first.
    /// With equal orders, the later one wins.
    pub fn order(&self) -> (u64, bool) {
        (self.entry().version, matches!(self, Self::Remove(_)))
    }

    /// `order` as the number that an engine stores: twice the version, plus one for a removal.
    pub fn stored_order(&self) -> u64 {
        let (version, removed) = self.order();
        version << 1 | u64::from(removed)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IndexEntry {
    pub key: MessageKey,
    pub uid: Uid,
    /// The revision of the content plus one; for a removal, that of the message if it is higher.
    pub version: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexDocument {
    pub entry: IndexEntry,
    /// The content as `model::search::words` returns it.
    pub words: String,
    /// Folded by `model::search::fold`.
    pub author: Option<String>,
    pub created_at: Millis,
}

#[derive(Clone, Debug, PartialEq)]
pub struct SearchRequest {
    pub tenant: TenantId,
    /// The chat to search; `None` searches the whole application.
    pub chat: Option<Number>,
    /// Only messages of these chats: at most 65,536, the limit of Elasticsearch. Empty: of any.
    pub among: Vec<Number>,
    pub query: Query,
    /// One of these, from `model::search::author_forms`. Empty: messages by anyone.
    pub authors: Vec<String>,
    /// Created at or after.
    pub since: Option<Millis>,
    /// Created before.
    pub until: Option<Millis>,
    pub sort: Sort,
    pub offset: u32,
    pub limit: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sort {
    /// Best first. Equal scores are sorted by chat, then number, both descending: newer messages
    /// first.
    Relevance,
    /// By chat, then number, ascending.
    Number,
    /// By `Position`, descending. With `after`, the hits after this position.
    Newest { after: Option<Position> },
}

/// The fields by which `Sort::Newest` compares messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    pub created_at: Millis,
    pub chat: Number,
    pub number: Number,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Hits {
    /// Exact up to 1,000.
    pub total: u64,
    /// True when there are more than `total` says.
    pub total_capped: bool,
    pub hits: Vec<Hit>,
    /// With `Sort::Newest`, the position of the last hit of a full page.
    pub next: Option<Position>,
}

impl Hits {
    /// Hits are counted up to this number.
    pub const MAX_TOTAL: u64 = 1000;
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Hit {
    pub key: MessageKey,
    pub score: f32,
}

/// A checksum over (uid, version) pairs. Store and index are equal if their digests are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Digest {
    pub count: u64,
    /// The wrapping sum of `entry_hash`, so that the order does not matter.
    pub hash: u64,
}

impl Digest {
    pub fn add(&mut self, uid: Uid, version: u64) {
        self.count += 1;
        self.hash = self.hash.wrapping_add(entry_hash(uid, version));
    }
}

/// FNV-1a, 64 bits (<http://www.isthe.com/chongo/tech/comp/fnv/>). It must never change, because
/// the index stores these hashes.
fn entry_hash(uid: Uid, version: u64) -> u64 {
    let bytes = uid.as_bytes().iter().copied().chain(version.to_be_bytes());
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

//! Rows as they are stored, and what a writer reads and writes in one transaction.
//!
//! A *stub* is a row without a uid: it exists because an edit, a delete or a message of a chat
//! arrived before the create. A *live row* has a uid and the state `Live`; only live rows are
//! counted. A deleted row loses its content, author and metadata, but keeps its number, uid,
//! revisions and times, until retention removes it.
//!
//! An *alias* is a row for a second number of a message, assigned to a retried or late create. It
//! has no uid and names the number under which the message is stored, in the same chat.

use crate::{
    AppId, Author, Change, Chat, ChatKey, Content, ContentRevs, Emoji, ExternalKey, FieldRevs,
    Fingerprint, FixedFields, Member, Message, MessageCounts, MessageKey, Metadata, Millis, Name,
    Number, ReactionKey, RetentionDays, Rev, State, Uid, User, text_bytes,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::ops::{AddAssign, Sub};
use strum::{AsRefStr, VariantNames};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChatRow {
    pub key: ChatKey,
    pub uid: Option<Uid>,
    /// Only set if the create had an idempotency key, and until the first edit or delete: it would
    /// confirm a guess of the earlier text.
    pub fingerprint: Option<Fingerprint>,
    pub name: Option<Name>,
    pub name_rev: Rev,
    pub metadata: Option<Metadata>,
    pub metadata_rev: Rev,
    pub hide_members: bool,
    /// A stub has one if it was bound before the create was published.
    pub external_key: Option<ExternalKey>,
    pub retention_days: Option<RetentionDays>,
    pub retention_rev: Rev,
    /// Retention has removed the rows of the messages up to this number.
    pub truncated_through: u64,
    pub state: State,
    pub rev: Rev,
    pub created_at: Millis,
    pub updated_at: Millis,
}

/// What readers see of a chat besides its row.
#[derive(Clone, Copy, Debug)]
pub struct ChatTotals {
    pub messages_count: u64,
    pub members_count: u64,
    pub active_at: Millis,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageRow {
    pub key: MessageKey,
    /// Only set in an alias.
    pub alias_of: Option<Number>,
    pub uid: Option<Uid>,
    /// Only set if the create had an idempotency key, and until the first edit or delete: it would
    /// confirm a guess of the earlier text.
    pub fingerprint: Option<Fingerprint>,
    pub content: Option<Content>,
    /// `ContentRevs::sum`.
    pub content_rev: Rev,
    pub backend_rev: Rev,
    pub metadata: Option<Metadata>,
    pub metadata_rev: Rev,
    pub fixed: FixedFields,
    pub state: State,
    pub rev: Rev,
    pub created_at: Millis,
    pub accepted_at: Millis,
    pub stored_at: Millis,
    pub updated_at: Millis,
}

impl ChatRow {
    pub fn stub(key: ChatKey, at: Millis) -> Self {
        Self {
            key,
            uid: None,
            fingerprint: None,
            name: None,
            name_rev: Rev::CREATED,
            metadata: None,
            metadata_rev: Rev::CREATED,
            hide_members: false,
            external_key: None,
            retention_days: None,
            retention_rev: Rev::CREATED,
            truncated_through: 0,
            state: State::Live,
            rev: Rev::CREATED,
            created_at: at,
            updated_at: at,
        }
    }

    /// A live chat as a reader sees it; `None` for stubs and deleted ones.
    pub fn into_live(self, totals: ChatTotals) -> Option<Chat> {
        let field_revs = self.field_revs();
        let (Some(uid), State::Live) = (self.uid, self.state) else {
            return None;
        };
        Some(Chat {
            number: self.key.number,
            uid,
            name: self.name,
            metadata: self.metadata,
            hide_members: self.hide_members,
            external_key: self.external_key,
            retention_days: self.retention_days,
            retention_rev: self.retention_rev,
            truncated_through: self.truncated_through,
            messages_count: totals.messages_count,
            members_count: totals.members_count,
            active_at: totals.active_at,
            rev: self.rev,
            field_revs,
            created_at: self.created_at,
            updated_at: self.updated_at,
        })
    }

    pub fn is_live(&self) -> bool {
        self.uid.is_some() && self.state == State::Live
    }

    pub fn field_revs(&self) -> FieldRevs {
        FieldRevs {
            text: self.name_rev,
            metadata: self.metadata_rev,
        }
    }

    pub fn text_bytes(&self) -> usize {
        text_bytes([
            self.name.as_ref().map(Name::as_str),
            self.external_key.as_ref().map(ExternalKey::as_str),
            self.metadata.as_ref().map(Metadata::as_str),
        ])
    }

    /// What this row adds to the count of its application.
    pub fn count(&self) -> Count {
        Count::of_row(self.is_live(), self.text_bytes())
    }
}

impl MessageRow {
    pub fn stub(key: MessageKey, at: Millis) -> Self {
        Self {
            key,
            alias_of: None,
            uid: None,
            fingerprint: None,
            content: None,
            content_rev: Rev::CREATED,
            backend_rev: Rev::CREATED,
            metadata: None,
            metadata_rev: Rev::CREATED,
            fixed: FixedFields::UNKNOWN,
            state: State::Live,
            rev: Rev::CREATED,
            created_at: at,
            accepted_at: at,
            stored_at: at,
            updated_at: at,
        }
    }

    /// A live message as a reader sees it, but without its counts; `None` for stubs and deleted
    /// ones.
    pub fn into_live(self) -> Option<Message> {
        let (field_revs, content_revs) = (self.field_revs(), self.content_revs());
        let (Some(uid), Some(content), State::Live) = (self.uid, self.content, self.state) else {
            return None;
        };
        Some(Message {
            number: self.key.number,
            uid,
            chat: self.key.chat.number,
            content,
            metadata: self.metadata,
            fixed: self.fixed,
            counts: MessageCounts::default(),
            rev: self.rev,
            field_revs,
            content_revs,
            created_at: self.created_at,
            stored_at: self.stored_at,
            accepted_at: self.accepted_at,
            updated_at: self.updated_at,
        })
    }

    pub fn field_revs(&self) -> FieldRevs {
        FieldRevs {
            text: self.content_rev,
            metadata: self.metadata_rev,
        }
    }

    pub fn content_revs(&self) -> ContentRevs {
        ContentRevs {
            author: Rev::from_stored(self.content_rev.as_i64() - self.backend_rev.as_i64()),
            backend: self.backend_rev,
        }
    }

    pub fn reply(&self) -> Option<Reply> {
        let to = self.fixed.reply_to.filter(|_| self.is_live())?;
        Some(Reply {
            to: self.key.chat.message(to),
            number: self.key.number,
        })
    }

    pub fn is_stub(&self) -> bool {
        self.uid.is_none() && self.alias_of.is_none()
    }

    pub fn is_live(&self) -> bool {
        self.uid.is_some() && self.state == State::Live
    }

    pub fn text_bytes(&self) -> usize {
        Message::text_bytes(self.content.as_ref(), self.metadata.as_ref(), &self.fixed)
    }

    /// What this row adds to the count of its chat.
    pub fn count(&self) -> Count {
        Count::of_row(self.is_live(), self.text_bytes())
    }
}

/// The rows that a batch of commands needs. Unless stated otherwise, they are locked before
/// anything is decided. The sets are sorted, so that all writers lock in the same order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Keys {
    pub apps: BTreeSet<AppId>,
    pub chats: BTreeSet<ChatKey>,
    /// Chats with these keys, whatever their numbers are. They are not locked.
    pub external_keys: BTreeSet<(AppId, ExternalKey)>,
    /// The members that creates of chats bring. They are not locked.
    pub members: BTreeSet<(ChatKey, User)>,
    /// Chats whose messages change. Their rows only have to exist, so they are not locked: many
    /// writers can store messages of the same chat at once.
    pub parents: BTreeSet<ChatKey>,
    /// Rows with these keys; for an alias also the row that it resolves to.
    pub messages: BTreeSet<MessageKey>,
    /// Message rows with these uids, whatever their keys are.
    pub uids: BTreeSet<(AppId, Uid)>,
    /// Each with its message in `messages`, whose lock covers it.
    pub reactions: BTreeSet<ReactionKey>,
    /// Keys of creates whose numbers may have been recorded as gaps.
    pub late: BTreeSet<MessageKey>,
    /// Edits and deletes with a condition, which may have been checked before.
    pub preconditions: BTreeSet<(ChatKey, Rev)>,
    /// Users who may have been erased, each with the oldest acceptance of a command about them.
    pub users: BTreeMap<(AppId, User), Millis>,
}

/// The rows that existed when the transaction had acquired its locks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExistingRows {
    /// An application that is absent here never existed; a deleted one has the state `Deleted`.
    pub apps: HashMap<AppId, State>,
    pub chats: HashMap<ChatKey, ChatRow>,
    /// Those of `Keys::members` that exist.
    pub members: HashSet<(ChatKey, User)>,
    /// Those of `Keys::parents` that exist, each with its `truncated_through`.
    pub parents: HashMap<ChatKey, u64>,
    pub messages: HashMap<MessageKey, MessageRow>,
    /// Under the number that an alias resolves to.
    pub reactions: HashMap<ReactionKey, ReactionRow>,
    /// New numbers for late creates whose own number was recorded as a gap.
    pub renumbered: HashMap<MessageKey, Number>,
    /// Those of `Keys::preconditions` that were checked, and whether they held.
    pub preconditions: HashMap<(ChatKey, Rev), bool>,
    /// The `erased_at` of those of `Keys::users` to whom that matters.
    pub erased: HashMap<(AppId, User), Millis>,
}

/// What to write, decided from `ExistingRows`: one final row per key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    pub new_chats: Vec<ChatRow>,
    pub changed_chats: Vec<ChatRow>,
    /// Sorted by chat.
    pub new_members: Vec<(ChatKey, Member)>,
    pub new_messages: Vec<MessageRow>,
    pub changed_messages: Vec<MessageRow>,
    pub new_reactions: Vec<(ReactionKey, ReactionRow)>,
    pub changed_reactions: Vec<(ReactionKey, ReactionRow)>,
    pub new_replies: Vec<Reply>,
    pub deleted_replies: Vec<Reply>,
    /// The new live messages that have files.
    pub with_files: Vec<MessageRow>,
    /// How the reactions of a message with an emoji change, and without one its replies.
    pub message_counts: BTreeMap<(MessageKey, Option<Emoji>), i64>,
    /// What the new rows add to the activity of their chats.
    pub activity: BTreeMap<ChatKey, Activity>,
    /// When retention has to look at these chats next.
    pub truncations: BTreeMap<ChatKey, Millis>,
    pub ledger: Vec<LedgerEntry>,
    pub preconditions: Vec<Precondition>,
    /// What the log of each application gets, in order.
    pub changes: BTreeMap<AppId, Vec<Change>>,
    /// One for each command, in order.
    pub outcomes: Vec<CommandOutcome>,
    /// Rows to index after the commit, each once.
    pub index: Vec<RowToIndex>,
    /// The creates whose number is an alias, and the numbers under which they are stored.
    pub aliases: HashMap<MessageKey, Number>,
    /// The id by which the journal knows this transaction. It is written even if nothing else is.
    pub commit: Option<Uid>,
}

/// What is stored about a reaction. The highest revision wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReactionRow {
    pub rev: Rev,
    /// `None` while it is live.
    pub removed_at: Option<Millis>,
}

impl ReactionRow {
    pub fn state(self) -> State {
        self.removed_at.map_or(State::Live, |_| State::Deleted)
    }
}

/// A live message that replies to another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reply {
    pub to: MessageKey,
    pub number: Number,
}

/// The newest of some messages of a chat, or its creation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Activity {
    /// 0 for the creation.
    pub last_number: u64,
    pub active_at: Millis,
}

impl Activity {
    /// The creation counts only without messages, so an imported chat is as old as its messages.
    #[must_use]
    pub fn merged(self, other: Self) -> Self {
        match (self.last_number, other.last_number) {
            (0, _) => other,
            (_, 0) => self,
            _ => Self {
                last_number: self.last_number.max(other.last_number),
                active_at: self.active_at.max(other.active_at),
            },
        }
    }
}

/// A row to index, with its author and size.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowToIndex {
    pub key: MessageKey,
    pub author: Option<Author>,
    /// The length of the content, plus `ENTRY_BYTES`.
    pub bytes: usize,
}

impl RowToIndex {
    /// What an entry counts for, apart from its content.
    pub const ENTRY_BYTES: usize = 64;

    pub fn of(row: &MessageRow) -> Self {
        Self {
            key: row.key,
            author: row.fixed.author.clone(),
            bytes: Self::ENTRY_BYTES + text_bytes([row.content.as_ref().map(Content::as_str)]),
        }
    }

    /// A row whose entry is removed.
    pub fn removed(key: MessageKey) -> Self {
        Self {
            key,
            author: None,
            bytes: Self::ENTRY_BYTES,
        }
    }
}

/// Whether the condition of an edit or delete held when a worker checked it. This is stored with
/// the effect of the command, so that the condition is checked only once, and the waiting request
/// learns the result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Precondition {
    pub chat: ChatKey,
    /// The revision of the edit or delete.
    pub rev: Rev,
    pub held: bool,
    pub checked_at: Millis,
}

/// A change to a count that is not yet folded into the table `counts`. The exact count is the sum
/// of both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LedgerEntry {
    pub counted: CountKey,
    pub change: Count,
}

impl LedgerEntry {
    /// For rows that count only with their bytes, which change from `before` to `after`.
    pub fn of_bytes(counted: CountKey, before: usize, after: usize) -> Self {
        Self {
            counted,
            change: Count::of_bytes(after) - Count::of_bytes(before),
        }
    }
}

/// Identifies a count by what it counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum CountKey {
    /// Its bytes include those of the profiles.
    ChatsOf(AppId),
    /// Its bytes include those of the members, reactions and files of the chat.
    MessagesOf(ChatKey),
    /// All messages of an application, and the bytes of its chats and messages. This is the sum of
    /// the other counts, which a fold updates together with them, so the ledger has no entries for
    /// it.
    TotalOf(AppId),
}

/// The number of live rows and their bytes (`text_bytes`), or how both change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Count {
    pub n: i64,
    pub bytes: i64,
}

impl Count {
    /// That of a row that counts only with its bytes.
    pub fn of_bytes(bytes: usize) -> Self {
        Self {
            n: 0,
            ..Self::of_row(true, bytes)
        }
    }

    fn of_row(is_live: bool, bytes: usize) -> Self {
        if is_live {
            Self {
                n: 1,
                bytes: (bytes as u64).cast_signed(),
            }
        } else {
            Self::default()
        }
    }
}

impl AddAssign for Count {
    fn add_assign(&mut self, other: Self) {
        self.n += other.n;
        self.bytes += other.bytes;
    }
}

impl Sub for Count {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self {
            n: self.n - other.n,
            bytes: self.bytes - other.bytes,
        }
    }
}

/// The result of one command. Its delivery may be acknowledged after every outcome but
/// `UnknownApplication` and `Collision`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, AsRefStr, VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum CommandOutcome {
    /// The create added a row.
    New,
    /// The create filled a stub.
    Filled,
    /// The create was stored before, under the same number.
    Same,
    /// The create was stored before under another number; this number is now an alias of it.
    Aliased,
    /// An edit or delete changed a row or a stub.
    Applied,
    /// An edit or delete changed nothing, because it was applied before or newer ones were.
    Unchanged,
    /// The condition of the edit or delete did not hold, so the command has no effect.
    PreconditionFailed,
    /// The application was deleted meanwhile, so the command has no effect.
    ApplicationDeleted,
    /// The database has no row for the application. A deleted one keeps its row, so the database
    /// has lost it or never had it. Nothing was changed, and the command is still wanted.
    UnknownApplication,
    /// The number belongs to another uid. This must not happen, because each number is assigned
    /// only once. Nothing was changed.
    Collision,
}

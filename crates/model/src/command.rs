//! The format of queued commands. A command is tagged and versioned, and contains everything that a
//! worker needs to carry it out.
//!
//! A command describes a request that was already accepted, so workers do not call the API.
//! Only adapters whose queue is outside the process need `encode` and `decode`.

use crate::{
    AppId, ChatKey, Content, ExternalKey, Fingerprint, FixedFields, IfMatch, MessageKey, Metadata,
    Millis, Name, Partitions, Reaction, RetentionDays, Rev, Role, State, Uid, User, text_bytes,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::LazyLock;
use strum::{IntoStaticStr, VariantNames};
use tokio::time::Instant;

/// The version of the command format that this program writes. A worker gives commands of a newer
/// version back to the queue, for a newer worker.
pub const VERSION: u16 = 1;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope {
    pub version: u16,
    pub command: Command,
    pub origin: Origin,
}

/// Which request caused a command.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// `chat-worker dlq show` prints it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_id: Option<String>,
    /// The `traceparent` of W3C Trace Context. Workers read it only if the request is traced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traceparent: Option<String>,
    /// When the caller must have received a response. Not sent to workers.
    #[serde(skip)]
    pub deadline: Option<Instant>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Command {
    CreateChat(CreateChat),
    EditChat(EditChat),
    DeleteChat(DeleteChat),
    CreateMessage(CreateMessage),
    EditMessage(EditMessage),
    DeleteMessage(DeleteMessage),
    SetReaction(SetReaction),
    IndexRows(IndexRows),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateChat {
    pub key: ChatKey,
    pub uid: Uid,
    /// Only set if the request has an idempotency key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<Fingerprint>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<Name>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Metadata>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hide_members: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retention_days: Option<RetentionDays>,
    /// The chat gets it unless another one has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub external_key: Option<ExternalKey>,
    /// They are added only together with the chat, so a repetition brings no member back.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub members: BTreeMap<User, Role>,
    pub accepted_at: Millis,
}

/// `None` leaves a field unchanged, `Some(None)` clears it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EditChat {
    pub key: ChatKey,
    pub rev: Rev,
    #[serde(
        default,
        with = "double_option",
        skip_serializing_if = "Option::is_none"
    )]
    pub name: Option<Option<Name>>,
    #[serde(
        default,
        with = "double_option",
        skip_serializing_if = "Option::is_none"
    )]
    pub retention_days: Option<Option<RetentionDays>>,
    #[serde(
        default,
        with = "double_option",
        skip_serializing_if = "Option::is_none"
    )]
    pub metadata: Option<Option<Metadata>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub if_match: Option<IfMatch>,
    pub accepted_at: Millis,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteChat {
    pub key: ChatKey,
    pub rev: Rev,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub if_match: Option<IfMatch>,
    pub accepted_at: Millis,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateMessage {
    pub key: MessageKey,
    pub uid: Uid,
    /// Only set if the request has an idempotency key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<Fingerprint>,
    pub content: Content,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Metadata>,
    pub fixed: FixedFields,
    /// The creation time that an import specified; otherwise equal to `accepted_at`.
    pub created_at: Millis,
    pub accepted_at: Millis,
    /// The number was taken long ago, or by an earlier request with the same idempotency key. So it
    /// may have been recorded as a gap since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub late: bool,
}

/// `None` leaves a field unchanged, `Some(None)` clears it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EditMessage {
    pub key: MessageKey,
    pub rev: Rev,
    /// Sent with the token of its author. Its text loses against every text of the backend.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub by_author: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<Content>,
    #[serde(
        default,
        with = "double_option",
        skip_serializing_if = "Option::is_none"
    )]
    pub metadata: Option<Option<Metadata>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub if_match: Option<IfMatch>,
    pub accepted_at: Millis,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteMessage {
    pub key: MessageKey,
    pub rev: Rev,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub if_match: Option<IfMatch>,
    pub accepted_at: Millis,
}

/// Adds a reaction, or removes it. The revision is one of the chat; that of the message stays.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetReaction {
    pub key: MessageKey,
    pub reaction: Reaction,
    pub state: State,
    pub rev: Rev,
    pub accepted_at: Millis,
}

/// Messages whose current rows are to be indexed. The command contains only keys, so the queue
/// stays small.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IndexRows {
    pub rows: Vec<MessageKey>,
    /// The sum of `RowToIndex::bytes`. It limits how many commands are indexed together.
    pub bytes: usize,
    /// Whether the rows wait in `Queue::BulkIndexing`.
    pub is_bulk: bool,
    /// When the oldest change of these rows was accepted.
    pub accepted_at: Millis,
}

/// The queues for commands. `name` is the name in logs and metrics, and that of the queue in the
/// broker, except for `Messages`: see `message_queues`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, VariantNames)]
pub enum Queue {
    #[strum(serialize = "chat.chats")]
    Chats,
    #[strum(serialize = "chat.messages")]
    Messages,
    #[strum(serialize = "chat.indexing")]
    Indexing,
    /// Changes above the indexing rate of their author or application.
    #[strum(serialize = "chat.indexing.bulk")]
    BulkIndexing,
}

impl Queue {
    pub const ALL: [Self; 4] = [
        Self::Chats,
        Self::Messages,
        Self::Indexing,
        Self::BulkIndexing,
    ];

    pub const fn is_for_index(self) -> bool {
        matches!(self, Self::Indexing | Self::BulkIndexing)
    }

    pub const fn name(self) -> &'static str {
        Self::VARIANTS[self as usize]
    }
}

/// The broker's queues for the messages of a partition: `chat.messages.3` and, for what an
/// application sends beyond a fair rate, `chat.messages.3.bulk`.
pub fn message_queues(partition: u32) -> [&'static str; 2] {
    static NAMES: LazyLock<Vec<[String; 2]>> = LazyLock::new(|| {
        let name = Queue::Messages.name();
        let names = |partition| ["", ".bulk"].map(|end| format!("{name}.{partition}{end}"));
        Partitions::MAX.all().map(names).collect()
    });
    NAMES[partition as usize].each_ref().map(String::as_str)
}

/// The queue for commands whose own queue did not exist when they were published.
pub const UNROUTED: &str = "chat.unrouted";
/// The suspect queue: commands that may have crashed their worker are processed here one at a time.
pub const SUSPECT: &str = "chat.suspect";
/// The queue that keeps dead letters until an administrator handles them.
pub const DEAD: &str = "chat.dead";
/// The stream that keeps what was stored, for a database that loses it.
pub const JOURNAL: &str = "chat.journal";

impl Command {
    pub fn queue(&self) -> Queue {
        match self {
            Self::CreateChat(_) | Self::EditChat(_) | Self::DeleteChat(_) => Queue::Chats,
            Self::CreateMessage(_)
            | Self::EditMessage(_)
            | Self::DeleteMessage(_)
            | Self::SetReaction(_) => Queue::Messages,
            Self::IndexRows(command) if command.is_bulk => Queue::BulkIndexing,
            Self::IndexRows(_) => Queue::Indexing,
        }
    }

    /// About how much text a worker writes for this command.
    pub fn bytes(&self) -> usize {
        /// A row and a change in the log.
        const MEMBER_BYTES: usize = 200;
        let (content, metadata) = match self {
            Self::CreateChat(command) => {
                let metadata = command.metadata.as_ref().map(Metadata::as_str);
                return text_bytes([metadata]) + MEMBER_BYTES * command.members.len();
            }
            Self::EditChat(command) => (None, command.metadata.iter().flatten().next()),
            Self::CreateMessage(command) => (Some(&command.content), command.metadata.as_ref()),
            Self::EditMessage(command) => (
                command.content.as_ref(),
                command.metadata.iter().flatten().next(),
            ),
            Self::DeleteChat(_) | Self::DeleteMessage(_) => (None, None),
            Self::SetReaction(command) => return command.reaction.text_bytes(),
            Self::IndexRows(command) => return command.bytes,
        };
        text_bytes([content.map(Content::as_str), metadata.map(Metadata::as_str)])
    }

    /// The application that the command belongs to; `None` for index commands, which may span
    /// several.
    pub fn app(&self) -> Option<AppId> {
        match self {
            Self::CreateChat(command) => Some(command.key.app),
            Self::EditChat(command) => Some(command.key.app),
            Self::DeleteChat(command) => Some(command.key.app),
            Self::CreateMessage(command) => Some(command.key.chat.app),
            Self::EditMessage(command) => Some(command.key.chat.app),
            Self::DeleteMessage(command) => Some(command.key.chat.app),
            Self::SetReaction(command) => Some(command.key.chat.app),
            Self::IndexRows(_) => None,
        }
    }

    /// The condition of an edit or delete, if it has one, and the chat and revision that identify
    /// this command.
    pub fn condition(&self) -> Option<(ChatKey, Rev, &IfMatch)> {
        let (chat, rev, if_match) = match self {
            Self::EditChat(command) => (command.key, command.rev, &command.if_match),
            Self::DeleteChat(command) => (command.key, command.rev, &command.if_match),
            Self::EditMessage(command) => (command.key.chat, command.rev, &command.if_match),
            Self::DeleteMessage(command) => (command.key.chat, command.rev, &command.if_match),
            Self::CreateChat(_)
            | Self::CreateMessage(_)
            | Self::SetReaction(_)
            | Self::IndexRows(_) => return None,
        };
        Some((chat, rev, if_match.as_ref()?))
    }

    /// The same command without its condition, if it has one.
    pub fn without_condition(mut self) -> Self {
        match &mut self {
            Self::EditChat(EditChat { if_match, .. })
            | Self::DeleteChat(DeleteChat { if_match, .. })
            | Self::EditMessage(EditMessage { if_match, .. })
            | Self::DeleteMessage(DeleteMessage { if_match, .. }) => *if_match = None,
            Self::CreateChat(_)
            | Self::CreateMessage(_)
            | Self::SetReaction(_)
            | Self::IndexRows(_) => {}
        }
        self
    }

    pub fn accepted_at(&self) -> Millis {
        match self {
            Self::CreateChat(command) => command.accepted_at,
            Self::EditChat(command) => command.accepted_at,
            Self::DeleteChat(command) => command.accepted_at,
            Self::CreateMessage(command) => command.accepted_at,
            Self::EditMessage(command) => command.accepted_at,
            Self::DeleteMessage(command) => command.accepted_at,
            Self::SetReaction(command) => command.accepted_at,
            Self::IndexRows(command) => command.accepted_at,
        }
    }

    /// The users whose names the command stores.
    pub fn users(&self) -> Vec<User> {
        match self {
            Self::CreateChat(command) => command.members.keys().cloned().collect(),
            Self::CreateMessage(command) => Vec::from_iter(command.fixed.user()),
            Self::SetReaction(command) => vec![command.reaction.user.clone()],
            Self::EditChat(_)
            | Self::DeleteChat(_)
            | Self::EditMessage(_)
            | Self::DeleteMessage(_)
            | Self::IndexRows(_) => Vec::new(),
        }
    }

    pub fn kind(&self) -> &'static str {
        self.into()
    }
}

/// Why the bytes of a queued message are not a command.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum DecodeError {
    #[error("command version {0} is newer than {VERSION}")]
    Newer(u16),
    #[error("not a command: {0}")]
    Malformed(String),
}

pub fn encode(envelope: &Envelope) -> Vec<u8> {
    serde_json::to_vec(envelope).expect("every field of an envelope has a JSON form")
}

pub fn decode(bytes: &[u8]) -> Result<Envelope, DecodeError> {
    decode_versioned(bytes, |envelope: &Envelope| envelope.version)
}

/// Parses JSON that has a field `version`.
pub(crate) fn decode_versioned<T: DeserializeOwned>(
    bytes: &[u8],
    version_of: impl Fn(&T) -> u16,
) -> Result<T, DecodeError> {
    #[derive(Deserialize)]
    struct Version {
        version: u16,
    }
    // The text of the error itself may contain text that users wrote.
    let malformed = |error: serde_json::Error| {
        let (category, column) = (error.classify(), error.column());
        DecodeError::Malformed(format!("{category:?} error at column {column}"))
    };
    let parsed = match serde_json::from_slice::<T>(bytes) {
        Ok(parsed) if version_of(&parsed) <= VERSION => return Ok(parsed),
        other => other,
    };
    // A newer command may have a shape that this program cannot parse, so only its version is read.
    let Version { version } = serde_json::from_slice(bytes).map_err(malformed)?;
    if version > VERSION {
        Err(DecodeError::Newer(version))
    } else {
        parsed.map_err(malformed)
    }
}

/// Keeps "absent" and "null" apart in JSON.
mod double_option {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(crate) fn serialize<T: Serialize, S: Serializer>(
        value: &Option<Option<T>>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        value.as_ref().and_then(Option::as_ref).serialize(to)
    }

    pub(crate) fn deserialize<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<Option<T>>, D::Error> {
        Option::deserialize(from).map(Some)
    }
}

/// Why a command became a dead letter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum DeadLetterReason {
    Decode,
    /// The store refuses a value in the command.
    Refused,
    /// The store fails on the command, while it stores others.
    Failed,
    Collision,
    /// The database has no row for the application of the command.
    UnknownApplication,
}

impl DeadLetterReason {
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

#[cfg(test)]
mod tests;

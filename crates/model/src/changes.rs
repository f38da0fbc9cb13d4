//! Changes of chats and messages, and their places in the log of their application.

use crate::{AppId, Chat, Message, Millis, Number, Reaction, Rev, Role, Uid, User};
use serde::{Deserialize, Serialize};
use std::fmt;

/// A change of a chat, or of something in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    pub kind: ChangeKind,
    pub chat: Number,
    pub subject: Subject,
}

/// What has changed in a chat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    Chat,
    Message(Number),
    /// A member has joined (`Created`), was changed, or has left (`Deleted`).
    Member(ChangedMember),
    /// A reaction to this message was added (`Created`) or removed (`Deleted`).
    Reaction(Number, Reaction),
    /// Retention has removed the messages up to this number (`Deleted`).
    Truncation(Number),
}

/// A member right after a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangedMember {
    pub user: User,
    pub role: Role,
    pub muted: bool,
    /// Other users do not learn of this change.
    pub is_private: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    Created,
    Edited,
    Deleted,
}

/// A change at its place in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoggedChange {
    pub id: EventId,
    pub change: Change,
    /// When the transaction wrote it.
    pub noted_at: Millis,
}

/// Identifies a change in the log of an application: `48213-9f3a01c7`.
///
/// Positions have no holes. All changes of a transaction have the same random mark. It tells a
/// reader whether the change at its last position is still the one that it has seen: after a
/// restore, another one can be there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EventId {
    pub position: u64,
    pub mark: u32,
}

impl EventId {
    /// Before the first change.
    pub const START: Self = Self {
        position: 0,
        mark: 0,
    };

    /// `None` unless `text` is exactly what `Display` writes.
    pub fn parse(text: &str) -> Option<Self> {
        let (position, mark) = text.split_once('-')?;
        let id = Self {
            position: position.parse().ok()?,
            mark: u32::from_str_radix(mark, 16).ok()?,
        };
        (id.to_string() == text).then_some(id)
    }
}

impl fmt::Display for EventId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:08x}", self.position, self.mark)
    }
}

/// What has changed, as readers see it now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangedObject {
    Chat(Chat),
    Message(Message),
    Deleted(DeletedObject),
    Truncation {
        chat: Number,
        through: Number,
    },
    Member {
        chat: Number,
        member: ChangedMember,
    },
    Reaction {
        chat: Number,
        message: Number,
        reaction: Reaction,
        /// The reactions of the message with this emoji.
        count: u64,
    },
}

/// What is left of a chat or message that was deleted, or whose chat or application was.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeletedObject {
    pub chat: Number,
    /// `None` if this is the chat itself.
    pub message: Option<Number>,
    pub uid: Uid,
    pub rev: Rev,
}

impl ChangedObject {
    /// The numbers of the chat and the message, as in `Change`. `None` for anything else.
    pub fn numbers(&self) -> Option<(Number, Option<Number>)> {
        match self {
            Self::Chat(chat) => Some((chat.number, None)),
            Self::Message(message) => Some((message.chat, Some(message.number))),
            Self::Deleted(deleted) => Some((deleted.chat, deleted.message)),
            Self::Member { .. } | Self::Reaction { .. } | Self::Truncation { .. } => None,
        }
    }

    /// The user whose profile is shown with this.
    pub fn shown_user(&self) -> Option<User> {
        match self {
            Self::Message(message) => message.author(),
            Self::Member { member, .. } => Some(member.user.clone()),
            Self::Chat(_) | Self::Deleted(_) | Self::Reaction { .. } | Self::Truncation { .. } => {
                None
            }
        }
    }

    /// The chat to which this belongs.
    pub fn chat(&self) -> Number {
        match self {
            Self::Chat(chat) => chat.number,
            Self::Message(message) => message.chat,
            Self::Deleted(deleted) => deleted.chat,
            Self::Member { chat, .. }
            | Self::Reaction { chat, .. }
            | Self::Truncation { chat, .. } => *chat,
        }
    }
}

/// Something that only those are told who listen at the moment. It is not stored, and can be lost.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Signal {
    pub app: AppId,
    pub chat: Number,
    pub user: User,
    pub kind: SignalKind,
    /// Only the streams of the user get it, not those of the whole chat.
    pub is_private: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SignalKind {
    /// The user has read the chat up to this message.
    Read { through: Number },
    /// The user is writing a message.
    Typing,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_id_parses_back_and_other_texts_do_not_parse() {
        for (position, mark) in [(0, 0), (48_213, 0x9f3a_01c7), (u64::MAX, 1)] {
            let id = EventId { position, mark };
            assert_eq!(EventId::parse(&id.to_string()), Some(id));
        }
        for text in [
            "",
            "7",
            "7-",
            "-00000001",
            "7-1",
            "07-00000001",
            "+7-00000001",
            "7-0000000A",
            "7-+0000001",
            "7-00000001 ",
            "18446744073709551616-00000001",
        ] {
            assert_eq!(EventId::parse(text), None, "{text}");
        }
    }
}

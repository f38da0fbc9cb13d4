//! The names of events.

use crate::{Change, ChangeKind, ChangedObject, DeletedObject, Subject};
use EventName::*;
use strum::{EnumString, IntoStaticStr, VariantNames};

#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, EnumString, IntoStaticStr, VariantNames,
)]
pub enum EventName {
    #[strum(serialize = "chat.created")]
    ChatCreated,
    #[strum(serialize = "chat.edited")]
    ChatEdited,
    #[strum(serialize = "chat.deleted")]
    ChatDeleted,
    #[strum(serialize = "chat.truncated")]
    ChatTruncated,
    #[strum(serialize = "message.created")]
    MessageCreated,
    #[strum(serialize = "message.edited")]
    MessageEdited,
    #[strum(serialize = "message.deleted")]
    MessageDeleted,
    #[strum(serialize = "member.joined")]
    MemberJoined,
    #[strum(serialize = "member.changed")]
    MemberChanged,
    #[strum(serialize = "member.left")]
    MemberLeft,
    #[strum(serialize = "reaction.added")]
    ReactionAdded,
    #[strum(serialize = "reaction.removed")]
    ReactionRemoved,
    /// Only for webhooks. It is not in the log.
    #[strum(serialize = "message.unread")]
    MessageUnread,
}

/// For each `ChangeKind`.
type Names = [EventName; 3];
const OF_CHAT: Names = [ChatCreated, ChatEdited, ChatDeleted];
const OF_MESSAGE: Names = [MessageCreated, MessageEdited, MessageDeleted];
const OF_MEMBER: Names = [MemberJoined, MemberChanged, MemberLeft];
const OF_REACTION: Names = [ReactionAdded, ReactionAdded, ReactionRemoved];

impl EventName {
    pub const ALL: &[&str] = Self::VARIANTS;

    pub fn of_change(change: &Change) -> Self {
        let names = match change.subject {
            Subject::Chat => OF_CHAT,
            Subject::Message(_) => OF_MESSAGE,
            Subject::Member(_) => OF_MEMBER,
            Subject::Reaction(..) => OF_REACTION,
            Subject::Truncation(_) => return Self::ChatTruncated,
        };
        names[change.kind as usize]
    }

    pub fn of_object(kind: ChangeKind, object: &ChangedObject) -> Self {
        let names = match object {
            ChangedObject::Chat(_)
            | ChangedObject::Deleted(DeletedObject { message: None, .. }) => OF_CHAT,
            ChangedObject::Message(_) | ChangedObject::Deleted(_) => OF_MESSAGE,
            ChangedObject::Member { .. } => OF_MEMBER,
            ChangedObject::Reaction { .. } => OF_REACTION,
            ChangedObject::Truncation { .. } => return Self::ChatTruncated,
        };
        names[kind as usize]
    }

    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

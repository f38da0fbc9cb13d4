//! What clients can ask for, how much that adds to the usage, and the command that carries it out.
//!
//! The JSON of a new chat or message is the fingerprint of its request. Absent fields are left out,
//! so that a field can be added without changing the fingerprints of earlier requests.

use model::command::{
    Command, CreateChat, CreateMessage, DeleteChat, DeleteMessage, EditChat, EditMessage,
    SetReaction,
};
use model::{
    Accepted, AppId, Chat, ChatKey, Content, ExternalKey, FieldRevs, Fingerprint, FixedFields,
    IfMatch, Member, Message, Metadata, Millis, Name, Number, Reaction, RetentionDays, Rev, Role,
    State, Uid, Usage, User, text_bytes,
};
use serde::Serialize;
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct NewChat {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<Name>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Metadata>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub hide_members: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retention_days: Option<RetentionDays>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub external_key: Option<ExternalKey>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub members: BTreeMap<User, Role>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NewMessage {
    pub content: Content,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Metadata>,
    pub fixed: FixedFields,
    /// The ids of uploads. A fingerprint has only their number: a repetition may upload them again.
    #[serde(skip_serializing_if = "Vec::is_empty", serialize_with = "length")]
    pub files: Vec<Uid>,
    /// The user who sends it; `None`: the backend.
    #[serde(skip)]
    pub sender: Option<User>,
    /// The original time of an imported message. A time that is up to five minutes in the future
    /// becomes the current one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub created_at: Option<Millis>,
}

/// `None` leaves a field unchanged, `Some(None)` clears it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChatEdit {
    pub name: Option<Option<Name>>,
    pub retention_days: Option<Option<RetentionDays>>,
    pub metadata: Option<Option<Metadata>>,
}

/// `None` leaves a field unchanged, `Some(None)` clears it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MessageEdit {
    /// Sent with the token of the author.
    pub by_author: bool,
    pub content: Option<Content>,
    pub metadata: Option<Option<Metadata>>,
}

pub(crate) enum NewObject {
    Chat(AppId, NewChat),
    Message(ChatKey, NewMessage),
}

/// An edit or delete of a chat or message.
pub(crate) struct ObjectChange {
    pub(crate) target: Target,
    pub(crate) modification: Modification,
    pub(crate) if_match: Option<IfMatch>,
}

/// The chat or message that is edited or deleted.
#[derive(Clone, Copy)]
pub(crate) struct Target {
    /// The chat itself, or that of the message.
    pub(crate) chat: ChatKey,
    pub(crate) number: Number,
    pub(crate) uid: Uid,
}

#[derive(PartialEq, Eq)]
pub(crate) enum Modification {
    EditChat(ChatEdit),
    DeleteChat,
    EditMessage(MessageEdit),
    DeleteMessage,
    SetReaction(Reaction, State),
}

impl NewChat {
    pub const MAX_MEMBERS: usize = 100;

    pub(crate) fn usage(&self) -> Usage {
        let Self {
            name,
            metadata,
            hide_members: _,
            retention_days: _,
            external_key,
            members,
        } = self;
        let key = text_bytes([external_key.as_ref().map(ExternalKey::as_str)]);
        let members: usize = members.keys().map(Member::text_bytes).sum();
        Usage {
            chats: 1,
            messages: 0,
            bytes: (chat_bytes(name, metadata) + key + members) as u64,
        }
    }
}

impl NewMessage {
    pub(crate) fn usage(&self) -> Usage {
        let Self {
            content,
            metadata,
            fixed,
            files: _,
            sender: _,
            created_at: _,
        } = self;
        Usage {
            chats: 0,
            messages: 1,
            bytes: Message::text_bytes(Some(content), metadata.as_ref(), fixed) as u64,
        }
    }
}

impl ChatEdit {
    /// How much longer the edit makes the texts of the chat.
    pub(crate) fn added_to(&self, chat: &Chat) -> Usage {
        let name = self.name.as_ref().unwrap_or(&chat.name);
        let metadata = self.metadata.as_ref().unwrap_or(&chat.metadata);
        growth(
            chat_bytes(&chat.name, &chat.metadata),
            chat_bytes(name, metadata),
        )
    }
}

impl MessageEdit {
    /// How much longer the edit makes the message.
    pub(crate) fn added_to(&self, message: &Message) -> Usage {
        let bytes =
            |(content, metadata)| Message::text_bytes(Some(content), metadata, &message.fixed);
        let before = (&message.content, message.metadata.as_ref());
        growth(bytes(before), bytes(self.applied_to(message)))
    }

    pub(crate) fn would_empty(&self, message: &Message) -> bool {
        let (content, metadata) = self.applied_to(message);
        message.fixed.files.is_none() && Message::would_be_empty(content, metadata)
    }

    fn applied_to<'a>(&'a self, message: &'a Message) -> (&'a Content, Option<&'a Metadata>) {
        let content = self.content.as_ref().unwrap_or(&message.content);
        let metadata = self.metadata.as_ref().unwrap_or(&message.metadata);
        (content, metadata.as_ref())
    }
}

impl NewObject {
    /// `retried`: an earlier request with the same idempotency key has taken the number.
    pub(crate) fn into_command(
        self,
        Accepted { number, uid, .. }: Accepted,
        fingerprint: Option<Fingerprint>,
        late: bool,
        accepted_at: Millis,
    ) -> Command {
        match self {
            Self::Chat(app, new) => Command::CreateChat(CreateChat {
                key: app.chat(number),
                uid,
                fingerprint,
                name: new.name,
                metadata: new.metadata,
                hide_members: new.hide_members,
                retention_days: new.retention_days,
                external_key: new.external_key,
                members: new.members,
                accepted_at,
            }),
            Self::Message(chat, new) => Command::CreateMessage(CreateMessage {
                key: chat.message(number),
                uid,
                fingerprint,
                content: new.content,
                metadata: new.metadata,
                fixed: new.fixed,
                created_at: new.created_at.map_or(accepted_at, |at| at.min(accepted_at)),
                accepted_at,
                late,
            }),
        }
    }
}

impl ObjectChange {
    pub(crate) fn into_command(self, rev: Rev, accepted_at: Millis) -> Command {
        let (chat, if_match) = (self.target.chat, self.if_match);
        match self.modification {
            Modification::EditChat(ChatEdit {
                name,
                retention_days,
                metadata,
            }) => Command::EditChat(EditChat {
                key: chat,
                rev,
                name,
                retention_days,
                metadata,
                if_match,
                accepted_at,
            }),
            Modification::DeleteChat => Command::DeleteChat(DeleteChat {
                key: chat,
                rev,
                if_match,
                accepted_at,
            }),
            Modification::EditMessage(edit) => Command::EditMessage(EditMessage {
                key: chat.message(self.target.number),
                rev,
                by_author: edit.by_author,
                content: edit.content,
                metadata: edit.metadata,
                if_match,
                accepted_at,
            }),
            Modification::SetReaction(reaction, state) => Command::SetReaction(SetReaction {
                key: chat.message(self.target.number),
                reaction,
                state,
                rev,
                accepted_at,
            }),
            Modification::DeleteMessage => Command::DeleteMessage(DeleteMessage {
                key: chat.message(self.target.number),
                rev,
                if_match,
                accepted_at,
            }),
        }
    }
}

/// The revisions that an object has at least, once an edit of these fields is applied to it.
pub(crate) fn edited_revs(rev: Rev, edits_text: bool, edits_metadata: bool) -> FieldRevs {
    let rev_if = |is_edited| if is_edited { rev } else { Rev::CREATED };
    FieldRevs {
        text: rev_if(edits_text),
        metadata: rev_if(edits_metadata),
    }
}

fn length<S: serde::Serializer>(ids: &[Uid], to: S) -> Result<S::Ok, S::Error> {
    ids.len().serialize(to)
}

fn chat_bytes(name: &Option<Name>, metadata: &Option<Metadata>) -> usize {
    let metadata = metadata.as_ref().map(Metadata::as_str);
    text_bytes([name.as_ref().map(Name::as_str), metadata])
}

pub(crate) fn growth(bytes_before: usize, bytes_after: usize) -> Usage {
    Usage {
        bytes: bytes_after.saturating_sub(bytes_before) as u64,
        ..Usage::default()
    }
}

//! Events: their names and their data, which are the same in pages, streams and webhooks.

use crate::chat::{Chat, DeletedChat};
use crate::json::Json;
use crate::member::{ChatMember, ReadPosition};
use crate::message::DeletedMessage;
use crate::{ChangedMember, ChangedReaction, MessageWithUsers, TruncatedChat, Users};
use model::{ChangeKind, ChangedObject, DeletedObject, Signal, SignalKind};
use serde::{Deserialize, Serialize};

/// Changes that follow each other, in the order in which they were stored.
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct EventPage {
    #[cfg_attr(feature = "schema", schema(schema_with = crate::schema::events))]
    pub data: Vec<Event>,
    /// `after` of the next request.
    pub next: String,
    /// If true, changes are missing before `next`: read the lists again, then continue after it.
    pub reset: bool,
}

/// A change of a chat, or of something in it.
#[derive(Debug, Deserialize, Serialize)]
pub struct Event {
    pub id: String,
    /// Like `message.created`.
    pub event: String,
    pub data: Json,
}

/// The chat or message as it is now, or what else has changed. `users` has the profile of
/// `ChangedObject::shown_user`. `is_masked`: without what only the backend and that user may see.
pub fn event_data(kind: ChangeKind, object: &ChangedObject, users: Users, is_masked: bool) -> Json {
    match object.clone() {
        ChangedObject::Chat(chat) => Json::of(&Chat::from(chat)),
        ChangedObject::Message(message) => Json::of(&MessageWithUsers {
            message: message.into(),
            users,
        }),
        ChangedObject::Member { chat, member } if kind == ChangeKind::Deleted => {
            Json::of(&ChatMember::new(chat, member.user))
        }
        ChangedObject::Member { chat, member } => Json::of(&ChangedMember {
            member: ChatMember::new(chat, member.user),
            role: member.role.into(),
            muted: (!is_masked).then_some(member.muted),
            users,
        }),
        ChangedObject::Reaction {
            chat,
            message,
            reaction,
            count,
        } => Json::of(&ChangedReaction {
            chat_number: chat.get(),
            message_number: message.get(),
            emoji: reaction.emoji.as_str().to_owned(),
            user: (!is_masked).then(|| reaction.user.into()),
            count,
        }),
        ChangedObject::Truncation { chat, through } => Json::of(&TruncatedChat {
            chat_number: chat.get(),
            through: through.get(),
        }),
        ChangedObject::Deleted(object) => deleted_data(&object),
    }
}

/// The name and the data of the event that passes on a signal.
pub fn signal_event(signal: &Signal) -> (&'static str, Json) {
    let member = ChatMember::new(signal.chat, signal.user.clone());
    match signal.kind {
        SignalKind::Read { through } => {
            let position = ReadPosition {
                member,
                read_through: through.get(),
            };
            ("read", Json::of(&position))
        }
        SignalKind::Typing => ("typing", Json::of(&member)),
    }
}

fn deleted_data(object: &DeletedObject) -> Json {
    let (chat, id, rev) = (object.chat.get(), object.uid.to_string(), object.rev.get());
    match object.message {
        None => Json::of(&DeletedChat {
            number: chat,
            id,
            rev,
        }),
        Some(message) => Json::of(&DeletedMessage {
            number: message.get(),
            id,
            chat_number: chat,
            rev,
        }),
    }
}

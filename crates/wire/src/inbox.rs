//! The chats of a user.

use crate::{Chat, Cursor, Json, Message, OpenEnum, Role, Users};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Inbox {
    pub data: Vec<InboxEntry>,
    #[cfg_attr(feature = "schema", schema(schema_with = crate::schema::cursor))]
    pub next: Option<Cursor>,
    pub users: Users,
}

/// A chat as one of its members sees it.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct InboxEntry {
    #[serde(flatten)]
    pub chat: Chat,
    #[cfg_attr(feature = "schema", schema(value_type = Role))]
    pub role: OpenEnum<Role>,
    pub muted: bool,
    /// Up to three other members, to name a direct chat. Empty if the user may not see them.
    pub others: Vec<String>,
    pub last_message: Option<Message>,
    /// The number of the last message that the user has read; 0 if none.
    pub read_through: u64,
    /// The messages of others after that one; 100 means 100 or more.
    #[cfg_attr(feature = "schema", schema(maximum = 100))]
    pub unread: u64,
}

impl From<model::InboxEntry> for InboxEntry {
    fn from(entry: model::InboxEntry) -> Self {
        let model::InboxEntry {
            chat,
            role,
            muted,
            others,
            last_message,
            read_through,
            unread,
        } = entry;
        Self {
            chat: chat.into(),
            role: role.into(),
            muted,
            others: others.into_iter().map(String::from).collect(),
            last_message: last_message.map(Message::from),
            read_through,
            unread,
        }
    }
}

/// serde cannot flatten a type that contains raw JSON, so the object is parsed twice.
impl<'de> Deserialize<'de> for InboxEntry {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct Own {
            role: OpenEnum<Role>,
            muted: bool,
            others: Vec<String>,
            last_message: Option<Message>,
            read_through: u64,
            unread: u64,
        }
        let json = Json::deserialize(from)?;
        let own: Own = serde_json::from_str(json.as_str()).map_err(Error::custom)?;
        Ok(Self {
            chat: serde_json::from_str(json.as_str()).map_err(Error::custom)?,
            role: own.role,
            muted: own.muted,
            others: own.others,
            last_message: own.last_message,
            read_through: own.read_through,
            unread: own.unread,
        })
    }
}

/// One chat of an inbox, and the profiles of those whom it names.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct InboxEntryWithUsers {
    #[serde(flatten)]
    pub entry: InboxEntry,
    pub users: Users,
}

/// What a user has not read, without muted chats. 100 means 100 or more.
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Unread {
    #[cfg_attr(feature = "schema", schema(maximum = 100))]
    pub chats: u64,
    #[cfg_attr(feature = "schema", schema(maximum = 100))]
    pub messages: u64,
}

impl From<model::Unread> for Unread {
    fn from(model::Unread { chats, messages }: model::Unread) -> Self {
        Self { chats, messages }
    }
}

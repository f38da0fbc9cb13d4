//! Messages: as the server shows them, and as a client sends them.

use crate::json::Json;
use crate::{File, ReactionCount, Users};
use model::Number;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Message {
    #[cfg_attr(feature = "schema", schema(schema_with = crate::schema::number))]
    pub number: u64,
    #[cfg_attr(feature = "schema", schema(format = "uuid"))]
    pub id: String,
    #[cfg_attr(feature = "schema", schema(schema_with = crate::schema::number))]
    pub chat_number: u64,
    pub content: String,
    pub author: Option<String>,
    #[cfg_attr(feature = "schema", schema(value_type = Option<Map<String, Value>>))]
    pub metadata: Option<Json>,
    #[cfg_attr(feature = "schema", schema(schema_with = crate::schema::maybe_number))]
    pub reply_to: Option<u64>,
    #[serde(default)]
    pub files: Vec<File>,
    /// It changes without an event.
    #[serde(default)]
    pub replies_count: u64,
    /// The most frequent first, at most 50.
    #[serde(default)]
    pub reactions: Vec<ReactionCount>,
    pub rev: u64,
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub created_at: String,
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub updated_at: String,
}

impl From<model::Message> for Message {
    #[deny(unused_variables)]
    fn from(message: model::Message) -> Self {
        let model::Message {
            number,
            uid,
            chat,
            content,
            metadata,
            fixed:
                model::FixedFields {
                    author,
                    reply_to,
                    files,
                },
            counts: model::MessageCounts { replies, reactions },
            rev,
            created_at,
            stored_at: _,
            accepted_at: _,
            updated_at,
            field_revs: _,
            content_revs: _,
        } = message;
        Self {
            number: number.get(),
            id: uid.to_string(),
            chat_number: chat.get(),
            content: content.into(),
            author: author.map(String::from),
            metadata: metadata.map(Json::from),
            reply_to: reply_to.map(Number::get),
            files: files
                .iter()
                .flat_map(model::Files::list)
                .map(File::from)
                .collect(),
            replies_count: replies,
            reactions: reactions
                .into_iter()
                .map(|(emoji, count)| ReactionCount {
                    emoji: emoji.as_str().to_owned(),
                    count,
                })
                .collect(),
            rev: rev.get(),
            created_at: created_at.to_rfc3339(),
            updated_at: updated_at.to_rfc3339(),
        }
    }
}

#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct MessageList {
    pub data: Vec<Message>,
    /// `after` (or `before`) of the next page; null on the last page.
    pub next: Option<u64>,
    /// The highest number up to which no further messages can appear; at least `after`.
    #[serde(default)]
    pub complete_through: u64,
    #[serde(default)]
    pub users: Users,
    /// The emoji with which the user has reacted, by the number of the message. Empty without a user token.
    #[serde(default)]
    pub my_reactions: BTreeMap<String, Vec<String>>,
}

/// A message, and the profile of its author.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct MessageWithUsers {
    #[serde(flatten)]
    pub message: Message,
    pub users: Users,
}

/// A message and the token of its application.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct AdminMessage {
    pub application_token: String,
    #[serde(flatten)]
    pub message: Message,
}

impl From<(model::Token, model::Message)> for AdminMessage {
    fn from((token, message): (model::Token, model::Message)) -> Self {
        Self {
            application_token: token.as_str().to_owned(),
            message: message.into(),
        }
    }
}

#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DeletedMessage {
    #[cfg_attr(feature = "schema", schema(schema_with = crate::schema::number))]
    pub number: u64,
    #[cfg_attr(feature = "schema", schema(format = "uuid"))]
    pub id: String,
    #[cfg_attr(feature = "schema", schema(schema_with = crate::schema::number))]
    pub chat_number: u64,
    pub rev: u64,
}

#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct MessageStatus {
    pub status: Status,
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub accepted_at: Option<String>,
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub stored_at: Option<String>,
    /// Whether a search can find this `rev` now.
    pub searchable: bool,
    pub rev: u64,
}

#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Status {
    Processing,
    Stored,
    Deleted,
    Voided,
}

/// The request that creates a message. An export contains it whole, and an import derives
/// idempotency keys from its JSON: do not reorder its fields, and leave out those that are absent.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct NewMessage {
    pub content: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Json>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reply_to: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub created_at: Option<String>,
    /// The ids of uploads.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<String>,
}

impl NewMessage {
    /// A message that has nothing but its text.
    pub fn text(content: impl Into<String>) -> Self {
        Self {
            content: content.into(),
            author: None,
            metadata: None,
            reply_to: None,
            created_at: None,
            files: Vec::new(),
        }
    }
}

/// The request that creates a copy of the message, without its files.
impl From<Message> for NewMessage {
    #[deny(unused_variables)]
    fn from(message: Message) -> Self {
        // The server assigns the fields that are left out.
        let Message {
            number: _,
            id: _,
            chat_number: _,
            content,
            author,
            metadata,
            reply_to,
            files: _,
            replies_count: _,
            reactions: _,
            rev: _,
            created_at,
            updated_at: _,
        } = message;
        Self {
            content,
            author,
            metadata,
            reply_to,
            created_at: Some(created_at),
            files: Vec::new(),
        }
    }
}

/// The fields of a message to change.
#[derive(Debug, Serialize)]
pub struct MessageEdit {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content: Option<String>,
    /// `null` removes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Json>,
}

//! Chats.

use crate::json::Json;
use serde::{Deserialize, Serialize};

#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Chat {
    #[cfg_attr(feature = "schema", schema(schema_with = crate::schema::number))]
    pub number: u64,
    #[cfg_attr(feature = "schema", schema(format = "uuid"))]
    pub id: String,
    /// The key with which the chat was created.
    pub key: Option<String>,
    pub name: Option<String>,
    #[cfg_attr(feature = "schema", schema(value_type = Option<Map<String, Value>>))]
    pub metadata: Option<Json>,
    /// Whether only moderators see the other members.
    #[serde(default)]
    pub hide_members: bool,
    /// Messages are removed this many days after they were accepted. Null: as in the application.
    pub retention_days: Option<u32>,
    /// The messages up to this number were removed because of their age; 0 if none was.
    #[serde(default)]
    pub truncated_through: u64,
    pub messages_count: u64,
    #[serde(default)]
    pub members_count: u64,
    /// The highest `created_at` of its messages; without any, its own.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub active_at: String,
    pub rev: u64,
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub created_at: String,
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub updated_at: String,
}

impl From<model::Chat> for Chat {
    fn from(chat: model::Chat) -> Self {
        let model::Chat {
            number,
            uid,
            external_key,
            name,
            metadata,
            hide_members,
            retention_days,
            retention_rev: _,
            truncated_through,
            messages_count,
            members_count,
            active_at,
            rev,
            created_at,
            updated_at,
            field_revs: _,
        } = chat;
        Self {
            number: number.get(),
            id: uid.to_string(),
            key: external_key.map(String::from),
            name: name.map(String::from),
            metadata: metadata.map(Json::from),
            hide_members,
            retention_days: retention_days.map(model::RetentionDays::get),
            truncated_through,
            messages_count,
            members_count,
            active_at: active_at.to_rfc3339(),
            rev: rev.get(),
            created_at: created_at.to_rfc3339(),
            updated_at: updated_at.to_rfc3339(),
        }
    }
}

/// A chat and the token of its application.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct AdminChat {
    pub application_token: String,
    #[serde(flatten)]
    pub chat: Chat,
}

impl From<(model::Token, model::Chat)> for AdminChat {
    fn from((token, chat): (model::Token, model::Chat)) -> Self {
        Self {
            application_token: token.as_str().to_owned(),
            chat: chat.into(),
        }
    }
}

#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct DeletedChat {
    #[cfg_attr(feature = "schema", schema(schema_with = crate::schema::number))]
    pub number: u64,
    #[cfg_attr(feature = "schema", schema(format = "uuid"))]
    pub id: String,
    pub rev: u64,
}

/// A chat whose oldest messages were removed.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct TruncatedChat {
    #[cfg_attr(feature = "schema", schema(schema_with = crate::schema::number))]
    pub chat_number: u64,
    /// No message up to this number is left.
    pub through: u64,
}

/// The request that creates a chat.
#[derive(Debug, Default, PartialEq, Serialize)]
pub struct NewChat {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Json>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub hide_members: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retention_days: Option<u32>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub members: Vec<String>,
}

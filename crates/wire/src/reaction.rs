//! Reactions to messages.

use crate::Users;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ReactionCount {
    pub emoji: String,
    pub count: u64,
}

/// Who has reacted, and how.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Reaction {
    pub emoji: String,
    pub user: String,
}

impl From<model::Reaction> for Reaction {
    fn from(model::Reaction { emoji, user }: model::Reaction) -> Self {
        Self {
            emoji: emoji.as_str().to_owned(),
            user: user.into(),
        }
    }
}

#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ReactionList {
    pub data: Vec<Reaction>,
    /// `after` of the next page; null on the last page.
    pub next: Option<String>,
    pub users: Users,
}

/// A reaction that was added or removed.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ChangedReaction {
    #[cfg_attr(feature = "schema", schema(schema_with = crate::schema::number))]
    pub chat_number: u64,
    #[cfg_attr(feature = "schema", schema(schema_with = crate::schema::number))]
    pub message_number: u64,
    pub emoji: String,
    /// Null if the chat has `hide_members` and the caller may not see this user.
    pub user: Option<String>,
    /// How many reactions with this emoji the message has now.
    pub count: u64,
}

/// A reaction of one user.
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct UserReaction {
    #[cfg_attr(feature = "schema", schema(schema_with = crate::schema::number))]
    pub chat_number: u64,
    #[cfg_attr(feature = "schema", schema(schema_with = crate::schema::number))]
    pub message_number: u64,
    pub emoji: String,
}

impl From<(model::MessageKey, model::Emoji)> for UserReaction {
    fn from((message, emoji): (model::MessageKey, model::Emoji)) -> Self {
        Self {
            chat_number: message.chat.number.get(),
            message_number: message.number.get(),
            emoji: emoji.as_str().to_owned(),
        }
    }
}

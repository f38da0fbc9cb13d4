//! The users of an application: their tokens, their chats, and how far they have read.

use crate::chat::Chat;
use crate::message::Message;
use serde::{Deserialize, Serialize};

/// A user who can read and write a chat.
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Member {
    pub user: String,
    /// The number of the last message that the user has read; 0 if none.
    pub read_through: u64,
}

impl From<model::Member> for Member {
    fn from(member: model::Member) -> Self {
        let model::Member { user, read_through } = member;
        Self {
            user: user.into(),
            read_through,
        }
    }
}

/// A chat as one of its members sees it.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct MemberChat {
    #[serde(flatten)]
    pub chat: Chat,
    pub last_message: Option<Message>,
    /// The number of the last message that the user has read; 0 if none.
    pub read_through: u64,
    /// The messages of others after that one; 100 means 100 or more.
    #[cfg_attr(feature = "schema", schema(maximum = 100))]
    pub unread: u64,
}

impl From<model::MemberChat> for MemberChat {
    fn from(member_chat: model::MemberChat) -> Self {
        let model::MemberChat {
            chat,
            last_message,
            read_through,
            unread,
        } = member_chat;
        Self {
            chat: chat.into(),
            last_message: last_message.map(Message::from),
            read_through,
            unread,
        }
    }
}

#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ChatMember {
    #[cfg_attr(feature = "schema", schema(schema_with = crate::schema::number))]
    pub chat_number: u64,
    pub user: String,
}

impl ChatMember {
    pub(crate) fn new(chat: model::Number, user: model::User) -> Self {
        Self {
            chat_number: chat.get(),
            user: user.into(),
        }
    }
}

/// How far a member has read a chat.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ReadPosition {
    #[serde(flatten)]
    pub member: ChatMember,
    #[cfg_attr(feature = "schema", schema(schema_with = crate::schema::number))]
    pub read_through: u64,
}

/// A token with which a user sends requests.
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct UserToken {
    /// A JSON Web Token. Its claims are `aud`, the token of the application, `sub`, the user, and `exp`.
    pub token: String,
    pub user: String,
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub expires_at: String,
}

/// The request that issues a token.
#[derive(Debug, Serialize)]
pub struct NewUserToken {
    pub user: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<u64>,
}

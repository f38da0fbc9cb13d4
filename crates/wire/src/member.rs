//! The users of an application: their tokens, their roles, and how far they have read.

use crate::{Json, OpenEnum, Profile, Users};
use serde::{Deserialize, Serialize};
use strum::AsRefStr;

/// A reader can only read. A member can also write. A moderator can also delete the messages of others, and silence or remove them.
#[derive(Clone, Copy, Debug, Deserialize, Serialize, AsRefStr)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Role {
    Reader,
    Member,
    Moderator,
}

impl From<model::Role> for OpenEnum<Role> {
    fn from(role: model::Role) -> Self {
        Self::Known(match role {
            model::Role::Reader => Role::Reader,
            model::Role::Member => Role::Member,
            model::Role::Moderator => Role::Moderator,
        })
    }
}

/// A user who can access a chat, with the fields of the profile.
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Member {
    pub user: String,
    #[cfg_attr(feature = "schema", schema(value_type = Role))]
    pub role: OpenEnum<Role>,
    /// The number of the last message that the user has read; 0 if none.
    pub read_through: u64,
    /// Null for other users.
    pub muted: Option<bool>,
    pub name: Option<String>,
    pub image: Option<String>,
    #[cfg_attr(feature = "schema", schema(value_type = Option<Map<String, Value>>))]
    pub metadata: Option<Json>,
}

impl Member {
    pub fn new(member: model::Member, profile: model::Profile, shows_muted: bool) -> Self {
        let model::Member {
            user,
            role,
            read_through,
            muted,
        } = member;
        let Profile {
            user,
            name,
            image,
            metadata,
        } = (user, profile).into();
        Self {
            user,
            role: role.into(),
            read_through,
            muted: shows_muted.then_some(muted),
            name,
            image,
            metadata,
        }
    }
}

/// The request that adds or changes a member.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct MemberEdit {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub read_through: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub muted: Option<bool>,
}

/// A member right after a change.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ChangedMember {
    #[serde(flatten)]
    pub member: ChatMember,
    #[cfg_attr(feature = "schema", schema(value_type = Role))]
    pub role: OpenEnum<Role>,
    /// Null for other users.
    pub muted: Option<bool>,
    pub users: Users,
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

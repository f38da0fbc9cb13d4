//! Users: their profiles, and their roles in chats.

use crate::objects::text_bytes;
use crate::{Image, Metadata, Name, User};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use strum::{EnumString, IntoStaticStr};

/// What a member may do in a chat. `ops::Actor::check` decides by it.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, EnumString, IntoStaticStr, Serialize, Deserialize,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Role {
    Reader,
    #[default]
    Member,
    Moderator,
}

impl Role {
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// A user who can access a chat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    pub user: User,
    pub role: Role,
    /// The number of the last message that the user has read; 0 if none.
    pub read_through: u64,
    pub muted: bool,
}

impl Member {
    /// The size of a member, as quotas count it.
    pub fn text_bytes(user: &User) -> usize {
        user.as_str().len()
    }
}

/// `None` leaves a field of a member unchanged, and gives a new member its default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MemberEdit {
    pub role: Option<Role>,
    pub read_through: Option<u64>,
    pub muted: Option<bool>,
}

/// What decides about the access of a member to a chat.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Membership {
    pub role: Role,
    /// The position in the log after which the user gets the events of the chat.
    pub since: u64,
    /// Also true until the chat is stored, because it is not known before.
    pub hide_members: bool,
    pub is_chat_deleted: bool,
}

impl Membership {
    /// Whether the user may learn who the other members are, and what they do.
    pub fn sees_members(self) -> bool {
        self.role == Role::Moderator || !self.hide_members
    }
}

/// How a user is shown. The default is that of a user without a profile.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Profile {
    pub name: Option<Name>,
    pub image: Option<Image>,
    pub metadata: Option<Metadata>,
}

/// The profiles of those of some users who have one.
pub type Profiles = BTreeMap<User, Profile>;

/// `None` leaves a field unchanged, `Some(None)` clears it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProfileEdit {
    pub name: Option<Option<Name>>,
    pub image: Option<Option<Image>>,
    pub metadata: Option<Option<Metadata>>,
}

impl Profile {
    /// The size of the profile of this user, as quotas count it. An empty one is not stored.
    pub fn text_bytes(&self, user: &User) -> usize {
        let Self {
            name,
            image,
            metadata,
        } = self;
        text_bytes([
            (*self != Self::default()).then_some(user.as_str()),
            name.as_ref().map(Name::as_str),
            image.as_ref().map(Image::as_str),
            metadata.as_ref().map(Metadata::as_str),
        ])
    }

    #[must_use]
    pub fn edited(self, edit: &ProfileEdit) -> Self {
        let ProfileEdit {
            name,
            image,
            metadata,
        } = edit.clone();
        Self {
            name: name.unwrap_or(self.name),
            image: image.unwrap_or(self.image),
            metadata: metadata.unwrap_or(self.metadata),
        }
    }
}

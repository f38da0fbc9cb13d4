//! Who may do what in an application.
//!
//! `Actor::check` decides, given the facts; it looks nothing up. A test compares its decisions with
//! the table in `docs/users.md`. The events that a user gets are selected in `live/memberships.rs`.

use model::error::{Error, Result};
use model::{Access, InvalidValue, MemberEdit, Membership, Message, Role, User};

/// As whom an authenticated caller acts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Actor<'a> {
    /// A key of the application. Administrators have write access.
    Application(Access),
    /// A user, with the membership in the chat that the request is for, if there is one.
    User(&'a User, Option<Membership>),
}

/// What a caller wants to do, with the facts that the decision needs.
#[derive(Clone, Copy, Debug)]
pub enum Action<'a> {
    /// Any request that may change something. The other actions are checked in addition.
    Write,
    /// Any request that is not meant for users, such as those for keys, profiles and webhooks.
    Manage,
    /// Any request for a chat. The other actions are checked in addition.
    UseChat,
    /// Send a message, type or react.
    Send,
    EditMessage(Authorship),
    DeleteMessage(Authorship),
    /// Send a message with a `created_at`.
    ImportMessage,
    /// See who else is in the chat.
    SeeMembers,
    /// Add or change a member, who has this role now.
    SetMember(&'a User, Option<Role>, MemberEdit),
    RemoveMember(&'a User, Option<Role>),
    /// See the chats of a user, the whole profile, and whether a chat is muted.
    SeeUser(&'a User),
    /// Report what a user has read, or that a user is typing.
    ActAsUser,
    /// Scores of a search depend on messages in all chats.
    SeeScores,
}

/// Who has written a message, as seen by the caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Authorship {
    Own,
    /// The caller's own message, whose text the backend has replaced.
    Redacted,
    Other,
}

impl Authorship {
    pub(crate) fn of(message: &Message, user: &User) -> Self {
        if message.fixed.author != Some(user.into()) {
            Self::Other
        } else if message.content_revs.is_set_by_backend() {
            Self::Redacted
        } else {
            Self::Own
        }
    }
}

impl<'a> Actor<'a> {
    /// Fails if this actor may not do that. What users cannot access looks to them as if it did not
    /// exist.
    pub fn check(self, action: Action<'_>) -> Result<()> {
        match (self, action) {
            (Self::Application(Access::Read), Action::Write) => {
                forbidden("this key can only read; send a key whose access is 'write'")
            }
            (Self::Application(_), Action::ActAsUser) => forbidden(
                "this needs the token of a user; with a key, set a read position by PUT ../members/{user}",
            ),
            (Self::Application(_), _) => Ok(()),
            (Self::User(..), Action::Write | Action::ActAsUser) => Ok(()),
            (Self::User(user, _), Action::SeeUser(other)) if other == user => Ok(()),
            (Self::User(_, None), _) => Err(Error::NotFound),
            (Self::User(user, Some(membership)), _) => check_member(user, membership, action),
        }
    }

    pub fn may(self, action: Action<'_>) -> bool {
        self.check(action).is_ok()
    }

    pub fn user(self) -> Option<&'a User> {
        match self {
            Self::Application(_) => None,
            Self::User(user, _) => Some(user),
        }
    }

    /// The user who reacts: the caller, or the one that the backend has `named`.
    pub fn reacting_user(self, named: Option<User>) -> Result<User> {
        self.check(Action::Send)?;
        match (self.user(), named) {
            (Some(user), Some(named)) if *user != named => {
                Err(Error::Forbidden("users can set only their own reactions"))
            }
            (Some(user), _) => Ok(user.clone()),
            (None, Some(named)) => Ok(named),
            (None, None) => {
                let fix = "with a key, name the user who reacts in the URL: ?user=ada";
                Err(Error::invalid("user", InvalidValue::new("is missing", fix)))
            }
        }
    }

    /// The user, if this actor may `ActAsUser`.
    pub fn acting_user(self) -> Result<&'a User> {
        self.check(Action::ActAsUser)?;
        Ok(self.user().expect("only a user may act as a user"))
    }
}

fn check_member(user: &User, membership: Membership, action: Action<'_>) -> Result<()> {
    use {Action::*, Authorship::*};
    if membership.is_chat_deleted {
        return Err(Error::Gone);
    }
    match (membership.role, action) {
        (_, Write | ActAsUser | UseChat) => Ok(()),
        (_, SeeMembers) if membership.sees_members() => Ok(()),
        (_, Manage | SeeMembers | SeeUser(_) | SeeScores) => Err(Error::NotFound),
        (_, ImportMessage) => {
            let problem = InvalidValue::new("needs the application's key", "leave it out");
            Err(Error::invalid("created_at", problem))
        }

        (Role::Reader, Send | EditMessage(_) | DeleteMessage(_)) => {
            forbidden("the user has the role 'reader' in this chat, and can only read it")
        }
        (_, Send | EditMessage(Own) | DeleteMessage(Own | Redacted))
        | (Role::Moderator, DeleteMessage(Other)) => Ok(()),
        (_, EditMessage(Redacted)) => forbidden(
            "the backend has replaced the text of this message, so its author cannot edit it",
        ),
        (_, EditMessage(Other)) => forbidden("users can edit only their own messages"),
        (_, DeleteMessage(Other)) => forbidden("only moderators can delete the messages of others"),

        (_, RemoveMember(other, _)) if other == user => Ok(()),
        (_, SetMember(other, role, edit)) if other == user => match (role, edit.role) {
            // The user was removed a moment ago.
            (None, _) => Err(Error::NotFound),
            (Some(old), Some(new)) if old != new => forbidden("users cannot change their own role"),
            _ => Ok(()),
        },
        (Role::Reader | Role::Member, SetMember(..) | RemoveMember(..)) => {
            forbidden("only moderators can change or remove other members")
        }
        (_, SetMember(_, Some(Role::Moderator), _) | RemoveMember(_, Some(Role::Moderator))) => {
            forbidden("only the backend can change or remove a moderator")
        }
        (_, RemoveMember(..)) => Ok(()),
        (_, SetMember(_, None, _)) => forbidden("only the backend can add a member"),
        (_, SetMember(_, Some(_), edit)) => match edit {
            MemberEdit {
                role: Some(Role::Moderator),
                ..
            } => forbidden("only the backend can appoint a moderator"),
            MemberEdit {
                role: _,
                read_through: None,
                muted: None,
            } => Ok(()),
            MemberEdit { .. } => forbidden("moderators can change only the role of other members"),
        },
    }
}

fn forbidden(why: &'static str) -> Result<()> {
    Err(Error::Forbidden(why))
}

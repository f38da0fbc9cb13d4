//! Who may do what in an application.
//!
//! `Role::check` decides, given the facts; it looks nothing up. The events that a user gets follow
//! from the memberships at the time of each event, which `live/membership.rs` keeps.

use model::error::{Error, Result};
use model::{Access, InvalidValue, Message, User};

/// As whom an authenticated caller acts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role<'a> {
    /// A key of the application. Administrators have write access.
    Application(Access),
    User(&'a User),
}

/// What a caller wants to do, with the facts that the decision needs.
#[derive(Clone, Copy, Debug)]
pub enum Action<'a> {
    /// Any request that may change something. The other actions are checked in addition.
    Write,
    /// Any request that is not meant for users, such as those for keys, members and webhooks.
    Manage,
    /// Read a chat, or write in it.
    UseChat {
        is_member: bool,
    },
    EditMessage(Authorship),
    DeleteMessage(Authorship),
    /// Send a message with a `created_at`.
    ImportMessage,
    ListChatsOf(&'a User),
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

impl<'a> Role<'a> {
    /// Fails if this role may not do that. What users cannot access looks to them as if it did not
    /// exist.
    pub fn check(self, action: Action<'_>) -> Result<()> {
        let user = match (self, action) {
            (Self::Application(Access::Read), Action::Write) => {
                let why = "this key can only read; send a key whose access is 'write'";
                return Err(Error::Forbidden(why));
            }
            (Self::Application(_), Action::ActAsUser) => {
                return Err(Error::Forbidden(
                    "this needs the token of a user, not a key",
                ));
            }
            (Self::Application(_), _) => return Ok(()),
            (Self::User(user), _) => user,
        };
        match action {
            Action::Write | Action::ActAsUser | Action::UseChat { is_member: true } => Ok(()),
            Action::ListChatsOf(other) if other == user => Ok(()),
            Action::EditMessage(Authorship::Own)
            | Action::DeleteMessage(Authorship::Own | Authorship::Redacted) => Ok(()),
            Action::EditMessage(Authorship::Redacted) => Err(Error::Forbidden(
                "the backend has replaced the text of this message, so its author cannot edit it",
            )),
            Action::EditMessage(Authorship::Other) | Action::DeleteMessage(Authorship::Other) => {
                Err(Error::Forbidden("users can change only their own messages"))
            }
            Action::ImportMessage => {
                let problem = InvalidValue::new("needs the application's key", "leave it out");
                Err(Error::invalid("created_at", problem))
            }
            Action::Manage
            | Action::UseChat { is_member: false }
            | Action::ListChatsOf(_)
            | Action::SeeScores => Err(Error::NotFound),
        }
    }

    pub fn may(self, action: Action<'_>) -> bool {
        self.check(action).is_ok()
    }

    pub fn user(self) -> Option<&'a User> {
        match self {
            Self::Application(_) => None,
            Self::User(user) => Some(user),
        }
    }

    /// The user, if this role may `ActAsUser`.
    pub fn acting_user(self) -> Result<&'a User> {
        self.check(Action::ActAsUser)?;
        Ok(self.user().expect("only a user may act as a user"))
    }
}

#[cfg(test)]
mod tests {
    use super::Action::*;
    use super::*;

    #[test]
    fn each_role_may_do_what_the_table_says() {
        let [ada, bob] = ["ada", "bob"].map(|name| User::parse(name).unwrap());
        let roles = [
            Role::Application(Access::Read),
            Role::Application(Access::Write),
            Role::User(&ada),
        ];
        for (action, expected) in [
            (Write, ["forbidden", "ok", "ok"]),
            (Manage, ["ok", "ok", "not_found"]),
            (UseChat { is_member: true }, ["ok", "ok", "ok"]),
            (UseChat { is_member: false }, ["ok", "ok", "not_found"]),
            (EditMessage(Authorship::Own), ["ok", "ok", "ok"]),
            (EditMessage(Authorship::Redacted), ["ok", "ok", "forbidden"]),
            (EditMessage(Authorship::Other), ["ok", "ok", "forbidden"]),
            (DeleteMessage(Authorship::Redacted), ["ok", "ok", "ok"]),
            (DeleteMessage(Authorship::Other), ["ok", "ok", "forbidden"]),
            (ImportMessage, ["ok", "ok", "invalid"]),
            (ListChatsOf(&ada), ["ok", "ok", "ok"]),
            (ListChatsOf(&bob), ["ok", "ok", "not_found"]),
            (ActAsUser, ["forbidden", "forbidden", "ok"]),
            (SeeScores, ["ok", "ok", "not_found"]),
        ] {
            let results = roles.map(|role| role.check(action).err());
            let kinds = results.map(|error| error.map_or("ok", |error| error.kind()));
            assert_eq!(kinds, expected, "{action:?}");
        }
    }
}

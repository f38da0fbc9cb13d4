//! Users: their memberships, what they have read, and the look-ups that `rights` needs.

use crate::rights::{Action, Role};
use crate::{Authorship, NewMessage, Ops};
use model::error::Result;
use model::{Member, MemberChat, Number, Page, Signal, SignalKind, TenantId, User};
use ports::Notification;
use ports::retry::retry_conflicts;
use std::time::Duration;

/// How long a user's change waits for a message that is accepted but not stored yet: only then is
/// its author known.
const AUTHOR_WAIT: Duration = Duration::from_secs(5);
/// In a chat with more members, only the user learns of a read position. Otherwise one message
/// would cause as many events as the square of their number.
const MAX_READ_AUDIENCE: u64 = 50;
const MAX_MEMBERS: u64 = 100_000;

impl Ops {
    /// Gives a user access to a chat, which may be accepted but not stored yet.
    pub async fn add_member(&self, tenant: TenantId, chat: Number, user: &User) -> Result<()> {
        self.chat(tenant, chat).await?;
        let store = &self.ports.store;
        let add = || store.add_member(tenant, chat, user, MAX_MEMBERS);
        if retry_conflicts(add).await? {
            self.notify_of_changes(tenant);
        }
        Ok(())
    }

    /// Ends the access of a user to a chat, also in open streams.
    pub async fn remove_member(&self, tenant: TenantId, chat: Number, user: &User) -> Result<()> {
        let store = &self.ports.store;
        let remove = || store.remove_member(tenant, chat, user);
        if retry_conflicts(remove).await? {
            self.notify_of_changes(tenant);
        }
        Ok(())
    }

    /// The members of a chat, in the order of their names.
    pub async fn members(
        &self,
        tenant: TenantId,
        chat: Number,
        after: Option<&User>,
        limit: u32,
    ) -> Result<Page<Member, User>> {
        self.chat(tenant, chat).await?;
        let store = &self.ports.store;
        store.members(tenant, chat, after, limit).await
    }

    fn notify_of_changes(&self, tenant: TenantId) {
        let notification = Notification::from_iter([tenant.app()]);
        self.ports.notifier.notify(notification);
    }

    /// Fails unless the caller may read a chat and write in it.
    pub async fn authorize_chat(
        &self,
        tenant: TenantId,
        role: Role<'_>,
        chat: Number,
    ) -> Result<()> {
        let is_member = match role.user() {
            Some(user) => self.ports.store.is_member(tenant, chat, user).await?,
            None => false,
        };
        role.check(Action::UseChat { is_member })
    }

    /// The live chats of a user with numbers above `after`, ascending.
    pub async fn chats_of_member(
        &self,
        tenant: TenantId,
        user: &User,
        after: u64,
        limit: u32,
    ) -> Result<Page<MemberChat>> {
        let store = &self.ports.store;
        store.chats_of_member(tenant, user, after, limit).await
    }

    /// Records that a member has read a chat up to the message `through`.
    pub async fn mark_read(
        &self,
        tenant: TenantId,
        chat: Number,
        user: &User,
        through: Number,
    ) -> Result<()> {
        let store = &self.ports.store;
        let is_private = store.members_count(tenant, chat).await? > MAX_READ_AUDIENCE;
        if let Some(through) = store
            .raise_read_through(tenant, chat, user, through)
            .await?
        {
            let read = signal(tenant, chat, user, SignalKind::Read { through });
            self.ports
                .notifier
                .notify(Signal { is_private, ..read }.into());
        }
        Ok(())
    }

    /// Tells those who follow a chat at the moment that a user is typing there.
    pub fn report_typing(&self, tenant: TenantId, chat: Number, user: &User) {
        let typing = signal(tenant, chat, user, SignalKind::Typing);
        self.ports.notifier.notify(typing.into());
    }

    /// Fails unless the caller may edit or delete this message, as `action` says.
    pub async fn authorize_change(
        &self,
        tenant: TenantId,
        role: Role<'_>,
        chat: Number,
        number: Number,
        action: fn(Authorship) -> Action<'static>,
    ) -> Result<()> {
        // The message is read only if its author matters.
        let Some(user) = role.user().filter(|_| !role.may(action(Authorship::Other))) else {
            return Ok(());
        };
        let message = self.message(tenant, chat, number, AUTHOR_WAIT).await?;
        role.check(action(Authorship::of(&message.stored()?, user)))
    }
}

fn signal(tenant: TenantId, chat: Number, user: &User, kind: SignalKind) -> Signal {
    Signal {
        app: tenant.app(),
        chat,
        user: user.clone(),
        kind,
        is_private: false,
    }
}

impl NewMessage {
    /// The message as this caller may send it. A user is its author, whatever author it names.
    pub fn sent_by(mut self, role: Role<'_>) -> Result<Self> {
        if self.created_at.is_some() {
            role.check(Action::ImportMessage)?;
        }
        if let Some(user) = role.user() {
            self.fixed.author = Some(user.into());
        }
        Ok(self)
    }
}

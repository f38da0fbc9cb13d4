//! Users: which chats they can access, what they may do there, and what they have read.

use crate::{NewMessage, Ops};
use model::error::{Error, Result};
use model::{
    Author, InvalidValue, Member, MemberChat, Number, Page, Signal, SignalKind, TenantId, User,
};
use ports::Notification;
use ports::retry::retry_conflicts;
use std::time::Duration;

/// How long a user's change waits for a message that is accepted but not stored yet: only then is its author known.
const AUTHOR_WAIT: Duration = Duration::from_secs(5);

impl Ops {
    /// Gives a user access to a chat, which may be accepted but not stored yet.
    pub async fn add_member(&self, tenant: TenantId, chat: Number, user: &User) -> Result<()> {
        self.chat(tenant, chat).await?;
        let store = &self.ports.store;
        let add = || store.add_member(tenant, chat, user);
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

    pub async fn is_member(&self, tenant: TenantId, chat: Number, user: &User) -> Result<bool> {
        self.ports.store.is_member(tenant, chat, user).await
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
        let raise = || store.raise_read_through(tenant, chat, user, through);
        if let Some(through) = retry_conflicts(raise).await? {
            self.signal(tenant, chat, user, SignalKind::Read { through });
        }
        Ok(())
    }

    /// Tells those who follow a chat at the moment what a user is doing there.
    pub fn signal(&self, tenant: TenantId, chat: Number, user: &User, kind: SignalKind) {
        let signal = Signal {
            app: tenant.app(),
            chat,
            user: user.clone(),
            kind,
        };
        self.ports.notifier.notify(signal.into());
    }

    /// Whether the user has written this message.
    pub async fn is_author(
        &self,
        tenant: TenantId,
        chat: Number,
        message: Number,
        user: &User,
    ) -> Result<bool> {
        let message = self.message(tenant, chat, message, AUTHOR_WAIT);
        let author = message.await?.stored()?.fixed.author;
        Ok(author == Some(Author::from(user)))
    }
}

impl NewMessage {
    /// The message as the user sends it, whatever author it names. Only the application can import old messages.
    pub fn by_user(mut self, user: &User) -> Result<Self> {
        if self.created_at.is_some() {
            let problem = InvalidValue::new("needs the application's key", "leave it out");
            return Err(Error::invalid("created_at", problem));
        }
        self.fixed.author = Some(user.into());
        Ok(self)
    }
}

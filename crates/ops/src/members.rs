//! Users: their memberships, what they have read, and the look-ups that `rights` needs.

use crate::maybe_stored::MAX_STORE_WAIT;
use crate::requests::growth;
use crate::rights::{Action, Actor};
use crate::{Authorship, NewChat, NewMessage, Ops};
use model::error::{Error, Result};
use model::{
    Member, MemberEdit, Membership, Number, Page, Role, Signal, SignalKind, TenantId, User,
};
use ports::retry::retry_conflicts;
use ports::{MemberLimits, Notification};
use std::time::Duration;

/// How long a user's change waits for a message that is accepted but not stored yet: only then is
/// its author known.
const AUTHOR_WAIT: Duration = Duration::from_secs(5);
/// In a chat with more members, only the user learns of a read position. Otherwise one message
/// would cause as many events as the square of their number.
const MAX_READ_AUDIENCE: u64 = 50;
const MEMBER_LIMITS: MemberLimits = MemberLimits {
    members_of_chat: 100_000,
    chats_of_user: 50_000,
};

impl Ops {
    /// Gives a user access to a chat, which may be accepted but not stored yet, or changes the
    /// member.
    pub async fn set_member(
        &self,
        tenant: TenantId,
        actor: Actor<'_>,
        chat: Number,
        user: &User,
        edit: MemberEdit,
    ) -> Result<()> {
        let stored = self.chat(tenant, chat).await?.stored().ok();
        let check = |role: Option<Role>| {
            actor.check(Action::SetMember(user, role, edit))?;
            let added = role.map_or(Member::text_bytes(user), |_| 0);
            self.check_quota(tenant, growth(0, added))
        };
        let store = &self.ports.store;
        let set = || store.set_member(tenant, chat, user, edit, MEMBER_LIMITS, &check);
        if let Some(through) = retry_conflicts(set).await? {
            let members = stored.map_or(0, |chat| chat.members_count);
            self.signal_read(tenant, chat, user, through, members);
        }
        self.notify_of_changes(tenant);
        Ok(())
    }

    /// Fails if a member of a new chat cannot join another one.
    pub(crate) async fn check_new_members(&self, tenant: TenantId, new: &NewChat) -> Result<()> {
        if new.members.is_empty() {
            return Ok(());
        }
        let users: Vec<User> = new.members.keys().cloned().collect();
        self.ports
            .store
            .check_new_members(tenant, &users, MEMBER_LIMITS)
            .await
    }

    /// Ends the access of a user to a chat, also in open streams.
    pub async fn remove_member(
        &self,
        tenant: TenantId,
        actor: Actor<'_>,
        chat: Number,
        user: &User,
    ) -> Result<()> {
        // The create of the chat may bring this member.
        if actor.user().is_none() {
            match self.chat_when_stored(tenant, chat, MAX_STORE_WAIT).await {
                Ok(chat) => drop(chat.stored()?),
                Err(Error::NotFound | Error::NeverStored { .. } | Error::Gone) => {}
                Err(error) => return Err(error),
            }
        }
        let check = |role| actor.check(Action::RemoveMember(user, role));
        let store = &self.ports.store;
        retry_conflicts(|| store.remove_member(tenant, chat, user, &check)).await?;
        self.notify_of_changes(tenant);
        Ok(())
    }

    /// The members of a chat that the caller may see, in the order of their names.
    pub async fn members(
        &self,
        tenant: TenantId,
        actor: Actor<'_>,
        chat: Number,
        after: Option<&User>,
        limit: u32,
    ) -> Result<Page<Member, User>> {
        self.chat(tenant, chat).await?;
        let store = &self.ports.store;
        let Some(user) = actor.user().filter(|_| !actor.may(Action::SeeMembers)) else {
            return store.members(tenant, chat, after, limit).await;
        };
        let own = store.member(tenant, chat, user).await?;
        let data = own.into_iter().filter(|_| Some(user) > after).collect();
        Ok(Page { data, next: None })
    }

    fn notify_of_changes(&self, tenant: TenantId) {
        let notification = Notification::from_iter([tenant.app()]);
        self.ports.notifier.notify(notification);
    }

    /// Fails unless the user may access a chat.
    pub async fn authorize_chat(
        &self,
        tenant: TenantId,
        user: &User,
        chat: Number,
    ) -> Result<Membership> {
        let membership = self.ports.store.membership(tenant, chat, user).await?;
        Actor::User(user, membership).check(Action::UseChat)?;
        membership.ok_or(Error::NotFound)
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
        let members = store.members_count(tenant, chat).await?;
        if let Some(through) = store
            .raise_read_through(tenant, chat, user, through)
            .await?
        {
            self.signal_read(tenant, chat, user, through, members);
        }
        Ok(())
    }

    fn signal_read(
        &self,
        tenant: TenantId,
        chat: Number,
        user: &User,
        through: Number,
        members: u64,
    ) {
        let read = Signal {
            is_private: members > MAX_READ_AUDIENCE,
            ..signal(tenant, chat, user, SignalKind::Read { through })
        };
        self.ports.notifier.notify(read.into());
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
        actor: Actor<'_>,
        chat: Number,
        number: Number,
        action: fn(Authorship) -> Action<'static>,
    ) -> Result<()> {
        actor.check(action(Authorship::Own))?;
        // The message is read only if its author matters.
        let Some(user) = actor
            .user()
            .filter(|_| !actor.may(action(Authorship::Other)))
        else {
            return Ok(());
        };
        let message = self.message(tenant, chat, number, AUTHOR_WAIT).await?;
        actor.check(action(Authorship::of(&message.stored()?, user)))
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
    pub fn sent_by(mut self, actor: Actor<'_>) -> Result<Self> {
        actor.check(Action::Send)?;
        if self.created_at.is_some() {
            actor.check(Action::ImportMessage)?;
        }
        if let Some(user) = actor.user() {
            self.fixed.author = Some(user.into());
            self.sender = Some(user.clone());
        }
        Ok(self)
    }
}

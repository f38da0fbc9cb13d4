//! Selects the events that a user may see: those of chats of which the user is a member now, from
//! the time of joining. Where members are hidden, only moderators get those about others.

use super::event::Event;
use super::hub::TURN_TIMEOUT;
use super::signals::Signals;
use admission::{Permit, Pool};
use model::error::Result;
use model::{
    ChangeKind, ChangedMember, ChangedObject, LoggedChange, Membership, Number, Signal, Subject,
    TenantId, User,
};
use ports::Members;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A reader that is behind learns at least this often of which chats the user is still a member.
/// One that is not behind has seen every event of a member, so it needs no other information.
const REFRESH_INTERVAL: Duration = Duration::from_secs(4);

pub(crate) struct Memberships {
    members: Arc<dyn Members>,
    /// Limits how many readers use `members` at the same time.
    reading: Pool,
    tenant: TenantId,
    user: User,
    chats: Option<Chats>,
}

/// Something that happened in a chat.
pub(super) trait InChat {
    fn position(&self) -> u64;
    fn chat(&self) -> Number;
    /// The member that has changed.
    fn member(&self) -> Option<&ChangedMember>;
    fn creates_chat(&self) -> bool;
}

impl InChat for Event {
    fn position(&self) -> u64 {
        self.id.position
    }

    fn chat(&self) -> Number {
        self.object.object.chat()
    }

    fn member(&self) -> Option<&ChangedMember> {
        match &self.object.object {
            ChangedObject::Member { member, .. } => Some(member),
            _ => None,
        }
    }

    fn creates_chat(&self) -> bool {
        self.kind == ChangeKind::Created && matches!(self.object.object, ChangedObject::Chat(_))
    }
}

impl InChat for LoggedChange {
    fn position(&self) -> u64 {
        self.id.position
    }

    fn chat(&self) -> Number {
        self.change.chat
    }

    fn member(&self) -> Option<&ChangedMember> {
        match &self.change.subject {
            Subject::Member(member) => Some(member),
            _ => None,
        }
    }

    fn creates_chat(&self) -> bool {
        self.change.kind == ChangeKind::Created && self.change.subject == Subject::Chat
    }
}

struct Chats {
    memberships: HashMap<Number, Membership>,
    read_at: Instant,
}

impl Memberships {
    pub(crate) fn new(
        members: Arc<dyn Members>,
        reading: Pool,
        tenant: TenantId,
        user: User,
    ) -> Self {
        Self {
            members,
            reading,
            tenant,
            user,
            chats: None,
        }
    }

    /// The chats of the user have to be read again.
    pub(super) fn forget(&mut self) {
        self.chats = None;
    }

    /// The signals that the user may see.
    pub(super) async fn signals(&mut self, signals: &Signals) -> Result<Vec<Signal>> {
        self.read_chats(None).await?;
        let chats = self.chats.as_ref();
        Ok(chats.map_or_else(Vec::new, |chats| {
            signals.for_user(&self.user, &chats.memberships)
        }))
    }

    /// The events that the user may see. `is_behind`: there are later ones already. `permit`: that
    /// of the caller, which would otherwise wait for a second one while it keeps the events.
    pub(super) async fn select<E: InChat>(
        &mut self,
        mut events: Vec<E>,
        is_behind: bool,
        permit: Option<&Permit>,
    ) -> Result<Vec<E>> {
        if events.is_empty() {
            return Ok(events);
        }
        let is_old = |chats: &Chats| is_behind && chats.read_at.elapsed() > REFRESH_INTERVAL;
        let has_changed = events.iter().any(|event| self.changes_membership(event));
        if has_changed || self.chats.as_ref().is_some_and(is_old) {
            self.forget();
        }
        // These events are in the log, so what is read now includes them.
        self.read_chats(permit).await?;
        events.retain(|event| self.may_see(event));
        Ok(events)
    }

    /// Removes from selected events what the user may not know about others.
    pub(super) fn mask(&self, events: &mut [Event]) {
        for event in events {
            event.is_masked = match &event.object.object {
                ChangedObject::Member { member, .. } => member.user != self.user,
                ChangedObject::Reaction { chat, reaction, .. } => {
                    reaction.user != self.user
                        && !self.membership(*chat).is_some_and(Membership::sees_members)
                }
                ChangedObject::Chat(_)
                | ChangedObject::Message(_)
                | ChangedObject::Deleted(_)
                | ChangedObject::Truncation { .. } => false,
            };
        }
    }

    fn may_see(&self, event: &impl InChat) -> bool {
        let sees = |membership: Membership| {
            let is_shown = |other: &ChangedMember| membership.sees_members() && !other.is_private;
            event.position() > membership.since && event.member().is_none_or(is_shown)
        };
        self.is_about_user(event) || self.membership(event.chat()).is_some_and(sees)
    }

    fn changes_membership(&self, event: &impl InChat) -> bool {
        // Only now is it known whether the chat hides its members.
        let is_first_stored = event.creates_chat() && self.membership(event.chat()).is_some();
        is_first_stored || self.is_about_user(event)
    }

    async fn read_chats(&mut self, permit: Option<&Permit>) -> Result<()> {
        if self.chats.is_none() {
            let _permit = match permit {
                Some(_) => None,
                None => Some(self.reading.acquire(TURN_TIMEOUT).await?),
            };
            let read_at = Instant::now();
            let memberships = self.members.memberships(self.tenant, &self.user).await?;
            self.chats = Some(Chats {
                memberships,
                read_at,
            });
        }
        Ok(())
    }

    /// `None` if the user is no member of this chat.
    fn membership(&self, chat: Number) -> Option<Membership> {
        self.chats.as_ref()?.memberships.get(&chat).copied()
    }

    fn is_about_user(&self, event: &impl InChat) -> bool {
        event
            .member()
            .is_some_and(|member| member.user == self.user)
    }
}

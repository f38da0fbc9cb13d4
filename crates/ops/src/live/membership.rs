//! Selects the events that a user may see: those of chats of which the user is a member now, from
//! the time of joining.

use super::event::Event;
use super::hub::TURN_TIMEOUT;
use super::signals::Signals;
use admission::{Permit, Pool};
use model::error::Result;
use model::{ChangedObject, LoggedChange, Number, Signal, TenantId, User};
use ports::Members;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A reader that is behind learns at least this often of which chats the user is still a member.
/// One that is not behind has seen every event of a member, so it needs no other information.
const REFRESH_INTERVAL: Duration = Duration::from_secs(4);

pub(crate) struct Membership {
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
    /// The user who has joined or left the chat.
    fn member(&self) -> Option<&User>;
}

impl InChat for Event {
    fn position(&self) -> u64 {
        self.id.position
    }

    fn chat(&self) -> Number {
        self.object.object.chat()
    }

    fn member(&self) -> Option<&User> {
        match &self.object.object {
            ChangedObject::Member { user, .. } => Some(user),
            ChangedObject::Chat(_) | ChangedObject::Message(_) | ChangedObject::Deleted(_) => None,
        }
    }
}

impl InChat for LoggedChange {
    fn position(&self) -> u64 {
        self.id.position
    }

    fn chat(&self) -> Number {
        self.change.chat
    }

    fn member(&self) -> Option<&User> {
        self.change.user.as_ref()
    }
}

struct Chats {
    /// The position in the log at which the user has joined each chat.
    joined_at: HashMap<Number, u64>,
    read_at: Instant,
}

impl Membership {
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
            signals.for_user(&self.user, &chats.joined_at)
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
        let has_changed = events.iter().any(|event| self.is_about_user(event));
        if has_changed || self.chats.as_ref().is_some_and(is_old) {
            self.forget();
        }
        // These events are in the log, so what is read now includes them.
        self.read_chats(permit).await?;
        events.retain(|event| {
            let joined_at = self.joined_at(event.chat());
            let is_member = joined_at.is_some_and(|joined_at| event.position() > joined_at);
            is_member || self.is_about_user(event)
        });
        Ok(events)
    }

    async fn read_chats(&mut self, permit: Option<&Permit>) -> Result<()> {
        if self.chats.is_none() {
            let _permit = match permit {
                Some(_) => None,
                None => Some(self.reading.acquire(TURN_TIMEOUT).await?),
            };
            let read_at = Instant::now();
            let joined_at = self.members.memberships(self.tenant, &self.user).await?;
            self.chats = Some(Chats { joined_at, read_at });
        }
        Ok(())
    }

    /// `None` if the user is no member of this chat.
    fn joined_at(&self, chat: Number) -> Option<u64> {
        self.chats.as_ref()?.joined_at.get(&chat).copied()
    }

    fn is_about_user(&self, event: &impl InChat) -> bool {
        event.member() == Some(&self.user)
    }
}

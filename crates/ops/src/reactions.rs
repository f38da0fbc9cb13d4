//! Reactions: add, remove, and list who has reacted.

use crate::changes::{Change, ChangeOptions};
use crate::requests::{Modification, growth};
use crate::state::Ops;
use crate::take_number::NumberRequest;
use crate::{Action, Actor, MaybeStored};
use model::error::{Error, Result};
use model::{
    Emoji, InvalidValue, Number, Page, Reaction, ReactionsOfUser, State, TenantId, Usage, User,
};
use ports::ReactionFilter;
use std::time::Duration;

/// Of one user to one message. Those that are not stored yet do not count.
const MAX_REACTIONS: usize = 20;

impl Ops {
    /// Adds a reaction (`State::Live`) or removes it.
    pub async fn set_reaction(
        &self,
        tenant: TenantId,
        chat: Number,
        message: Number,
        reaction: Reaction,
        state: State,
        options: ChangeOptions,
    ) -> Result<Change<()>> {
        let begun = options.begin();
        let (_, target) = self.message_to_change(tenant, chat, message).await?;
        let mut request = NumberRequest::for_revision(tenant, target);
        if state == State::Live {
            let own = self
                .reactions_of_user(tenant, chat, &[target.number], &reaction.user)
                .await?;
            request.adds = added_by(&reaction, &own.into_values().next().unwrap_or_default())?;
        }
        let (store, key) = (&self.ports.store, &reaction);
        let read = |rev| async move {
            let stored = store.reaction_rev(tenant, chat, target.number, key).await?;
            Ok(MaybeStored::Stored(()).filter(|()| stored >= Some(rev)))
        };
        let set = Modification::SetReaction(reaction.clone(), state);
        self.change(begun, request, target, set, read).await
    }

    /// The reactions to a message that the caller may see.
    pub async fn reactions(
        &self,
        tenant: TenantId,
        actor: Actor<'_>,
        chat: Number,
        message: Number,
        mut filter: ReactionFilter,
        limit: u32,
    ) -> Result<Page<Reaction, Reaction>> {
        let MaybeStored::Stored(message) =
            self.message(tenant, chat, message, Duration::ZERO).await?
        else {
            return Ok(Page {
                data: Vec::new(),
                next: None,
            });
        };
        if !actor.may(Action::SeeMembers) {
            filter.user = actor.user().cloned();
        }
        self.ports
            .store
            .reactions(tenant, chat, message.number, &filter, limit)
            .await
    }

    pub async fn reactions_of_user(
        &self,
        tenant: TenantId,
        chat: Number,
        messages: &[Number],
        user: &User,
    ) -> Result<ReactionsOfUser> {
        self.ports
            .store
            .reactions_of_user(tenant, chat, messages, user)
            .await
    }
}

/// What a reaction adds to the usage, if its user has reacted with these emoji before.
fn added_by(reaction: &Reaction, before: &[Emoji]) -> Result<Usage> {
    if before.contains(&reaction.emoji) {
        return Ok(Usage::default());
    }
    if before.len() >= MAX_REACTIONS {
        let problem =
            format!("exceeds the {MAX_REACTIONS} reactions that a user can add to a message");
        return Err(Error::invalid(
            "emoji",
            InvalidValue::new(problem, "remove one of them first"),
        ));
    }
    Ok(growth(0, reaction.text_bytes()))
}

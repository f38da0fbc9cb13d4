//! Reactions: add, remove, and list who has reacted.

use crate::changes::{Change, ChangeOptions};
use crate::requests::{Modification, growth};
use crate::state::Ops;
use crate::take_number::NumberRequest;
use crate::{Action, Actor, MaybeStored};
use model::error::{Error, Result};
use model::rows::ReactionRow;
use model::{
    Emoji, InvalidValue, Number, Page, Reaction, ReactionsOfUser, State, TenantId, Usage, User,
};
use ports::ReactionFilter;
use std::collections::BTreeMap;
use std::time::Duration;

/// Of one user to one message. Those that are not stored yet do not count.
const MAX_REACTIONS: usize = 20;
/// The same, with removed ones. A removal leaves a row, because its addition may still be queued.
const MAX_ROWS: usize = 100;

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
        let (store, Reaction { emoji, user }) = (&self.ports.store, &reaction);
        let rows = || store.reaction_rows(tenant, chat, target.number, user);
        request.adds = added_by(&reaction, state, &rows().await?)?;
        let read = |rev| async move {
            let stored = rows().await?.get(emoji).map(|row| row.rev);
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

/// What setting a reaction adds to the usage. `rows` are those of its user and message.
fn added_by(
    reaction: &Reaction,
    state: State,
    rows: &BTreeMap<Emoji, ReactionRow>,
) -> Result<Usage> {
    let refuse =
        |problem: String, fix| Err(Error::invalid("emoji", InvalidValue::new(problem, fix)));
    let row = rows.get(&reaction.emoji);
    let is_live = |row: &ReactionRow| row.state() == State::Live;
    if row.is_none() && rows.len() >= MAX_ROWS {
        let problem = format!(
            "exceeds the {MAX_ROWS} different emoji that a user can add to a message or remove from it"
        );
        return refuse(problem, "use one of those that the user has used before");
    }
    if state == State::Deleted || row.is_some_and(is_live) {
        return Ok(Usage::default());
    }
    if rows.values().filter(|row| is_live(row)).count() >= MAX_REACTIONS {
        let problem =
            format!("exceeds the {MAX_REACTIONS} reactions that a user can add to a message");
        return refuse(problem, "remove one of them first");
    }
    Ok(growth(0, reaction.text_bytes()))
}

//! Reading who has reacted to a message. `Writer` writes reactions, and `Reader` has their counts.

use async_trait::async_trait;
use model::error::Result;
use model::{Emoji, Number, Page, Reaction, ReactionsOfUser, Rev, TenantId, User};

/// None of these methods checks that a message is live.
#[async_trait]
pub trait Reactions: Send + Sync {
    /// The live reactions to a message, ascending.
    async fn reactions(
        &self,
        tenant: TenantId,
        chat: Number,
        message: Number,
        filter: &ReactionFilter,
        limit: u32,
    ) -> Result<Page<Reaction, Reaction>>;
    async fn reactions_of_user(
        &self,
        tenant: TenantId,
        chat: Number,
        messages: &[Number],
        user: &User,
    ) -> Result<ReactionsOfUser>;
    /// The highest revision with which a reaction was added or removed.
    async fn reaction_rev(
        &self,
        tenant: TenantId,
        chat: Number,
        message: Number,
        reaction: &Reaction,
    ) -> Result<Option<Rev>>;
}

#[derive(Clone, Debug, Default)]
pub struct ReactionFilter {
    pub emoji: Option<Emoji>,
    pub user: Option<User>,
    pub after: Option<Reaction>,
}

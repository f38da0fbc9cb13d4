//! Reading who has reacted to a message. `Writer` writes reactions, and `Reader` has their counts.

use async_trait::async_trait;
use model::error::Result;
use model::rows::ReactionRow;
use model::{Emoji, Number, Page, Reaction, ReactionsOfUser, TenantId, User};
use std::collections::BTreeMap;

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
    /// The rows of one user's reactions to a message, including removed ones.
    async fn reaction_rows(
        &self,
        tenant: TenantId,
        chat: Number,
        message: Number,
        user: &User,
    ) -> Result<BTreeMap<Emoji, ReactionRow>>;
}

#[derive(Clone, Debug, Default)]
pub struct ReactionFilter {
    pub emoji: Option<Emoji>,
    pub user: Option<User>,
    pub after: Option<Reaction>,
}

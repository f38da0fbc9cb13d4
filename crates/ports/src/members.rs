//! The members of chats: users who can read and write them.

use async_trait::async_trait;
use model::error::Result;
use model::{Member, MemberChat, Number, Page, TenantId, User};
use std::collections::HashMap;

#[async_trait]
pub trait Members: Send + Sync {
    /// Adds a user to a chat and logs that, whether the chat is stored or not. Returns false if the
    /// user is a member already. `NotFound` if the application is deleted. `Invalid` if the chat
    /// has `max_members` others.
    async fn add_member(
        &self,
        tenant: TenantId,
        chat: Number,
        user: &User,
        max_members: u64,
    ) -> Result<bool>;
    /// Removes a user from a chat and logs that. Returns false if the user is no member.
    async fn remove_member(&self, tenant: TenantId, chat: Number, user: &User) -> Result<bool>;
    async fn is_member(&self, tenant: TenantId, chat: Number, user: &User) -> Result<bool>;
    async fn members_count(&self, tenant: TenantId, chat: Number) -> Result<u64>;
    /// The members of a chat whose names come after `after`, in the order of their names.
    async fn members(
        &self,
        tenant: TenantId,
        chat: Number,
        after: Option<&User>,
        limit: u32,
    ) -> Result<Page<Member, User>>;
    /// The chats of a user, each with the position in the log at which the user joined it.
    async fn memberships(&self, tenant: TenantId, user: &User) -> Result<HashMap<Number, u64>>;
    /// Records that a member has read a chat up to the message `through`, or up to the last stored
    /// one before it. The position never falls. Returns the new position if it has risen.
    /// Concurrent calls share a commit.
    async fn raise_read_through(
        &self,
        tenant: TenantId,
        chat: Number,
        user: &User,
        through: Number,
    ) -> Result<Option<Number>>;
    /// The live chats of a user with numbers above `after`, ascending. All counts are from one
    /// snapshot.
    async fn chats_of_member(
        &self,
        tenant: TenantId,
        user: &User,
        after: u64,
        limit: u32,
    ) -> Result<Page<MemberChat>>;
}

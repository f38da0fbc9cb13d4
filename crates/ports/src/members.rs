//! The members of chats: the users who can access them.

use async_trait::async_trait;
use model::error::Result;
use model::{Member, MemberEdit, Membership, Number, Page, Role, TenantId, User};
use std::collections::HashMap;

#[async_trait]
pub trait Members: Send + Sync {
    /// Adds a user to a chat, whether that is stored or not, or changes the member. Logs that,
    /// unless only the read position has changed. A position is at most the last stored message,
    /// which is its default. It never falls, and is returned if that of a member has risen.
    ///
    /// `NotFound` if the application is deleted. `Invalid` if a new member would exceed `limits`.
    async fn set_member(
        &self,
        tenant: TenantId,
        chat: Number,
        user: &User,
        edit: MemberEdit,
        limits: MemberLimits,
        check: &MemberCheck<'_>,
    ) -> Result<Option<Number>>;
    /// Removes a user from a chat and logs that. Does nothing if the user is no member.
    async fn remove_member(
        &self,
        tenant: TenantId,
        chat: Number,
        user: &User,
        check: &MemberCheck<'_>,
    ) -> Result<()>;
    /// `Invalid` for the field `members`, if one of these users cannot join another chat.
    async fn check_new_members(
        &self,
        tenant: TenantId,
        users: &[User],
        limits: MemberLimits,
    ) -> Result<()>;
    async fn member(&self, tenant: TenantId, chat: Number, user: &User) -> Result<Option<Member>>;
    async fn membership(
        &self,
        tenant: TenantId,
        chat: Number,
        user: &User,
    ) -> Result<Option<Membership>>;
    async fn members_count(&self, tenant: TenantId, chat: Number) -> Result<u64>;
    /// The members of a chat whose names come after `after`, in the order of their names.
    async fn members(
        &self,
        tenant: TenantId,
        chat: Number,
        after: Option<&User>,
        limit: u32,
    ) -> Result<Page<Member, User>>;
    /// The chats of a user. A deleted one is among them for `KEEP_MEMBERS_MS`.
    async fn memberships(
        &self,
        tenant: TenantId,
        user: &User,
    ) -> Result<HashMap<Number, Membership>>;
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
}

/// How long the members of a deleted chat are kept, so that they still get its events: a day longer
/// than the log keeps those.
pub const KEEP_MEMBERS_MS: i64 = 8 * 24 * 60 * 60 * 1_000;

/// Gets the role of a member, which cannot change meanwhile, or `None` for a user who is no member.
/// If it fails, nothing is changed.
pub type MemberCheck<'a> = dyn Fn(Option<Role>) -> Result<()> + Send + Sync + 'a;

#[derive(Clone, Copy, Debug)]
pub struct MemberLimits {
    pub members_of_chat: u64,
    /// Concurrent calls can exceed it together.
    pub chats_of_user: u64,
}

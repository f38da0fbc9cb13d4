//! The profiles of users.

use async_trait::async_trait;
use model::error::Result;
use model::{Page, Profile, ProfileEdit, Profiles, TenantId, User};
use std::collections::BTreeSet;

#[async_trait]
pub trait ProfileStore: Send + Sync {
    /// Changes the profile of a user, and returns it. `NotFound` if the application is deleted.
    async fn edit_profile(
        &self,
        tenant: TenantId,
        user: &User,
        edit: &ProfileEdit,
    ) -> Result<Profile>;
    async fn profiles_of(&self, tenant: TenantId, users: &BTreeSet<User>) -> Result<Profiles>;
    /// The profiles of the users that come after `after`, ascending.
    async fn profiles(
        &self,
        tenant: TenantId,
        after: Option<&User>,
        limit: u32,
    ) -> Result<Page<(User, Profile), User>>;
}

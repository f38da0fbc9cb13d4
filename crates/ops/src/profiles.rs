//! The profiles of users. They are looked up when something is read, and never copied into it.

use crate::requests::growth;
use crate::state::Ops;
use model::error::Result;
use model::{Page, Profile, ProfileEdit, Profiles, TenantId, User};
use ports::retry::retry_conflicts;
use std::collections::BTreeSet;

impl Ops {
    pub async fn edit_profile(
        &self,
        tenant: TenantId,
        user: &User,
        edit: &ProfileEdit,
    ) -> Result<Profile> {
        let old = self.profile(tenant, user).await?;
        let before = old.text_bytes(user);
        self.check_quota(tenant, growth(before, old.edited(edit).text_bytes(user)))?;
        retry_conflicts(|| self.ports.store.edit_profile(tenant, user, edit)).await
    }

    /// Every name is a user, so one without a profile has an empty one.
    pub async fn profile(&self, tenant: TenantId, user: &User) -> Result<Profile> {
        let mut profiles = self.profiles_of(tenant, [user.clone()].into()).await?;
        Ok(profiles.remove(user).unwrap_or_default())
    }

    pub async fn profiles_of(&self, tenant: TenantId, users: BTreeSet<User>) -> Result<Profiles> {
        self.ports.store.profiles_of(tenant, &users).await
    }

    pub async fn profiles(
        &self,
        tenant: TenantId,
        after: Option<&User>,
        limit: u32,
    ) -> Result<Page<(User, Profile), User>> {
        self.ports.store.profiles(tenant, after, limit).await
    }
}

//! Applications, their quotas and keys.

use async_trait::async_trait;
use model::error::Result;
use model::rates::Rates;
use model::{
    AppId, Application, Fingerprint, KeyId, KeyRecord, Millis, Name, Page, Quota, RetentionDays,
    TenantId, Token, Usage,
};

/// How many revoked and expired keys stay when a key is added: those that ended last.
pub const MAX_ENDED_KEYS: usize = 20;

/// Applications and their keys. Writes are synchronous: when a method returns, the next read sees
/// it. With a journal, creating, renaming and deleting an application and setting its limits return
/// only when that is journaled, too; otherwise with `OutcomeUnknown`.
#[async_trait]
pub trait Applications: Send + Sync {
    /// Stores a new application with its first key. `Creation::Existing` or `Creation::Deleted`
    /// when `idem_key` was used before; nothing is stored then. `Conflict` when the id or the token
    /// is taken: retry with new random values.
    async fn create_application(&self, new: NewApplication) -> Result<Creation>;
    /// What `create_application` would return for this `idem_key`, if the key was used before.
    async fn earlier_creation(&self, idem_key: &str) -> Result<Option<Creation>>;
    /// A live application with its exact count of chats. What it uses of its quota is as of the
    /// last fold.
    async fn application(&self, tenant: TenantId) -> Result<Option<Application>>;
    /// Live applications, oldest first, and how many there are in all. A deletion moves the offset
    /// of later applications, but not their place after another one.
    async fn applications(
        &self,
        start: ApplicationsStart,
        limit: u32,
    ) -> Result<(Page<Application, Token>, u64)>;
    /// False when the application was deleted.
    async fn rename_application(&self, tenant: TenantId, name: &Name, now: Millis) -> Result<bool>;
    /// False when the application was deleted.
    async fn set_quota(&self, tenant: TenantId, quota: Quota, now: Millis) -> Result<bool>;
    /// False when the application was deleted.
    async fn set_rate_limit(&self, tenant: TenantId, rates: Rates, now: Millis) -> Result<bool>;
    /// For all its chats that have no retention of their own. False when the application was
    /// deleted.
    async fn set_retention(
        &self,
        tenant: TenantId,
        days: Option<RetentionDays>,
        now: Millis,
    ) -> Result<bool>;

    /// Marks the application as deleted; `Upkeep` removes its contents later. Its row stays for
    /// good, without name and salt, so that it is never mistaken for an unknown application. False
    /// when it was deleted before.
    async fn delete_application(&self, tenant: TenantId, now: Millis) -> Result<bool>;
    /// Adds a key. False when the application has `limit` keys already that are live when the new
    /// one is created, or was deleted. `Unauthenticated` unless the key `by`, with which this was
    /// requested, is live until the new one is stored.
    async fn add_key(
        &self,
        tenant: TenantId,
        by: Option<KeyId>,
        key: KeyRecord,
        limit: u32,
    ) -> Result<bool>;
    /// False if the key does not exist or was revoked before.
    async fn revoke_key(&self, tenant: TenantId, id: KeyId, now: Millis) -> Result<bool>;
}

/// Finds what is needed to authenticate the callers of an application, and to enforce its quota.
/// Implementations may cache it for up to a minute.
#[async_trait]
pub trait ApplicationRecords: Send + Sync {
    /// The live application with this token; `None` for unknown and deleted ones alike.
    async fn find(&self, token: Token) -> Result<Option<ApplicationRecord>>;
    /// Removes the application from the cache. What a call of `find` that has already begun reads
    /// is not cached. Call this before its keys or its quota are changed or it is deleted, and
    /// again afterwards. If the first call fails, the change must not begin.
    async fn invalidate(&self, _token: Token) -> Result<()> {
        Ok(())
    }
}

/// Where a page of applications starts.
#[derive(Clone, Copy, Debug)]
pub enum ApplicationsStart {
    Offset(u64),
    /// After this application, which may be deleted.
    After(Token),
}

#[derive(Clone, Debug)]
pub struct NewApplication {
    /// With an `idem_key`, it comes from `AppId::for_idempotency_key`.
    pub app: AppId,
    pub token: Token,
    pub name: Name,
    pub idem_salt: [u8; 32],
    pub idem_key: Option<(String, Fingerprint)>,
    /// The application gets the `created_at` of this key, by which the journal finds it.
    pub key: KeyRecord,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Creation {
    Created,
    /// An earlier request with the same idempotency key created this application. `fingerprint` is
    /// that of the earlier request.
    Existing {
        token: Token,
        fingerprint: Fingerprint,
    },
    /// An earlier request with the same idempotency key created an application that was deleted.
    Deleted,
}

/// What is needed to authenticate a caller, and to enforce the quota.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApplicationRecord {
    pub app: AppId,
    pub token: Token,
    pub idem_salt: [u8; 32],
    /// Live, expired and revoked keys.
    pub keys: Vec<KeyRecord>,
    pub quota: Quota,
    pub rate_limit: Rates,
    /// Rises with each erasure, to at least its `erased_at`; 0 without any.
    pub erased_at: Millis,
    /// As of the last fold before this was read.
    pub used: Usage,
}

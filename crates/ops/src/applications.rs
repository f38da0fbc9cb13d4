//! Applications, and the authentication of callers.

use crate::Ops;
use crate::keys::{matching_key, new_key};
use crate::state::after_commit;
use admission::Work;
use model::error::{Error, InvalidUserToken, Result};
use model::rates::Rates;
use model::{
    Access, AppId, Application, Fingerprint, IdempotencyKey, KeyId, KeyRecord, Millis, Name, Page,
    Quota, RetentionDays, TenantId, Token, Usage, clock,
};
use ports::retry::retry_conflicts;
use ports::{ApplicationsStart, Creation, NewApplication, Store};
use secrecy::SecretString;
use sha2::{Digest, Sha256};
use std::sync::Arc;

/// The credential that a caller has sent.
#[derive(Clone, Copy, Debug, Hash)]
pub enum Credential<'a> {
    /// No credential is required, because `CHAT_AUTH_MODE` is `none`.
    Open,
    /// The admin key, which was verified already.
    Admin,
    /// A bearer token, to be compared with the application's keys.
    Key(&'a str),
    /// The token of a user, which was verified already, but not whether the key that issued it is
    /// still valid.
    IssuedBy(KeyId),
    Missing,
}

/// A caller who may access an application.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    pub tenant: TenantId,
    /// The application's key that was sent. `None` for administrators, and if no credential is
    /// required.
    pub key: Option<KeyId>,
    pub access: Access,
    /// The rates that were set for the application.
    pub rate_limit: Rates,
    /// As in `ApplicationRecord`.
    pub erased_at: Millis,
}

/// A new application and its first key. The key cannot be read again later.
#[derive(Debug)]
pub struct CreatedApplication {
    pub application: Application,
    /// `None` when an earlier request with the same idempotency key created the application.
    pub api_key: Option<SecretString>,
    pub replayed: bool,
}

impl Ops {
    pub async fn create_application(
        &self,
        name: Name,
        key: Option<IdempotencyKey>,
    ) -> Result<CreatedApplication> {
        let idem_key = key.map(|key| stored_key(&name, &key));
        // A conflict means that the random id or token is taken, or that another request with the
        // same key is creating the application.
        let (creation, new, secret) = retry_conflicts(|| async {
            let (record, secret) = new_key(Access::Write, None, clock::now());
            let app = AppId::from_random(clock::random_u64());
            let new = NewApplication {
                app: idem_key
                    .as_ref()
                    .map_or(app, |(key, _)| app.for_idempotency_key(key)),
                token: Token::from_random(clock::random_bytes()),
                name: name.clone(),
                idem_salt: clock::random_bytes(),
                idem_key: idem_key.clone(),
                key: record,
            };
            let creation = self.ports.store.create_application(new.clone()).await?;
            Ok((creation, new, secret))
        })
        .await?;
        if creation != Creation::Created {
            return self.repeat_creation(creation, &name).await;
        }
        // Nothing is read here: if that failed, the secret would be lost.
        let application = Application {
            token: new.token,
            name,
            chats_count: 0,
            quota: Quota::default(),
            used: Usage::default(),
            rate_limit: Rates::OFF,
            retention_days: None,
            created_at: new.key.created_at,
            updated_at: new.key.created_at,
        };
        Ok(CreatedApplication {
            application,
            api_key: Some(secret),
            replayed: false,
        })
    }

    /// Like `create_application`, but creates nothing. `None` if the key is unknown.
    pub async fn application_created_with(
        &self,
        name: &Name,
        key: &IdempotencyKey,
    ) -> Result<Option<CreatedApplication>> {
        let (idem_key, _) = stored_key(name, key);
        match self.ports.store.earlier_creation(&idem_key).await? {
            Some(earlier) => self.repeat_creation(earlier, name).await.map(Some),
            None => Ok(None),
        }
    }

    /// The result of a create whose idempotency key was used before.
    async fn repeat_creation(&self, earlier: Creation, name: &Name) -> Result<CreatedApplication> {
        let Creation::Existing { token, fingerprint } = earlier else {
            return Err(Error::Gone);
        };
        if fingerprint != fingerprint_of(name) {
            return Err(Error::IdempotencyMismatch);
        }
        // If it is missing now, it was either deleted or lost in a failover. A retry finds out.
        let missing = || Error::Busy("the application has just been deleted or lost".into());
        let found = self.ports.application_records.find(token).await?;
        let app = found.ok_or_else(missing)?.app;
        Ok(CreatedApplication {
            application: self.application(authenticated(app)).await?,
            api_key: None,
            replayed: true,
        })
    }

    /// The live applications, oldest first, and their total number.
    pub async fn applications(
        &self,
        start: ApplicationsStart,
        limit: u32,
    ) -> Result<(Page<Application, Token>, u64)> {
        self.ports.store.applications(start, limit).await
    }

    /// Checks whether a caller may access an application. To a caller with a key, an unknown
    /// application and a wrong, expired or revoked key look the same.
    pub async fn authenticate(&self, token: &str, credential: Credential<'_>) -> Result<Caller> {
        // Without a credential nothing is looked up.
        let token = Token::parse(token).filter(|_| !matches!(credential, Credential::Missing));
        let found = match token {
            Some(token) => self.ports.application_records.find(token).await?,
            None => None,
        };
        if let Some(tenant) = &found {
            self.known.put(tenant);
        }
        let keys = found.as_ref().map_or(&[][..], |tenant| &tenant.keys);
        let (key, access) = match credential {
            Credential::Open | Credential::Admin => (None, Access::Write),
            Credential::Key(sent) => {
                // This hashes the key even if the application does not exist, so that the response
                // time does not reveal that.
                let key = matching_key(keys, sent, clock::now()).ok_or(Error::Unauthenticated)?;
                (Some(key.id), key.access)
            }
            Credential::IssuedBy(issuer) => {
                let now = clock::now();
                let is_issuer = |key: &KeyRecord| key.id == issuer && key.is_live(now);
                if !keys.iter().any(is_issuer) {
                    return Err(InvalidUserToken::IssuerInvalid.into());
                }
                (None, Access::Write)
            }
            Credential::Missing => return Err(Error::Unauthenticated),
        };
        let found = found.ok_or(Error::NotFound)?;
        Ok(Caller {
            tenant: authenticated(found.app),
            key,
            access,
            rate_limit: found.rate_limit,
            erased_at: found.erased_at,
        })
    }

    pub async fn application(&self, tenant: TenantId) -> Result<Application> {
        self.ports
            .store
            .application(tenant)
            .await?
            .ok_or(Error::NotFound)
    }

    pub async fn rename_application(&self, tenant: TenantId, name: Name) -> Result<Application> {
        if self
            .ports
            .store
            .rename_application(tenant, &name, clock::now())
            .await?
        {
            after_commit(self.application(tenant)).await
        } else {
            Err(Error::NotFound)
        }
    }

    /// Replaces the rates of the server for one application, from its next request on.
    pub async fn set_rate_limit(&self, tenant: TenantId, rates: Rates) -> Result<Application> {
        let token = self.application(tenant).await?.token;
        self.change_application(token, async move |store| {
            store.set_rate_limit(tenant, rates, clock::now()).await
        })
        .await?;
        // `NotFound` if it was deleted in the meantime.
        after_commit(self.application(tenant)).await
    }

    pub async fn set_retention(
        &self,
        tenant: TenantId,
        days: Option<RetentionDays>,
    ) -> Result<Application> {
        retry_conflicts(|| self.ports.store.set_retention(tenant, days, clock::now())).await?;
        // `NotFound` if it is deleted.
        after_commit(self.application(tenant)).await
    }

    pub async fn delete_application(&self, tenant: TenantId) -> Result<()> {
        let token = self.application(tenant).await?.token;
        let deleted = self
            .change_application(token, async move |store| {
                store.delete_application(tenant, clock::now()).await
            })
            .await?;
        if deleted {
            Ok(())
        } else {
            Err(Error::NotFound)
        }
    }

    /// Changes an application's keys or limits, or deletes it, and removes it from caches before
    /// and after that, in a task of its own: the store completes a COMMIT even if the caller gives
    /// up, and no cache may keep what was read before.
    pub(crate) async fn change_application<F>(
        &self,
        token: Token,
        change: impl FnOnce(Arc<dyn Store>) -> F,
    ) -> Result<bool>
    where
        F: Future<Output = Result<bool>> + Send + 'static,
    {
        let change = change(self.ports.store.clone());
        let records = self.ports.application_records.clone();
        let task = tokio::spawn(Work::current().run(async move {
            records.invalidate(token).await?;
            let changed = change.await;
            if let Err(error) = records.invalidate(token).await {
                tracing::warn!(%error, "an application was changed, but its cache entry could not be invalidated a second time");
            }
            changed
        }));
        task.await.map_err(Error::internal)?
    }

    pub(crate) async fn idem_salt(&self, tenant: TenantId) -> Result<[u8; 32]> {
        if let Some(known) = self.known.get(tenant) {
            return Ok(known.idem_salt);
        }
        let application = self.application(tenant).await?;
        let records = &self.ports.application_records;
        let found = records.find(application.token).await?;
        Ok(found.ok_or(Error::NotFound)?.idem_salt)
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "this is where callers are authenticated"
)]
fn authenticated(app: AppId) -> TenantId {
    TenantId::authenticated(app)
}

/// Idempotency keys of creates are unique across all applications. The store keeps their hashes,
/// which have a fixed length, and the fingerprints of their requests.
fn stored_key(name: &Name, key: &IdempotencyKey) -> (String, Fingerprint) {
    (hex(&Sha256::digest(key.as_str())), fingerprint_of(name))
}

fn fingerprint_of(name: &Name) -> Fingerprint {
    Fingerprint::of(&[b"create_application", name.as_str().as_bytes()])
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

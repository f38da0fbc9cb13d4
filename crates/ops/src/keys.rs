//! The keys of an application: adding, listing and revoking them, and finding the one that was
//! sent.

use crate::Ops;
use crate::counts::KEEP_KEYS_MS;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use model::error::{Error, Result};
use model::{Access, Application, InvalidValue, KeyId, KeyRecord, Millis, TenantId, clock};
use secrecy::SecretString;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

/// Two active keys are enough to replace one without an interruption.
const MAX_LIVE_KEYS: u32 = 2;

impl Ops {
    /// Adds a key beside the old one. The secret is returned only here, so nothing is read after it
    /// was stored. `by` is the key of the request.
    pub async fn rotate_key(
        &self,
        tenant: TenantId,
        by: Option<KeyId>,
        access: Access,
        expires_at: Option<Millis>,
    ) -> Result<(Application, KeyRecord, SecretString)> {
        let now = clock::now();
        if expires_at.is_some_and(|expires_at| expires_at <= now) {
            let problem = InvalidValue::new(
                "is not in the future",
                "send a later time, or leave it out for a key that does not expire",
            );
            return Err(Error::invalid("expires_at", problem));
        }
        let application = self.application(tenant).await?;
        let (record, secret) = new_key(access, expires_at, now);
        let new = record.clone();
        let added = self
            .change_application(application.token, async move |store| {
                store.add_key(tenant, by, new, MAX_LIVE_KEYS).await
            })
            .await?;
        if added {
            return Ok((application, record, secret));
        }
        // `NotFound` if it was deleted in the meantime.
        self.application(tenant).await?;
        let problem = format!("has {MAX_LIVE_KEYS} active keys already");
        Err(Error::invalid(
            "keys",
            InvalidValue::new(problem, "revoke one of them first: DELETE ../keys/{key_id}"),
        ))
    }

    /// Live keys, and those that expired or were revoked in the last 30 days, oldest first.
    pub async fn keys(&self, tenant: TenantId) -> Result<Vec<KeyRecord>> {
        let application = self.application(tenant).await?;
        let records = &self.ports.application_records;
        let found = records.find(application.token).await?;
        // The cached application may contain keys that were removed from the store.
        let oldest_end = clock::now().plus(-KEEP_KEYS_MS);
        let mut keys = found.ok_or(Error::NotFound)?.keys;
        keys.retain(|key| !key.ended_before(oldest_end));
        Ok(keys)
    }

    pub async fn revoke_key(&self, tenant: TenantId, id: &str) -> Result<()> {
        let id = KeyId::parse(id).ok_or(Error::NotFound)?;
        let token = self.application(tenant).await?.token;
        let revoked = self
            .change_application(token, async move |store| {
                store.revoke_key(tenant, id, clock::now()).await
            })
            .await?;
        if revoked {
            Ok(())
        } else {
            Err(Error::NotFound)
        }
    }
}

/// `cs_<key id>_<43 base64url characters of 32 random bytes>`. With 256 random bits, a fast hash is
/// safe.
pub(crate) fn new_key(
    access: Access,
    expires_at: Option<Millis>,
    now: Millis,
) -> (KeyRecord, SecretString) {
    let id = KeyId::from_random(clock::random_u64());
    let secret = URL_SAFE_NO_PAD.encode(clock::random_bytes::<32>());
    let key = format!("cs_{id}_{secret}");
    let record = KeyRecord {
        id,
        hash: Sha256::digest(&key).into(),
        access,
        created_at: now,
        expires_at,
        revoked_at: None,
    };
    (record, key.into())
}

/// The live key that was sent. Compares with every live key, each in constant time.
pub(crate) fn matching_key<'a>(
    keys: &'a [KeyRecord],
    sent: &str,
    now: Millis,
) -> Option<&'a KeyRecord> {
    let sent: [u8; 32] = Sha256::digest(sent).into();
    let live = keys.iter().filter(|key| key.is_live(now));
    live.fold(None, |matching, key| {
        let matches = bool::from(key.hash.ct_eq(&sent));
        if matches { Some(key) } else { matching }
    })
}

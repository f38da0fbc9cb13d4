//! How a retry is recognized: the uid and the fingerprint of a request with an idempotency key.

use crate::Ops;
use hmac::{Hmac, KeyInit, Mac};
use model::error::Result;
use model::{ExternalKey, Fingerprint, IdempotencyKey, Number, TenantId, Uid, clock};
use serde::Serialize;
use sha2::Sha256;

impl Ops {
    /// The uid of a request. With an idempotency key, it is an HMAC of the operation, the numbers
    /// of its objects and the key, so every retry gets the same one. The salt belongs to the
    /// application and never changes. Without a key, the uid is derived from the time and random
    /// bits.
    pub(crate) async fn uid(
        &self,
        tenant: TenantId,
        operation: &str,
        objects: &[Number],
        key: Option<&IdempotencyKey>,
    ) -> Result<Uid> {
        let Some(key) = key else {
            return Ok(clock::new_uid());
        };
        self.derived_uid(tenant, operation, objects, key.as_str())
            .await
    }

    /// Every request that creates the chat with this number and key gets the same uid.
    pub(crate) async fn uid_of_keyed_chat(
        &self,
        tenant: TenantId,
        number: Number,
        key: &ExternalKey,
    ) -> Result<Uid> {
        self.derived_uid(tenant, "keyed_chat", &[number], key.as_str())
            .await
    }

    async fn derived_uid(
        &self,
        tenant: TenantId,
        operation: &str,
        objects: &[Number],
        key: &str,
    ) -> Result<Uid> {
        let salt = self.idem_salt(tenant).await?;
        let mut mac = Hmac::<Sha256>::new_from_slice(&salt).expect("HMAC takes keys of any length");
        // It is clear where each part ends, because all requests of an operation have equally many
        // objects.
        mac.update(&(operation.len() as u64).to_be_bytes());
        mac.update(operation.as_bytes());
        for object in objects {
            mac.update(&object.get().to_be_bytes());
        }
        mac.update(key.as_bytes());
        let mut first = [0; 16];
        first.copy_from_slice(&mac.finalize().into_bytes()[..16]);
        Ok(Uid::from_digest(first))
    }
}

/// Covers the fields of a request with an idempotency key. Its uid covers the operation and the
/// application.
pub(crate) fn fingerprint(
    key: Option<&IdempotencyKey>,
    fields: &impl Serialize,
) -> Option<Fingerprint> {
    key.map(|_| {
        let fields = serde_json::to_vec(fields).expect("every field has a JSON form");
        Fingerprint::of(&[&fields])
    })
}

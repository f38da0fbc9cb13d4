//! The text format of a cached application. An entry that cannot be parsed, for example one of
//! another release, counts as not cached.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use model::error::{Error, Result};
use model::rates::Rates;
use model::{AppId, KeyId, KeyRecord, Millis, Quota, Token, Usage};
use ports::ApplicationRecord;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
struct CachedApplication {
    app: AppId,
    idem_salt: String,
    keys: Vec<CachedKey>,
    quota: Quota,
    rate_limit: Rates,
    erased_at: Millis,
    used: Usage,
}

#[derive(Serialize, Deserialize)]
struct CachedKey {
    id: KeyId,
    hash: String,
    access: String,
    created_at: Millis,
    expires_at: Option<Millis>,
    revoked_at: Option<Millis>,
}

/// Leaves out the token: it may be a secret, and `decode` receives it from its caller.
pub(super) fn encode(tenant: &ApplicationRecord) -> Result<String> {
    let ApplicationRecord {
        app,
        token: _,
        idem_salt,
        keys,
        quota,
        rate_limit,
        erased_at,
        used,
    } = tenant;
    let keys = keys.iter().map(|key| CachedKey {
        id: key.id,
        hash: URL_SAFE_NO_PAD.encode(key.hash),
        access: key.access.as_str().to_owned(),
        created_at: key.created_at,
        expires_at: key.expires_at,
        revoked_at: key.revoked_at,
    });
    let application = CachedApplication {
        app: *app,
        idem_salt: URL_SAFE_NO_PAD.encode(idem_salt),
        keys: keys.collect(),
        quota: *quota,
        rate_limit: *rate_limit,
        erased_at: *erased_at,
        used: *used,
    };
    serde_json::to_string(&application).map_err(Error::internal)
}

pub(super) fn decode(text: &str, token: Token) -> Option<ApplicationRecord> {
    let application: CachedApplication = serde_json::from_str(text).ok()?;
    let keys = application.keys.into_iter().map(|key| {
        Some(KeyRecord {
            id: key.id,
            hash: bytes(&key.hash)?,
            access: key.access.parse().ok()?,
            created_at: key.created_at,
            expires_at: key.expires_at,
            revoked_at: key.revoked_at,
        })
    });
    Some(ApplicationRecord {
        app: application.app,
        token,
        idem_salt: bytes(&application.idem_salt)?,
        keys: keys.collect::<Option<_>>()?,
        quota: application.quota,
        rate_limit: application.rate_limit,
        erased_at: application.erased_at,
        used: application.used,
    })
}

fn bytes(text: &str) -> Option<[u8; 32]> {
    URL_SAFE_NO_PAD.decode(text).ok()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Access;

    #[test]
    fn an_encoded_application_can_be_decoded_and_does_not_contain_its_token() {
        let key = |id, revoked_at| KeyRecord {
            id: KeyId::from_random(id),
            hash: [7; 32],
            access: Access::Write,
            created_at: Millis::new(1),
            expires_at: None,
            revoked_at,
        };
        let tenant = ApplicationRecord {
            erased_at: model::Millis::new(0),
            app: AppId::from_stored(9),
            token: Token::from_random([5; 16]),
            idem_salt: [1; 32],
            keys: vec![
                key(1, None),
                key(2, Some(Millis::new(3))),
                KeyRecord {
                    access: Access::Read,
                    expires_at: Some(Millis::new(4)),
                    ..key(3, None)
                },
            ],
            quota: Quota {
                chats: Some(3),
                messages: Some(5),
                bytes: None,
            },
            rate_limit: Rates::parse("key=9/s").unwrap(),
            used: Usage {
                chats: 2,
                messages: 6,
                bytes: 7,
            },
        };
        let text = encode(&tenant).unwrap();
        assert!(!text.contains(tenant.token.as_str()));
        assert_eq!(decode(&text, tenant.token), Some(tenant));
    }

    #[test]
    fn an_invalid_entry_counts_as_not_cached() {
        let token = Token::from_random([5; 16]);
        for text in [
            "",
            "{}",
            r#"{"app":1,"idem_salt":"AA","keys":[],"quota":{},"used":{"messages":0,"bytes":0}}"#,
            r#"{"app":1,"idem_salt":"","keys":[{"id":"x"}],"quota":{},"used":{"messages":0,"bytes":0}}"#,
        ] {
            assert_eq!(decode(text, token), None, "{text}");
        }
    }
}

//! The tokens of users: JSON Web Tokens (RFC 7519) that are signed with HMAC-SHA256.
//!
//! Only this system issues and accepts them. So all have the same header, and the algorithm is
//! never read from a token.

use crate::error::{Error, InvalidUserToken, Result};
use crate::{KeyId, Millis, User};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hmac::{Hmac, KeyInit, Mac};
use secrecy::{ExposeSecret, SecretString};
use serde::{Deserialize, Serialize};
use sha2::Sha256;

/// `{"alg":"HS256","typ":"JWT"}` in base64url, and the dot after it.
const HEADER: &str = "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.";

#[derive(Serialize, Deserialize)]
struct Claims {
    /// The token of the application.
    aud: String,
    sub: User,
    /// Both in seconds since 1970.
    iat: i64,
    exp: i64,
    /// The key with which the application asked for the token.
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<KeyId>,
    /// The `admin_mark` of the admin key with which it did so.
    #[serde(skip_serializing_if = "Option::is_none")]
    admin: Option<String>,
}

/// The credential with which a token is requested. The token ends with it.
#[derive(Clone, Copy)]
pub enum Issuer<'a> {
    /// The server requires no keys.
    Anyone,
    Key(KeyId),
    AdminKey(&'a str),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VerifiedToken {
    pub user: User,
    /// Rounded down to a second.
    pub issued_at: Millis,
    /// The application's key that issued it, which may have been revoked since.
    pub key: Option<KeyId>,
}

/// The keys of `CHAT_SIGNING_KEY`. The first one signs. All are accepted, so that a key can be
/// replaced.
#[derive(Clone, Debug, Default)]
pub struct SigningKeys(Vec<SecretString>);

impl SigningKeys {
    pub fn new(keys: Vec<SecretString>) -> Self {
        Self(keys)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// A token with which `user` can access the application `application` until `expires_at`,
    /// rounded down to a second.
    pub fn issue(
        &self,
        application: &str,
        user: &User,
        issuer: Issuer<'_>,
        now: Millis,
        expires_at: Millis,
    ) -> Result<String> {
        let key = self.0.first().ok_or_else(|| {
            let problem = "it is not set, so users cannot get tokens";
            Error::unavailable("CHAT_SIGNING_KEY", problem)
        })?;
        let (application_key, admin) = match issuer {
            Issuer::Anyone => (None, None),
            Issuer::Key(id) => (Some(id), None),
            Issuer::AdminKey(admin_key) => (None, Some(admin_mark(key, admin_key))),
        };
        let claims = Claims {
            aud: application.to_owned(),
            sub: user.clone(),
            iat: now.get().div_euclid(1_000),
            exp: expires_at.get().div_euclid(1_000),
            key: application_key,
            admin,
        };
        let claims = serde_json::to_vec(&claims).expect("claims are texts and numbers");
        let signed = format!("{HEADER}{}", URL_SAFE_NO_PAD.encode(claims));
        let signature = signature(key, &signed).finalize().into_bytes();
        Ok(format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature)))
    }

    /// A token that no key of the application has issued needs one of `admin_keys`, unless these
    /// are `None` because the server requires no keys.
    pub fn verify(
        &self,
        token: &str,
        application: &str,
        admin_keys: Option<&[SecretString]>,
        now: Millis,
    ) -> Result<VerifiedToken, InvalidUserToken> {
        let claims = self.signed_claims(token);
        let (signing_key, claims) = claims.ok_or(InvalidUserToken::WrongSignature)?;
        let Claims {
            aud,
            sub,
            iat,
            exp,
            key,
            admin,
        } = claims;
        if aud != application {
            return Err(InvalidUserToken::OtherApplication);
        }
        if now.get() >= exp.saturating_mul(1_000) {
            return Err(InvalidUserToken::Expired);
        }
        let is_issuer = |admin_key: &SecretString| {
            admin == Some(admin_mark(signing_key, admin_key.expose_secret()))
        };
        if key.is_none() && admin_keys.is_some_and(|keys| !keys.iter().any(is_issuer)) {
            return Err(InvalidUserToken::IssuerInvalid);
        }
        Ok(VerifiedToken {
            user: sub,
            issued_at: Millis::new(iat.saturating_mul(1_000)),
            key,
        })
    }

    /// The key that has signed the token, and its claims.
    fn signed_claims(&self, token: &str) -> Option<(&SecretString, Claims)> {
        let (signed, sent) = token.rsplit_once('.')?;
        let sent = URL_SAFE_NO_PAD.decode(sent).ok()?;
        let mut keys = self.0.iter();
        // This compares in constant time.
        let key = keys.find(|key| signature(key, signed).verify_slice(&sent).is_ok())?;
        let claims = URL_SAFE_NO_PAD.decode(signed.strip_prefix(HEADER)?).ok()?;
        Some((key, serde_json::from_slice(&claims).ok()?))
    }
}

/// Whether this credential is the token of a user, valid or not.
pub fn is_user_token(credential: &str) -> bool {
    credential.starts_with(HEADER)
}

/// Identifies an admin key. Users can read it, but cannot test guesses without the signing key.
fn admin_mark(signing_key: &SecretString, admin_key: &str) -> String {
    let mark = signature(signing_key, &format!("admin key:{admin_key}"));
    URL_SAFE_NO_PAD.encode(&mark.finalize().into_bytes()[..12])
}

fn signature(key: &SecretString, signed: &str) -> Hmac<Sha256> {
    let key = key.expose_secret().as_bytes();
    let mut mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes keys of any length");
    mac.update(signed.as_bytes());
    mac
}

#[cfg(test)]
mod tests {
    use super::*;
    use InvalidUserToken::{Expired, OtherApplication, WrongSignature};

    const NOW: Millis = Millis::new(1_700_000_000_500);

    fn keys(keys: &[&str]) -> SigningKeys {
        let keys = keys.iter().map(|key| SecretString::from(*key));
        SigningKeys(keys.collect())
    }

    fn ada() -> User {
        User::parse("ada").unwrap()
    }

    #[test]
    fn a_token_is_a_json_web_token() {
        // As computed by another implementation.
        let expected = "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.eyJhdWQiOiJBUFAiLCJzdWIiOiJhZGEiLCJpYXQiOjE3MDAwMDAwMDAsImV4cCI6MTcwMDAwMzYwMH0.gRdfEUieVYB-OgVO5Oqc1sxwz5MmdSMUZr-JM0pSUOg";
        let expires_at = Millis::new(1_700_003_600_000);
        let token = keys(&["a-signing-key-of-32-characters-x"]).issue(
            "APP",
            &ada(),
            Issuer::Anyone,
            NOW,
            expires_at,
        );
        assert_eq!(token.unwrap(), expected);
        assert!(is_user_token(expected));
    }

    #[test]
    fn a_token_is_valid_for_one_application_until_it_expires() {
        let keys = keys(&["key"]);
        let id = KeyId::from_random(7);
        let (issuer, verified) = (
            Issuer::Key(id),
            Ok(VerifiedToken {
                user: ada(),
                issued_at: NOW.plus(-500),
                key: Some(id),
            }),
        );
        let token = keys
            .issue("APP", &ada(), issuer, NOW, NOW.plus(2_000))
            .unwrap();
        assert_eq!(keys.verify(&token, "APP", None, NOW), verified);
        assert_eq!(
            keys.verify(&token, "OTHER", None, NOW),
            Err(OtherApplication)
        );
        assert_eq!(keys.verify(&token, "APP", None, NOW.plus(1_499)), verified);
        assert_eq!(
            keys.verify(&token, "APP", None, NOW.plus(1_500)),
            Err(Expired)
        );
    }

    #[test]
    fn while_a_key_is_replaced_the_tokens_of_both_are_valid() {
        let token = |signing: &[&str]| {
            let keys = keys(signing);
            keys.issue("APP", &ada(), Issuer::Anyone, NOW, NOW.plus(9_000))
                .unwrap()
        };
        let is_valid = |accepted: &[&str], token: &str| {
            let verified = keys(accepted).verify(token, "APP", None, NOW);
            verified.is_ok()
        };
        assert!(is_valid(&["old", "new"], &token(&["new", "old"])));
        assert!(is_valid(&["new", "old"], &token(&["old"])));
        assert!(!is_valid(&["new"], &token(&["old", "new"])));
        assert!(!is_valid(&[], &token(&["old"])));
        assert!(
            keys(&[])
                .issue("APP", &ada(), Issuer::Anyone, NOW, NOW)
                .is_err()
        );
    }

    #[test]
    fn a_token_without_a_key_of_its_application_needs_the_admin_key_that_issued_it() {
        let is_valid = |issuer, admin_keys: &[&str]| {
            let token = keys(&["old"]).issue("APP", &ada(), issuer, NOW, NOW.plus(9_000));
            let (signing, admin_keys) = (keys(&["new", "old"]), keys(admin_keys).0);
            let verified = signing.verify(&token.unwrap(), "APP", Some(&admin_keys), NOW);
            verified.is_ok()
        };
        assert!(is_valid(Issuer::AdminKey("first"), &["second", "first"]));
        assert!(!is_valid(Issuer::AdminKey("first"), &["second"]));
        assert!(!is_valid(Issuer::Anyone, &["first"]));
    }

    #[test]
    fn a_changed_token_is_refused() {
        let keys = keys(&["key"]);
        let token = keys
            .issue("APP", &ada(), Issuer::Anyone, NOW, NOW.plus(9_000))
            .unwrap();
        for at in 0..token.len() {
            let mut changed = token.clone().into_bytes();
            changed[at] = if changed[at] == b'A' { b'Z' } else { b'A' };
            let changed = String::from_utf8(changed).unwrap();
            assert_eq!(
                keys.verify(&changed, "APP", None, NOW),
                Err(WrongSignature),
                "{changed}"
            );
        }
        // Signed, but with the algorithm "none" in its header.
        let signed = token.replacen("eyJhbGciOiJIUzI1NiI", "eyJhbGciOiJub25lIiAg", 1);
        let signed = signed.rsplit_once('.').unwrap().0;
        let tag = signature(&keys.0[0], signed).finalize().into_bytes();
        let forged = format!("{signed}.{}", URL_SAFE_NO_PAD.encode(tag));
        assert_eq!(keys.verify(&forged, "APP", None, NOW), Err(WrongSignature));
    }
}

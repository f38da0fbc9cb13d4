//! Erasing all that is stored about a user.

use crate::{AppId, Millis, Token, User};
use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
use sha2::Sha256;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Erasure {
    pub app: AppId,
    /// The application's token, to invalidate its cache entry.
    pub token: Token,
    pub user: User,
    /// What was accepted up to this time is erased, and tokens from before are refused.
    pub erased_at: Millis,
}

impl Erasure {
    /// `erased_at` is so much later than the request. By then, each request of the user that was in
    /// progress is accepted or has failed, also on a machine whose clock is five seconds ahead.
    pub const DELAY_MS: i64 = 20_000;

    /// What stays of the name. `salt` is that of the application.
    pub fn hash(salt: &[u8; 32], user: &User) -> [u8; 32] {
        let mac = Hmac::<Sha256>::new_from_slice(salt).expect("HMAC takes keys of any length");
        mac.chain_update("erasure:")
            .chain_update(user.as_str())
            .finalize()
            .into_bytes()
            .into()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ErasureStatus {
    pub erased_at: Millis,
    /// `None` while it is in progress.
    pub done_at: Option<Millis>,
}

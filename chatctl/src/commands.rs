//! What each command does, one file for each group.

pub(crate) mod app;
pub(crate) mod chat;
pub(crate) mod export;
pub(crate) mod import;
pub(crate) mod member;
pub(crate) mod message;
pub(crate) mod search;
pub(crate) mod tail;
pub(crate) mod watch;

/// For requests that only this process retries.
fn random_idempotency_key() -> String {
    format!("chatctl-{:032x}", rand::random::<u128>())
}

//! Assigning numbers.

use async_trait::async_trait;
use model::error::Result;
use model::{ChatKey, Fingerprint, Millis, Number, Scope, State, Uid};

/// Assigns numbers, each only once and in ascending order, usually without a call to SQL.
#[async_trait]
pub trait Numbers: Send + Sync {
    /// The next number of `scope`. With a claim, the number is remembered for the claim's uid, so
    /// that a retried request gets the same one. In the scopes of a chat, numbers are assigned only
    /// after `mark` was called for that chat.
    async fn take(&self, scope: Scope, claim: Option<IdempotencyClaim>) -> Result<NumberGrant>;
    /// The claimed request was confirmed under the number that `take` returned: once this is
    /// recorded, `take` returns `Replay`. Does not wait for that. Until then, or if it fails, the
    /// claim counts as unconfirmed. Without effect if the claim was forgotten and a repetition got
    /// another number. Must be called inside a tokio runtime.
    fn settle(&self, scope: Scope, uid: Uid, number: Number);
    /// The claimed request definitely failed: from now on `take` returns `Unsettled`, so that a
    /// retry gets the same number without waiting. Without effect if the claim is settled or has
    /// another number.
    async fn release(&self, scope: Scope, uid: Uid, number: Number);
    /// Whether `take` has returned a number for a claim with this uid.
    async fn is_claimed(&self, scope: Scope, uid: Uid) -> Result<bool>;
    /// Records whether a chat is live or deleted. `Deleted` is final: marking the chat as live
    /// again has no effect.
    async fn mark(&self, chat: ChatKey, state: State);
    /// Called before a delete is published. From then on, `mark(Live)` is valid for one second
    /// only, because the outcome of the delete may stay unknown.
    async fn begin_deletion(&self, chat: ChatKey) -> Result<()>;
    /// The last number assigned in `scope`, or an upper bound when that is not known; 0 if none
    /// was.
    async fn last_assigned(&self, scope: Scope) -> Result<u64>;
    /// The same for many scopes, with few calls to a server. It may be lower while a block is being
    /// reserved. `None`: every number that was reserved before this call may have been assigned,
    /// and none of them will be assigned later.
    async fn last_assigned_in(&self, scopes: &[Scope]) -> Result<Vec<Option<u64>>> {
        let mut last = Vec::with_capacity(scopes.len());
        for scope in scopes {
            last.push(Some(self.last_assigned(*scope).await?));
        }
        Ok(last)
    }
    /// Returns unused numbers to the store where that is safe, and waits until claims are settled.
    /// Called once, after the last `take`.
    async fn close(&self) -> Result<()>;
}

/// Identifies a request with an idempotency key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IdempotencyClaim {
    pub uid: Uid,
    pub fingerprint: Fingerprint,
    /// The caller's time. Adapters that share numbers between processes may use their server's
    /// clock instead.
    pub now: Millis,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NumberGrant {
    /// A new number.
    Given(Number),
    /// An earlier request with this claim took the number, but was not confirmed: it failed, or its
    /// deadline has passed and its outcome is unknown. Publish again with the same uid and number.
    Unsettled(Number),
    /// An earlier request with this claim was confirmed under this number.
    Replay(Number),
    /// Another request with this claim is in progress.
    InFlight { retry_after_ms: u64 },
    /// The claim's uid was used with another fingerprint.
    Mismatch,
    /// `mark` was never called for the chat: look it up in the store, mark it, and take again.
    UnknownChat,
    /// The chat was marked deleted.
    Gone,
}

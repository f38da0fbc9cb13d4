//! Writing chats and messages, and reserving their numbers.

use crate::reading::StoredRequest;
use async_trait::async_trait;
use model::error::Result;
use model::rows::{ExistingRows, Keys, Plan};
use model::{ExternalKey, Fingerprint, Number, Partitions, Scope, TenantId, Uid};

/// The only way in which chats and messages are created and changed, except by `Upkeep`.
#[async_trait]
pub trait Writer: Send + Sync {
    /// The applications of one transaction should be in the same of these partitions.
    fn partitions(&self) -> Partitions {
        Partitions::ONE
    }
    /// In one transaction: reads and locks the rows that `keys` names, lets `plan` decide what to
    /// write, writes it and commits durably. Returns the plan that was committed. `plan` may be
    /// called again with newer rows.
    ///
    /// `Conflict`: a new row has the key or uid of an existing one, and nothing was written; read
    /// that one too. `Busy`: nothing was written; apply again. `Refused`: the store refuses a
    /// value, and nothing was written. `Unavailable`: nothing was written. `OutcomeUnknown`: the
    /// connection broke during COMMIT; applying the same commands again finds out what happened.
    async fn apply(&self, keys: &Keys, plan: &Planner<'_>) -> Result<Plan>;
}

/// A pure function that decides what to write, given the existing rows.
pub type Planner<'a> = dyn Fn(&ExistingRows) -> Plan + Send + Sync + 'a;

/// Reserves numbers durably. Every number that is ever assigned comes from here.
#[async_trait]
pub trait Sequences: Send + Sync {
    /// Reserves `size` numbers in each of the scopes, in one transaction, and returns the blocks in
    /// the order of `requests`. If the previous block of a scope does not end at `expected_lo`,
    /// another process held it and may have lost its rest: the end of that block is then recorded
    /// as a jump, in the same transaction. A block starts above `at_least`, even if the store has
    /// lost the blocks up to there. `Conflict` and `Busy`: other processes reserve numbers of the
    /// same scopes; nothing was reserved.
    async fn reserve(&self, requests: &[BlockRequest]) -> Result<Vec<Block>>;
    /// The last number reserved in `scope`; 0 if none was.
    async fn high(&self, scope: Scope) -> Result<u64>;
    /// Returns the unused rest of blocks: `high` becomes `last` where it is still `block_end`.
    /// Allowed only with an exclusive lock on the store, when no other process assigns numbers.
    async fn give_back(&self, remainders: &[UnusedNumbers]) -> Result<()>;
    /// Binds the uid of a chat create with an idempotency key to a number, before the create is
    /// published. The first binding wins and is returned.
    async fn bind_chat(
        &self,
        tenant: TenantId,
        uid: Uid,
        number: Number,
        fingerprint: Fingerprint,
    ) -> Result<StoredRequest>;
    /// Binds the key of a chat to a new number, before its create is published. The first binding
    /// wins and is returned; it lasts until the chat is deleted. `NotFound` if the application is
    /// deleted.
    async fn bind_external_key(
        &self,
        tenant: TenantId,
        key: &ExternalKey,
        number: Number,
    ) -> Result<Number>;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BlockRequest {
    pub scope: Scope,
    pub size: u32,
    /// The end of the block that the caller reserved before, if any.
    pub expected_lo: Option<u64>,
    /// The highest number that the caller knows to have been reserved, by any process; or 0.
    pub at_least: u64,
}

/// The numbers from `lo + 1` to `hi`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Block {
    pub lo: u64,
    pub hi: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnusedNumbers {
    pub scope: Scope,
    pub last: u64,
    pub block_end: u64,
}

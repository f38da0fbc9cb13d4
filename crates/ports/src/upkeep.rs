//! Maintenance of counts, deleted rows and gaps.

use async_trait::async_trait;
use model::error::Result;
use model::rows::{Count, CountKey};
use model::{ChatKey, Gap, MessageKey, Millis, Scope};

/// Maintains counts, deleted rows and the ledger of gaps. Every method may run in any number of
/// processes at once and may be repeated after a crash.
#[async_trait]
pub trait Upkeep: Send + Sync {
    /// Folds up to `limit` ledger rows into the counts and returns how many; 0 when there was
    /// nothing to fold.
    async fn fold(&self, limit: u32) -> Result<u32>;
    /// Looks at the next `limit` rows of deleted chats, for `purge`. Publish an index command for
    /// the messages before they are purged: afterwards this method does not return them any more. A
    /// message that is stored after the purge of its chat has ended is found after the next `fold`.
    async fn to_purge(&self, limit: u32) -> Result<PurgeBatch>;
    /// Marks rows as deleted and clears their contents: the messages in `next` that are still live,
    /// and live chats of deleted applications, up to `limit` rows in all. When `next` has no steps
    /// and this purges nothing, no work is left until the next `fold`.
    async fn purge(&self, next: &PurgeBatch, limit: u32, now: Millis) -> Result<Purged>;
    /// Deletes about `limit` rows that belong to something deleted and are due at `now`: the
    /// members, reactions and lists of replies of chats, and the reactions to messages. Returns how
    /// many; 0 when none was left.
    async fn clean_up(&self, limit: u32, now: Millis) -> Result<u32>;
    /// Deletes up to `limit` rows of applications that were deleted before `before`, and returns
    /// how many; 0 when none was left. The rows of the applications themselves stay as tombstones.
    async fn remove(&self, limit: u32, before: Millis) -> Result<u32>;
    /// Deletes up to `limit` keys that were revoked or expired before `before`, and results of
    /// conditions that were checked, reactions that were removed and erasures that were done before
    /// it. Returns how many; 0 when none was left.
    async fn remove_old(&self, limit: u32, before: Millis) -> Result<u32>;
    /// Removes about `limit` entries from the logs of changes, each followed by one that was
    /// written before `before`, and returns how many; 0 when none was left. So the newest entry of
    /// each application stays, but once it is as old, only its last id does.
    async fn remove_changes(&self, limit: u32, before: Millis) -> Result<u32>;
    /// The `now` of the last `expunge`; 0 if there was none.
    async fn expunged_at(&self) -> Result<Millis>;

    /// Removes what was deleted or replaced from the files of an embedded database.
    async fn expunge(&self, now: Millis) -> Result<()>;

    /// Compares up to `limit` counts after `after` with the rows they count, each in one snapshot.
    /// Returns the differences, and where to continue unless nothing was left to check.
    async fn audit(&self, after: Option<CountKey>, limit: u32) -> Result<Audit>;
    /// Corrects a count that `audit` found to be wrong. Does nothing if the count is already right
    /// again.
    async fn repair(&self, drift: &Drift) -> Result<()>;

    // The ledger of gaps: numbers that were assigned but never stored.

    /// All scopes of chats and messages that have reserved numbers which are not explained, ordered
    /// by application.
    async fn unexplained(&self, after: Option<Scope>, limit: u32) -> Result<Vec<Watermark>>;
    /// Those without a mark among the next `limit` scopes of any kind. The position is stored, and
    /// starts again after the last scope.
    async fn sweep(&self, limit: u32) -> Result<Vec<Watermark>>;
    /// Scopes without a mark that were explained, or whose new rows were folded, since their last
    /// `set_marks`.
    async fn changed(&self, limit: u32) -> Result<Vec<Watermark>>;
    /// Scopes with a mark from `through` or earlier, the oldest first.
    async fn marked(
        &self,
        through: Millis,
        after: Option<&Watermark>,
        limit: u32,
    ) -> Result<Vec<Watermark>>;
    /// Marks the last assigned number of each scope, as of `now`, unless it is explained. A scope
    /// whose earlier mark is not explained yet keeps that mark.
    async fn set_marks(&self, seen: &[(Scope, u64)], now: Millis) -> Result<()>;
    /// Numbers in `(lo, hi]` whose row is not a stub, in ascending order, at most `limit`.
    async fn present(&self, scope: Scope, lo: u64, hi: u64, limit: u32) -> Result<Vec<u64>>;
    /// Jumps in `(lo, hi]` in ascending order: ends of blocks whose rest was lost (see
    /// `Sequences::reserve`).
    async fn jumps(&self, scope: Scope, lo: u64, hi: u64) -> Result<Vec<u64>>;
    /// For each, in one transaction: records the gaps, without the numbers that became rows
    /// meanwhile, and marks everything up to `through` as explained. A mark above `through` is
    /// kept. So are stubs, for a create that arrives after all.
    async fn explain(&self, explanations: &[Explanation]) -> Result<()>;
    /// Looks at the next `limit` gaps, like `sweep`. Removes numbers of messages that were stored
    /// after all, and returns how many. Deletes the stubs in gaps from before `stubs_before`.
    async fn trim_gaps(&self, limit: u32, stubs_before: Millis) -> Result<u64>;
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PurgeBatch {
    /// Live, although their chats are deleted.
    pub messages: Vec<MessageKey>,
    pub steps: Vec<PurgeStep>,
}

/// How far the purge of a chat has come once the messages are purged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PurgeStep {
    pub chat: ChatKey,
    /// Changes when the purge starts again.
    pub mark: u64,
    /// The last number that was looked at. `None`: the purge has ended.
    pub through: Option<u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Purged {
    pub rows: u32,
    pub messages: Vec<MessageKey>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Audit {
    pub checked: u32,
    pub drifts: Vec<Drift>,
    pub next: Option<CountKey>,
}

/// A count that differs from the rows it counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Drift {
    pub counted: CountKey,
    /// The count according to the table `counts` and the ledger.
    pub recorded: Count,
    /// The live rows. For a total: the sum of the other counts.
    pub rows: Count,
}

/// What is known about the numbers of a scope up to `through`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    pub scope: Scope,
    pub gaps: Vec<Gap>,
    /// With `gaps` recorded, every number up to this one is a row, an alias or a gap.
    pub through: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Watermark {
    pub scope: Scope,
    /// The end of the last reserved block.
    pub high: u64,
    /// Every number up to this one is a row, an alias or a gap.
    pub explained: u64,
    /// The mark of an earlier pass: the last number assigned at that time, and the time.
    pub seen: Option<(u64, Millis)>,
}

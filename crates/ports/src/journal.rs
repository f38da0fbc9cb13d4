//! The journal, which keeps what was stored, and the database's position in it.

use crate::ApplicationRecords;
use async_trait::async_trait;
use model::command::DeadLetterReason;
use model::endpoint::JournalLimits;
use model::error::Result;
use model::journal::{ApplicationRow, Entry};
use model::rows::Precondition;
use model::{AppId, Erasure, Millis, Scope, Uid};
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

/// The ports for writing and checking the journal.
#[derive(Clone)]
pub struct JournalPorts {
    pub journal: Arc<dyn Journal>,
    pub commits: Arc<dyn Commits>,
    pub application_records: Arc<dyn ApplicationRecords>,
}

/// Entries in the order in which they were appended. The oldest ones go by themselves.
#[async_trait]
pub trait Journal: Send + Sync {
    /// `Ok` if entries can be appended now.
    async fn ready(&self) -> Result<()>;
    /// `Ok`: the entry is in the journal, perhaps twice. After an error, it may be there or not.
    async fn append(&self, entry: &Entry) -> Result<()>;
    /// Reads the entries of this system, also those that are appended later.
    async fn read(&self, start: JournalStart) -> Result<Box<dyn JournalReader>>;
    /// Makes a dead letter of a command of an entry.
    async fn dead_letter(
        &self,
        command: &[u8],
        reason: DeadLetterReason,
        detail: String,
    ) -> Result<()>;
    fn limits(&self) -> JournalLimits;
}

/// Where reading starts. It may start a little earlier; and later, if the entry is gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JournalStart {
    First,
    /// If that is beyond the end, nothing is read until the journal has grown so far.
    Offset(u64),
    Last,
    /// At the first entry that was appended after this time.
    Time(Millis),
}

#[async_trait]
pub trait JournalReader: Send {
    /// The next entry and its offset, which may skip numbers. Fails if none arrives for some
    /// seconds, and for an entry of a newer version.
    async fn next(&mut self) -> Result<(u64, Entry)>;
}

/// The ids of the transactions that the database has committed, and how far the journal was
/// compared with them. When the database goes back, all of this goes back with it.
#[async_trait]
pub trait Commits: Send + Sync {
    async fn status(&self) -> Result<JournalStatus>;
    /// Commits the id `commit` and returns the status of that moment, unless another worker holds
    /// the lease. Takes `lease` if there is none, but does not renew it.
    async fn begin_check(
        &self,
        commit: Uid,
        lease: Lease,
        now: Millis,
    ) -> Result<Option<JournalStatus>>;
    /// In one transaction that writes, so that a replica cannot answer: moves the cursor if it is
    /// at `step.from` and all of `step.commits` were committed. Renews the lease if it is there.
    async fn move_cursor(&self, step: &CursorStep<'_>) -> Result<CursorMove>;
    /// Records that the database has lost the commits since about `since`, and commits the id
    /// `commit`. Every sequence jumps at its next reservation, and every webhook gets a `reset`.
    async fn record_loss(&self, commit: Uid, since: Millis, now: Millis) -> Result<()>;
    /// Stores an application again, unless its row is newer or deleted, and commits the id
    /// `commit`.
    async fn restore_application(&self, commit: Uid, row: &ApplicationRow) -> Result<()>;
    /// Begins an erasure again, and commits the id `commit`.
    async fn restore_erasure(&self, commit: Uid, erasure: &Erasure) -> Result<()>;

    /// Raises each sequence to at least this number, and commits the id `commit`.
    async fn restore_sequences(&self, commit: Uid, ends: &BTreeMap<Scope, u64>) -> Result<()>;
    /// Stores the results of conditions that have none, and commits the id `commit`.
    async fn restore_preconditions(&self, commit: Uid, checked: &[Precondition]) -> Result<()>;
    /// Whether the application has no row although the journal was checked through `moment`.
    async fn is_unknown(&self, app: AppId, moment: Millis) -> Result<bool>;
}

/// Times are 0 for "never".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JournalStatus {
    /// The last entry that was checked.
    pub cursor: Option<Cursor>,
    /// The database contains everything that was journaled before this time.
    pub checked_through: Millis,
    pub lease: Option<Lease>,
    /// A loss was recorded, and no check has reached its end since.
    pub is_replaying: bool,
    /// When a loss was last recorded, or the database was declared restored.
    pub went_back_at: Millis,
    /// When entries were last found gone before they were checked.
    pub too_short_at: Millis,
}

/// Which worker checks the journal. A lease only saves work: concurrent checks are harmless.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lease {
    pub holder: Uid,
    pub until: Millis,
}

impl Lease {
    const DURATION_MS: i64 = 5_000;

    pub fn new(holder: Uid, now: Millis) -> Self {
        let until = now.plus(Self::DURATION_MS);
        Self { holder, until }
    }

    /// A lease that ends much later than a new one would was taken while a clock was ahead.
    pub fn is_valid(self, now: Millis) -> bool {
        (now..now.plus(2 * Self::DURATION_MS)).contains(&self.until)
    }
}

/// Identifies an entry. The offset alone does not: a journal that was replaced starts again at 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cursor {
    pub offset: u64,
    pub written_at: Millis,
}

#[derive(Clone, Copy, Debug)]
pub struct CursorStep<'a> {
    pub from: Option<Cursor>,
    pub to: Option<Cursor>,
    pub commits: &'a HashSet<Uid>,
    pub lease: Lease,
    /// An id that is committed if the cursor is moved.
    pub commit: Option<Uid>,
    /// Set in the last step of a check.
    pub checked_through: Option<Millis>,
    pub too_short_at: Option<Millis>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CursorMove {
    Moved,
    /// The database does not contain these transactions. The cursor was not moved.
    Missing(HashSet<Uid>),
    /// The cursor is not where the step starts: another worker has moved it, or it went back.
    Outdated,
}

/// How long behind `JournalStatus::checked_through` the ids of transactions are kept.
pub const KEEP_COMMITS_MS: i64 = 60 * 60 * 1_000;

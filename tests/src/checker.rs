//! Checks a history of operations against the final state of the system, like Jepsen's checkers.
//!
//! Clients record each operation with its times and its result. Then the faults end, the system
//! comes to rest, and its whole state is read over HTTP. The checker does not depend on the
//! implementation. An operation with an unknown result may have been executed once or not at all; a
//! refused operation must have had no effect. Every anomaly is reported with the guarantee that it
//! violates.

mod counts;
mod creations;
mod final_state;
mod history;
mod numbers;
mod reads;
mod rows;
#[cfg(test)]
mod tests;

use creations::{Changes, Creation, creations};
pub use final_state::{FinalState, Gap, Resolution, Row, ScopeState};
pub use history::{Invocation, Operation, OperationResult, Scope};
pub(crate) use numbers::uncovered;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;
use std::ops::Range;

/// A guarantee of the system, see `docs/guarantees.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Guarantee {
    /// Every accepted create becomes exactly one row, and its number resolves to that row; accepted
    /// edits and deletes are executed.
    Durable,
    /// At most one row for each idempotency key, and for each request without one.
    Once,
    /// A number is never given to two messages, and a message is stored under a number that its
    /// client was given.
    Unique,
    /// If create A was answered before create B was sent, A has the lower number.
    Increasing,
    /// Every missing number below the highest has a recorded cause.
    Explained,
    /// A count equals the number of rows.
    ExactCount,
    /// Search finds every live row, and nothing else.
    Searchable,
    /// No tenant sees data of another.
    Applications,
    /// A refused request leaves no row.
    DefiniteErrors,
    /// An accepted number is never unknown to a reader, and no client reads an older revision after
    /// a newer one.
    ReadYourWrites,
}

impl Guarantee {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Durable => "I1 durable",
            Self::Once => "I2 once",
            Self::Unique => "I3 unique",
            Self::Increasing => "I4 increasing",
            Self::Explained => "I5 explained",
            Self::ExactCount => "I6 exact count",
            Self::Searchable => "I7 searchable",
            Self::Applications => "I8 tenants",
            Self::DefiniteErrors => "I9 definite errors",
            Self::ReadYourWrites => "read your writes",
        }
    }
}

/// A violation of a guarantee.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Anomaly {
    pub guarantee: Guarantee,
    pub scope: Scope,
    pub description: String,
}

impl fmt::Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            guarantee,
            scope,
            description,
        } = self;
        write!(f, "{}, {scope}: {description}", guarantee.as_str())
    }
}

/// Expectations that depend on how the system is deployed, and on its faults. Times are those of
/// the history, and an empty range means never.
#[derive(Clone, Debug, Default)]
pub struct Expectations {
    /// Creates are accepted after their commit, so counts include them immediately. Otherwise a
    /// worker stores them later.
    pub stored_on_accept: bool,
    /// From the moment the database lost commits until the journal was replayed. A read may miss
    /// what was accepted or read before.
    pub database_is_behind: Range<u64>,
    /// While two Redis primaries may have given numbers. These numbers need not increase.
    pub two_redis_primaries: Range<u64>,
}

/// Whether the time from `start` to `end` lies at least partly in `window`.
fn overlaps(window: &Range<u64>, start: u64, end: u64) -> bool {
    !window.is_empty() && start < window.end && window.start <= end
}

/// Returns all anomalies, scope by scope.
pub fn check(
    history: &[Operation],
    final_state: &FinalState,
    expectations: &Expectations,
) -> Vec<Anomaly> {
    let mut operations: BTreeMap<&Scope, Vec<&Operation>> = BTreeMap::new();
    for op in history {
        operations.entry(&op.scope).or_default().push(op);
    }
    let scopes_by_content = rows::scopes_by_content(history);
    let empty = ScopeState::default();
    let scopes: BTreeSet<&Scope> = operations
        .keys()
        .copied()
        .chain(final_state.scopes.keys())
        .collect();
    let mut anomalies = Anomalies::default();
    for scope in scopes {
        let operations = operations.get(scope).map_or(&[][..], Vec::as_slice);
        let final_state = final_state.scopes.get(scope).unwrap_or(&empty);
        let run = ScopeRun::new(scope, operations, final_state);
        rows::check(&run, &scopes_by_content, &mut anomalies);
        numbers::check(&run, expectations, &mut anomalies);
        counts::check(&run, expectations, &mut anomalies);
        reads::check(&run, expectations, &mut anomalies);
    }
    anomalies.0
}

/// The operations in one scope, and its final state.
struct ScopeRun<'a> {
    scope: &'a Scope,
    operations: &'a [&'a Operation],
    final_state: &'a ScopeState,
    creations: Vec<Creation<'a>>,
    /// The id in the first response with each number.
    ids: BTreeMap<u64, &'a str>,
    /// By the id of the message.
    changes: HashMap<&'a str, Changes<'a>>,
}

impl<'a> ScopeRun<'a> {
    fn new(scope: &'a Scope, operations: &'a [&'a Operation], final_state: &'a ScopeState) -> Self {
        let creations = creations(operations);
        let mut ids = BTreeMap::new();
        for accepted in creations.iter().flat_map(Creation::accepted) {
            ids.entry(accepted.number).or_insert(accepted.id);
        }
        let changes = Changes::by_id(operations, &ids);
        Self {
            scope,
            operations,
            final_state,
            creations,
            ids,
            changes,
        }
    }

    /// Whether a delete of this message, or of its chat or application, may have been executed.
    fn may_be_deleted(&self, id: &str) -> bool {
        self.final_state.deleted
            || self
                .changes
                .get(id)
                .is_some_and(|changes| changes.may_be_deleted)
    }
}

#[derive(Default)]
struct Anomalies(Vec<Anomaly>);

impl Anomalies {
    fn add(&mut self, run: &ScopeRun, guarantee: Guarantee, description: String) {
        self.0.push(Anomaly {
            guarantee,
            scope: run.scope.clone(),
            description,
        });
    }
}

//! What happens to the servers: the database goes back, the broker duplicates, Redis forgets.
//!
//! A failover and a restore are the same step: the database becomes a copy that was taken at any
//! earlier moment. Processes do not notice it, and go on with their next transaction.

use super::check::forget_commits;
use super::protocol::Model;
use super::state::{Action, Commits, Entry, EntryKind, Progress, State, Write};

/// The id of an omission, which no transaction has.
const NEVER_COMMITTED: Commits = 1 << 63;

impl Model {
    pub(super) fn fail_database(&self, state: &State, steps: &mut Vec<(Action, State)>) {
        let losses_left = usize::from(self.scenario.losses - state.losses);
        if state.copies.len() < losses_left {
            let mut after = state.clone();
            after.copies.push(state.database);
            after.copies.sort_unstable();
            steps.push((Action::DatabaseCopied, after));
        }
        for copy in 0..state.copies.len() {
            let after = gone_back(state, copy);
            if let Some(after) = until_mistake(&after) {
                steps.push((Action::RestoredUntilMistake { copy }, after));
            }
            steps.push((Action::DatabaseGoesBack { copy }, after));
        }
    }

    pub(super) fn fail_broker_or_redis(&self, state: &State, steps: &mut Vec<(Action, State)>) {
        // A publisher sends an entry again until it is confirmed, so never after it was stopped.
        if self.scenario.entries_duplicated && !state.mistake_is_omitted {
            for (offset, entry) in state.journal.iter().enumerate() {
                if let Some(mut after) = self.with_fault(state) {
                    after.journal.push(*entry);
                    steps.push((Action::EntryDuplicated { offset }, after));
                }
            }
        }
        if self.scenario.redis_loses_data
            && let Some(mut after) = self.with_fault(state)
        {
            after.redis_end = 0;
            steps.push((Action::RedisLosesEverything, after));
        }
    }

    /// A copy of the state with one more fault, if the scenario has one left.
    pub(super) fn with_fault(&self, state: &State) -> Option<State> {
        (state.faults < self.scenario.faults).then(|| State {
            faults: state.faults + 1,
            ..state.clone()
        })
    }
}

fn gone_back(state: &State, copy: usize) -> State {
    let mut after = state.clone();
    after.database = after.copies.remove(copy);
    after.losses += 1;
    after.loss_is_unrecorded = true;
    after.lost_without_reset |= state.database.rows & state.acknowledged;
    after.lost_without_reset &= !after.database.rows;
    after
}

/// Stops the workers and appends an omission. `None` unless the mistake has left its queue and the
/// restored database is older.
fn until_mistake(restored: &State) -> Option<State> {
    let mistake = Write::Mistake;
    if restored.acknowledged & mistake.bit() == 0 || restored.database.contains(mistake) {
        return None;
    }
    let mut after = restored.clone();
    for check in std::mem::take(&mut after.checks) {
        forget_commits(&mut after, check.number);
    }
    for progress in &mut after.progress {
        if let Progress::Committed(_) = progress {
            *progress = Progress::Waiting;
        }
    }
    // Whoever restores one of these wants the mistake back.
    after.copies.retain(|copy| !copy.contains(mistake));
    after.journal.push(Entry {
        commit: NEVER_COMMITTED,
        kind: EntryKind::Omission,
    });
    after.acknowledged &= !mistake.bit();
    after.mistake_is_omitted = true;
    Some(after)
}

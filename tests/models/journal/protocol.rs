//! The bounds of a scenario, a switch for each rule of the protocol, and the violations.

use super::state::{Action, EntryKind, Progress, State, Violation, Write};
use crate::explore::{Outcome, explore};

/// What may happen in one exploration. All of it at once would be too many states.
#[derive(Clone, Copy)]
pub(super) struct Scenario {
    /// The exploration begins after these steps.
    pub(super) first_steps: &'static [Action],
    /// Without `Write::Application`, the application is older than every copy.
    pub(super) writes: &'static [Write],
    /// How often the database goes back.
    pub(super) losses: u8,
    /// Without the check by which violations are judged.
    pub(super) checks: u8,
    pub(super) checks_at_once: usize,
    pub(super) page_entries: usize,
    /// Failed appends, duplicated entries and losses of Redis's data, in all.
    pub(super) faults: u8,
    pub(super) entries_duplicated: bool,
    pub(super) reservation_appends_fail: bool,
    pub(super) redis_loses_data: bool,
}

/// One field for each rule that can be broken.
#[derive(Clone, Copy)]
pub(super) struct Protocol {
    pub(super) journals_commands: bool,
    /// A command is acknowledged only after its entry was confirmed.
    pub(super) awaits_append: bool,
    /// A command that is stored already is journaled, too.
    pub(super) journals_duplicates: bool,
    /// A check compares every entry after the cursor, even if the newest one is in the database.
    pub(super) compares_every_entry: bool,
    /// The cursor goes back with the database.
    pub(super) cursor_in_database: bool,
    /// After a replay, the cursor moves only if the transactions of the replay are in the database.
    pub(super) requires_replay: bool,
    /// And only if the other entries of the page are still there.
    pub(super) requires_present_entries: bool,
    /// And only if the check's last transaction before this page is still there.
    pub(super) requires_last_commit: bool,
    /// A transaction that moves the cursor has an id, so that it counts as that last one.
    pub(super) moves_have_ids: bool,
    /// A replay publishes its dead letters only after a transaction has found all of that.
    pub(super) defers_dead_letters: bool,
    /// A queued command of an application without a row waits for a check that began later.
    pub(super) waits_for_application: bool,
    /// Omissions are looked for up to the heartbeat, not only in the page.
    pub(super) looks_ahead: bool,
    /// A check that finds a missing entry lets sequences jump and resets webhooks.
    pub(super) records_loss: bool,
    pub(super) journals_reservations: bool,
    /// A replay raises the sequence to the end of each lost block.
    pub(super) restores_sequence: bool,
    /// A block starts above the last one that Redis knows.
    pub(super) starts_above_redis: bool,
}

pub(super) const CORRECT: Protocol = Protocol {
    journals_commands: true,
    awaits_append: true,
    journals_duplicates: true,
    compares_every_entry: true,
    cursor_in_database: true,
    requires_replay: true,
    requires_present_entries: true,
    requires_last_commit: true,
    moves_have_ids: true,
    defers_dead_letters: true,
    waits_for_application: true,
    looks_ahead: true,
    records_loss: true,
    journals_reservations: true,
    restores_sequence: true,
    starts_above_redis: true,
};

/// A protocol in a scenario.
pub(super) struct Model {
    pub(super) protocol: Protocol,
    pub(super) scenario: Scenario,
}

impl Protocol {
    pub(super) fn explore(
        self,
        scenario: Scenario,
        violations: &[Violation],
    ) -> Outcome<State, Action, Violation> {
        let model = Model {
            protocol: self,
            scenario,
        };
        let check = |state: &State| {
            let settled = model.settled(state);
            let is_violated = |violation: &Violation| violated(state, &settled, *violation);
            violations.iter().copied().find(is_violated)
        };
        explore(model.initial(), |state| model.next(state), check)
    }
}

impl Model {
    fn initial(&self) -> State {
        let writes = self.scenario.writes;
        let mut state = State {
            progress: vec![Progress::Waiting; writes.len()],
            ..State::default()
        };
        if !writes.contains(&Write::Application) {
            state.database.store(Write::Application);
            state.acknowledged = Write::Application.bit();
        }
        for action in self.scenario.first_steps {
            let step = self.next(&state).into_iter().find(|(one, _)| one == action);
            state = step.expect("the action can be taken here").1;
        }
        state
    }

    fn next(&self, state: &State) -> Vec<(Action, State)> {
        let mut steps = Vec::new();
        self.advance_writes(state, &mut steps);
        self.advance_checks(state, &mut steps);
        self.fail_database(state, &mut steps);
        self.fail_broker_or_redis(state, &mut steps);
        steps
    }

    /// The state after the running checks have died, the entries of reservations have arrived, and
    /// another check has run from its beginning to its end.
    fn settled(&self, state: &State) -> State {
        let mut state = state.clone();
        for progress in &state.progress {
            if let Progress::Committed(entry) = progress
                && matches!(entry.kind, EntryKind::Reservation { .. })
            {
                state.journal.push(*entry);
            }
        }
        let mut check = self.begin_check(&mut state);
        while self.advance_check(&mut state, &mut check) {}
        state
    }
}

fn violated(state: &State, settled: &State, violation: Violation) -> bool {
    let database = &settled.database;
    let is_behind = || state.given >> (database.end + database.jump) > 1;
    match violation {
        Violation::Lost => state.acknowledged & !database.rows != 0,
        Violation::MistakeReplayed => state.mistake_is_omitted && database.contains(Write::Mistake),
        Violation::NoReset => settled.lost_without_reset != 0,
        Violation::SequenceBehind => is_behind(),
        Violation::JumpTooShort => is_behind() && !settled.loss_is_unrecorded,
        Violation::DeadLetter => settled.dead_letter,
        Violation::Duplicate => state.duplicate,
    }
}

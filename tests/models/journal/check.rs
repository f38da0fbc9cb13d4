//! The steps of a check. Each is one transaction or one append.

use super::protocol::Model;
use super::state::{Action, Check, CheckStep, Commits, Entry, EntryKind, PageReplay, State, Write};

/// How far a recorded loss lets the sequence jump: more numbers than a scenario reserves.
const JUMP: u8 = 4;

/// Above the ids of writes, each check has a range of ids. The first is that of its heartbeat.
const FIRST_ID: u8 = 12;
const IDS_PER_CHECK: u8 = 12;

impl Model {
    pub(super) fn advance_checks(&self, state: &State, steps: &mut Vec<(Action, State)>) {
        let scenario = self.scenario;
        if state.checks_begun < scenario.checks && state.checks.len() < scenario.checks_at_once {
            let mut after = state.clone();
            let check = self.begin_check(&mut after);
            after.checks.push(check);
            steps.push((Action::CheckBegins, after));
        }
        for (place, mut check) in state.checks.iter().copied().enumerate() {
            let (number, step) = (check.number, check.next_step());
            let mut after = state.clone();
            if self.advance_check(&mut after, &mut check) {
                after.checks[place] = check;
            } else {
                after.checks.remove(place);
                forget_commits(&mut after, number);
            }
            steps.push((Action::Check { number, step }, after));
        }
    }

    pub(super) fn begin_check(&self, state: &mut State) -> Check {
        let number = state.checks_begun;
        state.checks_begun += 1;
        state.database.commits |= heartbeat(number);
        Check {
            number,
            cursor: *self.cursor(state),
            end: None,
            began_after_message: state.accepts_commands(),
            last_commit: heartbeat(number),
            recorded_loss: false,
            replay: None,
        }
    }

    /// Returns whether the check goes on.
    pub(super) fn advance_check(&self, state: &mut State, check: &mut Check) -> bool {
        match check.next_step() {
            CheckStep::AppendHeartbeat => self.append_heartbeat(state, check),
            CheckStep::ComparePage => return self.compare_page(state, check),
            CheckStep::RecordLoss => self.record_loss(state, check),
            CheckStep::ReplayEntry => self.replay_entry(state, check),
            CheckStep::MoveCursor => return self.finish_replay(state, check),
        }
        true
    }

    fn append_heartbeat(&self, state: &mut State, check: &mut Check) {
        let is_present = |entry: &Entry| state.database.commits & entry.commit != 0;
        if !self.protocol.compares_every_entry && state.journal.last().is_some_and(is_present) {
            check.cursor = state.journal.len();
            *self.cursor(state) = check.cursor;
        }
        state.journal.push(Entry {
            commit: heartbeat(check.number),
            kind: EntryKind::Heartbeat,
        });
        check.end = Some(state.journal.len());
    }

    fn compare_page(&self, state: &mut State, check: &mut Check) -> bool {
        let protocol = self.protocol;
        let last_commit = only_if(protocol.requires_last_commit, check.last_commit);
        if !self.finds(state, check, last_commit) {
            return false;
        }
        let mut of_page = 0;
        for entry in &state.journal[check.cursor..self.page_end(check)] {
            of_page |= entry.commit;
        }
        let missing = of_page & !state.database.commits;
        if missing == 0 {
            return self.move_cursor(state, check);
        }
        check.replay = Some(PageReplay {
            missing,
            required: last_commit | only_if(protocol.requires_present_entries, of_page & !missing),
            has_dead_letter: false,
        });
        true
    }

    fn record_loss(&self, state: &mut State, check: &mut Check) {
        check.recorded_loss = true;
        if self.protocol.records_loss {
            state.database.jump += JUMP;
            state.loss_is_unrecorded = false;
            state.lost_without_reset = 0;
            self.commit_replay(state, check);
        }
    }

    fn replay_entry(&self, state: &mut State, check: &mut Check) {
        let protocol = self.protocol;
        let seen = match check.end {
            Some(end) if protocol.looks_ahead => end,
            _ => self.page_end(check),
        };
        let replay = check.replay.as_mut().expect("a page is being replayed");
        let mut ahead = state.journal[check.cursor..seen].iter();
        let entry = ahead.find(|entry| replay.missing & entry.commit != 0);
        let entry = *entry.expect("an entry of the page is missing");
        replay.missing &= !entry.commit;
        match entry.kind {
            EntryKind::Command(Write::Mistake)
                if ahead.any(|later| later.kind == EntryKind::Omission) => {}
            EntryKind::Command(command) => {
                let is_stored = state.database.store(command);
                replay.has_dead_letter |= !is_stored;
                state.dead_letter |= !is_stored && !protocol.defers_dead_letters;
                self.commit_replay(state, check);
            }
            EntryKind::Reservation { end } if protocol.restores_sequence => {
                state.database.raise_sequence(end);
                self.commit_replay(state, check);
            }
            EntryKind::Reservation { .. } | EntryKind::Heartbeat | EntryKind::Omission => {}
        }
    }

    fn commit_replay(&self, state: &mut State, check: &mut Check) {
        commit(state, check);
        let replay = check.replay.as_mut().expect("a page is being replayed");
        replay.required |= only_if(self.protocol.requires_replay, check.last_commit);
    }

    fn finish_replay(&self, state: &mut State, check: &mut Check) -> bool {
        let replay = check.replay.take().expect("a page is being replayed");
        if !self.finds(state, check, replay.required) {
            return false;
        }
        state.dead_letter |= replay.has_dead_letter;
        self.move_cursor(state, check)
    }

    /// Whether the database has these commits, and the cursor that the check expects.
    fn finds(&self, state: &mut State, check: &Check, commits: Commits) -> bool {
        *self.cursor(state) == check.cursor && commits & !state.database.commits == 0
    }

    /// Returns whether there is another page.
    fn move_cursor(&self, state: &mut State, check: &mut Check) -> bool {
        check.cursor = self.page_end(check);
        *self.cursor(state) = check.cursor;
        let is_last = check.end == Some(check.cursor);
        if is_last {
            state.database.checked_past_message = check.began_after_message;
        } else if self.protocol.moves_have_ids {
            commit(state, check);
        }
        !is_last
    }

    fn page_end(&self, check: &Check) -> usize {
        let end = check.end.expect("the heartbeat is appended");
        end.min(check.cursor + self.scenario.page_entries)
    }

    fn cursor<'a>(&self, state: &'a mut State) -> &'a mut usize {
        if self.protocol.cursor_in_database {
            &mut state.database.cursor
        } else {
            &mut state.outside_cursor
        }
    }
}

impl Check {
    fn next_step(&self) -> CheckStep {
        match self.replay {
            None if self.end.is_none() => CheckStep::AppendHeartbeat,
            None => CheckStep::ComparePage,
            Some(_) if !self.recorded_loss => CheckStep::RecordLoss,
            Some(replay) if replay.missing != 0 => CheckStep::ReplayEntry,
            Some(_) => CheckStep::MoveCursor,
        }
    }
}

/// Gives a transaction of a check a new id, which is in no entry.
fn commit(state: &mut State, check: &mut Check) {
    check.last_commit <<= 1;
    assert!(check.last_commit < heartbeat(check.number + 1));
    state.database.commits |= check.last_commit;
}

fn heartbeat(check: u8) -> Commits {
    1 << (FIRST_ID + check * IDS_PER_CHECK)
}

fn only_if(is_required: bool, commits: Commits) -> Commits {
    if is_required { commits } else { 0 }
}

/// Nothing asks for these ids after their check has ended. Without them, more states are equal.
pub(super) fn forget_commits(state: &mut State, check: u8) {
    let of_check = heartbeat(check + 1) - (heartbeat(check) << 1);
    for database in state.copies.iter_mut().chain([&mut state.database]) {
        database.commits &= !of_check;
    }
    state.copies.sort_unstable();
}

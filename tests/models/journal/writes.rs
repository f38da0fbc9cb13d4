//! The steps of workers and API processes: they commit, append an entry, and acknowledge.

use super::protocol::Model;
use super::state::{Action, Commits, Entry, EntryKind, Progress, State, Write};

/// The lowest ids are those of writes. A write is repeated only after a fault.
const ATTEMPTS: usize = 3;

impl Model {
    pub(super) fn advance_writes(&self, state: &State, steps: &mut Vec<(Action, State)>) {
        for (place, &write) in self.scenario.writes.iter().enumerate() {
            match state.progress[place] {
                Progress::Waiting => {
                    let after = self.commit(state, place);
                    steps.extend(after.map(|after| (Action::Commit(write), after)));
                }
                Progress::Committed(entry) => {
                    let mut after = state.clone();
                    after.journal.push(entry);
                    finish(&mut after, place, write);
                    steps.push((Action::Append(write), after));
                    let after = self.fail_append(state, place);
                    steps.extend(after.map(|after| (Action::AppendFails(write), after)));
                }
                Progress::Done => {}
            }
        }
    }

    /// `None` if the write must wait.
    fn commit(&self, state: &State, place: usize) -> Option<State> {
        let (protocol, write) = (self.protocol, self.scenario.writes[place]);
        let mut after = state.clone();
        let (kind, is_journaled) = if write == Write::Reservation {
            // Reservations are alike, so one order of them is enough.
            if place > 0 && state.progress[place - 1] == Progress::Waiting {
                return None;
            }
            let end = self.reserve(&mut after);
            (
                EntryKind::Reservation { end },
                protocol.journals_reservations,
            )
        } else {
            if write != Write::Application && !state.accepts_commands() {
                return None;
            }
            if !after.database.store(write) {
                after.dead_letter = true;
                let waits = protocol.waits_for_application && !state.database.checked_past_message;
                return (!waits).then_some(after);
            }
            let is_skipped = state.database.contains(write) && !protocol.journals_duplicates;
            let is_journaled = protocol.journals_commands && !is_skipped;
            (EntryKind::Command(write), is_journaled)
        };
        if is_journaled {
            let commit: Commits = 1 << (place * ATTEMPTS + usize::from(state.faults));
            after.database.commits |= commit;
            after.progress[place] = Progress::Committed(Entry { commit, kind });
        } else {
            finish(&mut after, place, write);
        }
        Some(after)
    }

    /// Reserves a block, and gives its number without waiting for the journal.
    fn reserve(&self, state: &mut State) -> u8 {
        let known = self.protocol.starts_above_redis.then_some(state.redis_end);
        state.database.raise_sequence(known.unwrap_or(0));
        state.database.end += 1;
        let number = state.database.end;
        state.redis_end = number;
        state.duplicate |= state.given & (1 << number) != 0;
        state.given |= 1 << number;
        number
    }

    fn fail_append(&self, state: &State, place: usize) -> Option<State> {
        let write = self.scenario.writes[place];
        if write == Write::Reservation && !self.scenario.reservation_appends_fail {
            return None;
        }
        let mut after = self.with_fault(state)?;
        if write != Write::Reservation && self.protocol.awaits_append {
            after.progress[place] = Progress::Waiting;
        } else {
            finish(&mut after, place, write);
        }
        Some(after)
    }
}

fn finish(state: &mut State, place: usize, write: Write) {
    state.progress[place] = Progress::Done;
    if write != Write::Reservation {
        state.acknowledged |= write.bit();
    }
}

impl State {
    /// Whether the client has the response to its create of the application. Its commands are
    /// accepted at that moment, and wait in a queue for any time.
    pub(super) fn accepts_commands(&self) -> bool {
        self.acknowledged & Write::Application.bit() != 0
    }
}

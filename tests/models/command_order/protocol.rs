//! The steps of the model, and a switch for each rule of the protocol.

use super::check::Violation;
use super::commands::expected_rows;
use super::rows::{NOW, Row, Rows, Writes, index};
use super::state::{Action, State, Worker};
use crate::explore::{Outcome, explore};
use model::command::Command;
use model::rows::Keys;
use ops::persist;
use rustc_hash::FxHashMap;
use std::cell::RefCell;

/// The bounds of the model, and a switch for each rule of the protocol.
#[derive(Clone, Copy)]
pub(super) struct Protocol {
    pub(super) crashes: u8,
    /// How many commands a worker may take into one transaction: 1 or 2.
    pub(super) batch: usize,
    /// A worker keeps the rows that it has read locked until it commits. Missing rows cannot be
    /// locked.
    pub(super) locks_rows: bool,
    /// A row with the number or uid of an existing one cannot be inserted.
    pub(super) unique_keys: bool,
    /// Each field has its own rev; otherwise an edit is applied only if it is newer than the whole
    /// row.
    pub(super) field_revs: bool,
    /// Writing an alias merges the stub under that number into the row that the alias resolves to.
    pub(super) aliases_merge: bool,
    /// The result of a condition is stored and stays; otherwise each delivery checks the condition
    /// again.
    pub(super) results_stay: bool,
    /// The purge runs until it finds no live message; otherwise it runs once.
    pub(super) purge_repeats: bool,
}

pub(super) const CORRECT: Protocol = Protocol {
    crashes: 1,
    batch: 1,
    locks_rows: true,
    unique_keys: true,
    field_revs: true,
    aliases_merge: true,
    results_stay: true,
    purge_repeats: true,
};

/// A set of commands: bit n is the command at index n.
pub(super) type CommandSet = u16;

/// The commands of one transaction in their order, each as its index in `Model::commands`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Batch {
    pub(super) first: u8,
    pub(super) second: Option<u8>,
}

pub(super) struct Model {
    pub(super) protocol: Protocol,
    pub(super) commands: Vec<Command>,
    /// The expected rows of the chat and of the message when all work is done.
    pub(super) chat: Row,
    pub(super) message: Row,
    /// What a worker reads for each batch: while it assumes that messages are new, and otherwise,
    /// if that differs.
    keys: FxHashMap<Batch, Vec<Keys>>,
    /// The planner's results so far, cached because planning is the slow part.
    pub(super) plans: RefCell<FxHashMap<(Batch, Rows), Writes>>,
}

impl Protocol {
    pub(super) fn explore(
        self,
        commands: &[Command],
        violations: &[Violation],
    ) -> Outcome<State, Action, Violation> {
        let (chat, message) = expected_rows(commands);
        let initial = State::initial(commands.len());
        let mut model = Model {
            protocol: self,
            commands: commands.to_vec(),
            chat,
            message,
            keys: FxHashMap::default(),
            plans: RefCell::default(),
        };
        for batch in model.batches(initial.waiting) {
            let commands = model.commands_of(batch);
            let mut keys = vec![persist::keys_if_new(&commands), persist::keys(&commands)];
            keys.dedup();
            model.keys.insert(batch, keys);
        }
        let check = |state: &State| {
            violations
                .iter()
                .copied()
                .find(|violation| model.violated(state, *violation))
        };
        explore(initial, |state| model.next(state), check)
    }
}

impl Model {
    fn next(&self, state: &State) -> Vec<(Action, State)> {
        let mut steps = Vec::new();
        let different = if state.workers[0] == state.workers[1] {
            1
        } else {
            2
        };
        for place in 0..different {
            match state.workers[place] {
                Worker::Idle => self.read(state, place, &mut steps),
                Worker::HasRead { batch, seen } => {
                    steps.push(self.commit(state, place, batch, &seen));
                    self.crash(state, place, batch, &mut steps);
                }
                Worker::HasCommitted { batch, index } => {
                    let mut after = state.with_worker(place, Worker::Idle);
                    after.to_index |= index;
                    steps.push((Action::PublishesAndAcks(batch), after));
                    self.crash(state, place, batch, &mut steps);
                }
            }
        }
        if self.purge_has_work(state) && !(self.protocol.locks_rows && state.a_message_is_locked())
        {
            steps.push((Action::Purge, state.purged()));
        }
        if state.to_index != 0 {
            let after = State {
                indexed: state.indexed | state.to_index,
                to_index: 0,
                ..state.clone()
            };
            steps.push((Action::IndexRows, after));
        }
        steps
    }

    pub(super) fn read(&self, state: &State, place: usize, steps: &mut Vec<(Action, State)>) {
        for batch in self.batches(state.waiting) {
            for keys in &self.keys[&batch] {
                let seen = state.rows.read(keys);
                let locks_same_row = |other: &Worker| match other {
                    Worker::HasRead { seen: locked, .. } => locked.has_common_row(&seen),
                    Worker::Idle | Worker::HasCommitted { .. } => false,
                };
                if self.protocol.locks_rows && state.workers.iter().any(locks_same_row) {
                    continue;
                }
                let mut after = state.with_worker(place, Worker::HasRead { batch, seen });
                after.waiting &= !batch.set();
                steps.push((Action::Reads(batch), after));
            }
        }
    }

    /// Every batch that a worker may take out of the queue.
    fn batches(&self, waiting: CommandSet) -> Vec<Batch> {
        let waiting: Vec<u8> = (0u8..)
            .take(self.commands.len())
            .filter(|place| waiting & (1 << place) != 0)
            .collect();
        let mut batches: Vec<Batch> = waiting
            .iter()
            .map(|&first| Batch {
                first,
                second: None,
            })
            .collect();
        if self.protocol.batch == 2 {
            for &first in &waiting {
                let others = waiting.iter().filter(|second| **second != first);
                batches.extend(others.map(|&second| Batch {
                    first,
                    second: Some(second),
                }));
            }
        }
        batches
    }

    fn commands_of(&self, batch: Batch) -> Vec<Command> {
        batch
            .places()
            .map(|place| self.commands[usize::from(place)].clone())
            .collect()
    }

    fn commit(&self, state: &State, place: usize, batch: Batch, seen: &Rows) -> (Action, State) {
        let writes = self.plan(batch, seen);
        let mut before = state.rows;
        if !self.protocol.results_stay {
            before.held = Default::default();
        }
        let (rows, conflicts) = before.written(&writes);
        if conflicts && self.protocol.unique_keys {
            let mut after = state.with_worker(place, Worker::Idle);
            after.waiting |= batch.set();
            return (Action::MeetsConflict(batch), after);
        }
        let mut after = state.with_worker(
            place,
            Worker::HasCommitted {
                batch,
                index: writes.index,
            },
        );
        after.store(rows);
        after.chats_counted += writes.chats;
        after.messages_counted += writes.messages;
        after.collision |= writes.collision;
        (Action::Commits(batch), after)
    }

    fn crash(&self, state: &State, place: usize, batch: Batch, steps: &mut Vec<(Action, State)>) {
        if state.crashes < self.protocol.crashes {
            let mut after = state.with_worker(place, Worker::Idle);
            after.waiting |= batch.set();
            after.crashes += 1;
            steps.push((Action::Crashes(batch), after));
        }
    }

    pub(super) fn purge_has_work(&self, state: &State) -> bool {
        let deleted = state.rows.chat.is_some_and(|chat| chat.deleted);
        let live = state.rows.messages.iter().flatten().any(Row::is_live);
        deleted
            && if self.protocol.purge_repeats {
                live
            } else {
                state.purges == 0
            }
    }

    pub(super) fn plan(&self, batch: Batch, seen: &Rows) -> Writes {
        let mut plans = self.plans.borrow_mut();
        *plans
            .entry((batch, *seen))
            .or_insert_with(|| self.protocol.plan(self.commands_of(batch), *seen))
    }
}

impl Protocol {
    /// Calls the real planner. If a rule is switched off, first removes the commands, or the
    /// changes in stubs, that a protocol without this rule would ignore.
    pub(super) fn plan(self, mut commands: Vec<Command>, mut seen: Rows) -> Writes {
        if !self.field_revs {
            commands.retain(|command| !overtaken(command, &seen));
        }
        if !self.results_stay {
            seen.held = Default::default();
        }
        if !self.aliases_merge && seen.stored_number().is_some() {
            for command in &commands {
                if let Command::CreateMessage(create) = command {
                    let row = seen.messages[index(create.key.number)].as_mut();
                    if let Some(stub) = row.filter(|row| !row.created && row.alias_of == 0) {
                        *stub = Row::default();
                    }
                }
            }
        }
        Writes::of(&persist::plan(&commands, &seen.to_existing(), NOW))
    }
}

impl Batch {
    fn places(self) -> impl Iterator<Item = u8> {
        [self.first].into_iter().chain(self.second)
    }

    pub(super) fn set(self) -> CommandSet {
        self.places().fold(0, |set, place| set | 1 << place)
    }
}

/// Whether the row already has a newer rev than this edit. Only used without `field_revs`.
fn overtaken(command: &Command, seen: &Rows) -> bool {
    let (row, rev) = match command {
        Command::EditMessage(edit) => (seen.resolve(edit.key.number), edit.rev),
        Command::EditChat(edit) => (seen.chat, edit.rev),
        _ => return false,
    };
    row.is_some_and(|row| u64::from(row.rev) > rev.get())
}

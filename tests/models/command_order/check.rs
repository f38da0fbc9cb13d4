//! The violations that the model checks.

use super::protocol::Model;
use super::rows::Row;
use super::state::{State, Worker};
use model::Number;
use model::command::Command;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Violation {
    /// An accepted number does not resolve to a message.
    AcceptedLost,
    /// A count is not the number of live rows.
    CountDrift,
    /// The index does not show the current state of a row.
    NotIndexed,
    /// A row differs from what its commands produce in the order of their revs.
    EditLost,
    /// A message is still live although its chat is deleted.
    LiveInDeletedChat,
    /// The stored result of a condition does not say whether the message has the text of its edit.
    /// Only for messages whose edits all have a condition.
    WrongResult,
    /// The planner reports that two messages have the same number.
    Collision,
}

use Violation::{
    AcceptedLost, Collision, CountDrift, EditLost, LiveInDeletedChat, NotIndexed, WrongResult,
};

pub(super) const ALL: [Violation; 6] = [
    Collision,
    CountDrift,
    AcceptedLost,
    LiveInDeletedChat,
    EditLost,
    NotIndexed,
];

impl Model {
    pub(super) fn violated(&self, state: &State, violation: Violation) -> bool {
        let rows = &state.rows;
        match violation {
            Collision => state.collision,
            CountDrift => {
                state.chats_counted != i64::from(rows.chat.is_some_and(|chat| chat.is_live()))
                    || state.messages_counted
                        != i64::from(rows.messages.iter().flatten().any(Row::is_live))
            }
            _ if !self.at_rest(state) => false,
            AcceptedLost => self
                .accepted_numbers()
                .any(|number| !rows.resolve(number).is_some_and(|row| row.created)),
            LiveInDeletedChat => {
                rows.chat.is_some_and(|chat| chat.deleted)
                    && rows.messages.iter().flatten().any(Row::is_live)
            }
            EditLost => {
                rows.chat != Some(self.chat)
                    || self
                        .accepted_numbers()
                        .any(|number| rows.resolve(number) != Some(self.message))
                    || rows
                        .messages
                        .iter()
                        .flatten()
                        .filter(|row| row.alias_of == 0)
                        .count()
                        != 1
            }
            WrongResult => {
                let stored = rows
                    .stored_number()
                    .and_then(|number| rows.messages[number]);
                let text_rev = stored.map_or(0, |row| row.text_rev);
                let mut results = (0..).zip(rows.held);
                results.any(|(rev, held)| held.is_some_and(|held| held != (rev == text_rev)))
            }
            NotIndexed => rows
                .stored_number()
                .is_some_and(|number| state.indexed & (1 << number) == 0),
        }
    }

    pub(super) fn accepted_numbers(&self) -> impl Iterator<Item = Number> {
        self.commands.iter().filter_map(|command| match command {
            Command::CreateMessage(create) => Some(create.key.number),
            _ => None,
        })
    }

    /// Nothing is left to do.
    fn at_rest(&self, state: &State) -> bool {
        let idle = state.workers == [Worker::Idle; 2];
        idle && state.waiting == 0 && state.to_index == 0 && !self.purge_has_work(state)
    }
}

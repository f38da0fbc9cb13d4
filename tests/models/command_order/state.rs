//! The state of the model: the rows, the queue and the two workers.

use super::protocol::{Batch, CommandSet};
use super::rows::{NUMBERS, Rows};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct State {
    pub(super) rows: Rows,
    /// The commands in the queue.
    pub(super) waiting: CommandSet,
    /// Sorted, because it does not matter which worker is which.
    pub(super) workers: [Worker; 2],
    pub(super) chats_counted: i64,
    pub(super) messages_counted: i64,
    /// Bit n: an index command for message n is in the queue.
    pub(super) to_index: u8,
    /// Bit n: the index shows row n as it is now.
    pub(super) indexed: u8,
    pub(super) purges: u8,
    pub(super) crashes: u8,
    pub(super) collision: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Worker {
    Idle,
    HasRead { batch: Batch, seen: Rows },
    HasCommitted { batch: Batch, index: u8 },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Reads(Batch),
    Commits(Batch),
    MeetsConflict(Batch),
    PublishesAndAcks(Batch),
    Crashes(Batch),
    Purge,
    IndexRows,
}

impl State {
    pub(super) fn initial(commands: usize) -> Self {
        Self {
            rows: Rows::default(),
            waiting: (1 << commands) - 1,
            workers: [Worker::Idle; 2],
            chats_counted: 0,
            messages_counted: 0,
            to_index: 0,
            indexed: 0,
            purges: 0,
            crashes: 0,
            collision: false,
        }
    }

    pub(super) fn with_worker(&self, place: usize, worker: Worker) -> Self {
        let mut after = self.clone();
        after.workers[place] = worker;
        after.workers.sort_unstable();
        after
    }

    /// Replaces the rows. The index does not show the changed ones yet.
    pub(super) fn store(&mut self, rows: Rows) {
        for number in 1..NUMBERS {
            if rows.messages[number] != self.rows.messages[number] {
                self.indexed &= !(1 << number);
            }
        }
        self.rows = rows;
    }

    pub(super) fn purged(&self) -> Self {
        let mut after = self.clone();
        let mut rows = self.rows;
        for (number, row) in rows.messages.iter_mut().enumerate() {
            if let Some(row) = row.as_mut().filter(|row| row.is_live()) {
                *row = row.purged();
                after.messages_counted -= 1;
                after.to_index |= 1 << number;
            }
        }
        after.store(rows);
        after.purges = 1;
        after
    }

    pub(super) fn a_message_is_locked(&self) -> bool {
        let locks_message = |worker: &Worker| match worker {
            Worker::HasRead { seen, .. } => seen.messages.iter().any(Option::is_some),
            Worker::Idle | Worker::HasCommitted { .. } => false,
        };
        self.workers.iter().any(locks_message)
    }
}

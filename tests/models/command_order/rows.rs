//! Compact forms of rows and plans for the model, and their conversion from and to the types of
//! the real planner.

use super::commands;
use model::rows::{ChatRow, CommandOutcome, CountKey, ExistingRows, Keys, MessageRow, Plan};
use model::{AppId, Content, Millis, Name, Number, Rev, State};

/// Message numbers 1 and 2; number 0 stands for none.
pub(super) const NUMBERS: usize = 3;
/// Revisions 1 and 2, of edits with a condition.
pub(super) const REVS: usize = 3;
/// The only time in this model, which does not depend on time.
pub(super) const NOW: Millis = Millis::new(1);

/// All stored rows, or those that a worker has read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Rows {
    pub(super) chat: Option<Row>,
    /// A worker has read that the chat exists, but not its row.
    pub(super) parent: bool,
    pub(super) messages: [Option<Row>; NUMBERS],
    /// Whether the condition of the edit with this rev held; `None` until it is checked.
    pub(super) held: [Option<bool>; REVS],
}

/// A chat or a message; its text is its name or content. Text, metadata and alias 0 stand for none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Row {
    pub(super) created: bool,
    pub(super) deleted: bool,
    pub(super) text: u8,
    pub(super) text_rev: u8,
    pub(super) metadata: u8,
    pub(super) metadata_rev: u8,
    pub(super) rev: u8,
    pub(super) alias_of: u8,
}

/// A `Plan` in compact form.
#[derive(Clone, Copy, Default)]
pub(super) struct Writes {
    pub(super) inserted: Rows,
    pub(super) updated: Rows,
    pub(super) chats: i64,
    pub(super) messages: i64,
    /// Bit n: message n is to be indexed.
    pub(super) index: u8,
    pub(super) collision: bool,
}

impl Row {
    pub(super) fn is_live(&self) -> bool {
        self.created && !self.deleted
    }

    /// The row after a purge.
    pub(super) fn purged(self) -> Self {
        Self {
            deleted: true,
            text: 0,
            metadata: 0,
            ..self
        }
    }
}

impl Rows {
    /// The rows that a worker reads for these keys.
    pub(super) fn read(&self, keys: &Keys) -> Self {
        let mut seen = Self {
            chat: self.chat.filter(|_| !keys.chats.is_empty()),
            parent: self.chat.is_some() && !keys.parents.is_empty(),
            ..Self::default()
        };
        for number in keys.messages.iter().map(|key| index(key.number)) {
            seen.messages[number] = self.messages[number];
            let target = self.messages[number].map_or(0, |row| row.alias_of);
            seen.messages[usize::from(target)] = self.messages[usize::from(target)];
        }
        for (_, rev) in &keys.preconditions {
            let rev = usize::from(commands::to_u8(*rev));
            seen.held[rev] = self.held[rev];
        }
        if let Some(stored_number) = self.stored_number().filter(|_| !keys.uids.is_empty()) {
            seen.messages[stored_number] = self.messages[stored_number];
        }
        seen
    }

    pub(super) fn has_common_row(&self, other: &Self) -> bool {
        let both = |(a, b): (&Option<Row>, &Option<Row>)| a.is_some() && b.is_some();
        both((&self.chat, &other.chat)) || self.messages.iter().zip(&other.messages).any(both)
    }

    /// The number under which the message is stored.
    pub(super) fn stored_number(&self) -> Option<usize> {
        self.messages
            .iter()
            .position(|row| row.is_some_and(|row| row.created))
    }

    /// The row that a number resolves to.
    pub(super) fn resolve(&self, number: Number) -> Option<Row> {
        match self.messages[index(number)] {
            Some(alias) if alias.alias_of != 0 => self.messages[usize::from(alias.alias_of)],
            row => row,
        }
    }

    /// The rows after a transaction, and whether it conflicts: it inserts a row that already
    /// exists, or a second row with the uid of the message.
    pub(super) fn written(&self, writes: &Writes) -> (Self, bool) {
        let mut rows = *self;
        let (inserted, updated) = (&writes.inserted, &writes.updated);
        let mut conflicts = write(&mut rows.chat, inserted.chat, updated.chat);
        for number in 1..NUMBERS {
            let row = &mut rows.messages[number];
            conflicts |= write(row, inserted.messages[number], updated.messages[number]);
        }
        for rev in 1..REVS {
            conflicts |= write(&mut rows.held[rev], inserted.held[rev], None);
        }
        let same_uid = rows
            .messages
            .iter()
            .flatten()
            .filter(|row| row.created)
            .count();
        (rows, conflicts || same_uid > 1)
    }

    pub(super) fn to_existing(self) -> ExistingRows {
        let mut existing = ExistingRows::default();
        existing.apps.insert(app(), State::Live);
        existing
            .chats
            .extend(self.chat.map(|row| (commands::chat(), row.to_chat())));
        existing
            .parents
            .extend(self.parent.then(|| (commands::chat(), 0)));
        for number in 1..=2 {
            let row = self.messages[usize::from(number)];
            let row = row.map(|row| (commands::message(number), row.to_message(number)));
            existing.messages.extend(row);
        }
        for (rev, held) in (0..).zip(self.held) {
            let key = (commands::chat(), Rev::from_stored(rev));
            existing.preconditions.extend(held.map(|held| (key, held)));
        }
        existing
    }
}

/// Returns whether the inserted row already exists. Updating a missing row changes nothing.
fn write<T: Copy>(row: &mut Option<T>, inserted: Option<T>, updated: Option<T>) -> bool {
    let exists = row.is_some() && inserted.is_some();
    *row = inserted.or(*row);
    *row = row.and(updated.or(*row));
    exists
}

impl Writes {
    pub(super) fn of(plan: &Plan) -> Self {
        let Plan {
            new_members: _,
            new_reactions: _,
            changed_reactions: _,
            new_replies: _,
            deleted_replies: _,
            message_counts: _,
            activity: _,
            with_files: _,
            truncations: _,
            new_chats,
            changed_chats,
            new_messages,
            changed_messages,
            ledger,
            preconditions,
            changes: _,
            outcomes,
            index: to_index,
            aliases: _,
            commit: _,
        } = plan;
        let mut writes = Self {
            collision: outcomes.contains(&CommandOutcome::Collision),
            ..Self::default()
        };
        writes.inserted.chat = new_chats.first().map(Row::of_chat);
        writes.updated.chat = changed_chats.first().map(Row::of_chat);
        for row in new_messages {
            writes.inserted.messages[index(row.key.number)] = Some(Row::of_message(row));
        }
        for row in changed_messages {
            writes.updated.messages[index(row.key.number)] = Some(Row::of_message(row));
        }
        for precondition in preconditions {
            let rev = usize::from(commands::to_u8(precondition.rev));
            writes.inserted.held[rev] = Some(precondition.held);
        }
        for entry in ledger {
            match entry.counted {
                CountKey::ChatsOf(_) => writes.chats += entry.change.n,
                CountKey::MessagesOf(_) => writes.messages += entry.change.n,
                CountKey::TotalOf(_) => unreachable!("a fold computes totals"),
            }
        }
        for row in to_index {
            writes.index |= 1 << to_u8(row.key.number);
        }
        writes
    }
}

// ------------------------------------------------------------------------------------- conversions

pub(super) fn index(number: Number) -> usize {
    to_u8(number).into()
}

fn to_u8(number: Number) -> u8 {
    number.get().try_into().expect("numbers here are small")
}

fn app() -> AppId {
    commands::chat().app
}

impl Row {
    fn to_chat(self) -> ChatRow {
        ChatRow {
            retention_days: None,
            retention_rev: model::Rev::CREATED,
            truncated_through: 0,
            hide_members: false,
            external_key: None,
            key: commands::chat(),
            uid: self.created.then(|| commands::uid(1)),
            fingerprint: None,
            name: (self.text != 0).then(|| commands::name(self.text)),
            name_rev: Rev::from_stored(self.text_rev.into()),
            metadata: (self.metadata != 0).then(|| commands::metadata(self.metadata)),
            metadata_rev: Rev::from_stored(self.metadata_rev.into()),
            state: self.state(),
            rev: Rev::from_stored(self.rev.into()),
            created_at: NOW,
            updated_at: NOW,
        }
    }

    fn of_chat(row: &ChatRow) -> Self {
        Self {
            created: row.uid.is_some(),
            deleted: row.state == State::Deleted,
            text: row
                .name
                .as_ref()
                .map_or(0, |name| value(Name::as_str(name))),
            text_rev: commands::to_u8(row.name_rev),
            metadata: row.metadata.as_ref().map_or(0, commands::value_of),
            metadata_rev: commands::to_u8(row.metadata_rev),
            rev: commands::to_u8(row.rev),
            alias_of: 0,
        }
    }

    fn to_message(self, number: u8) -> MessageRow {
        MessageRow {
            alias_of: (self.alias_of != 0).then(|| commands::number(self.alias_of)),
            uid: self.created.then(|| commands::uid(2)),
            content: (self.text != 0).then(|| commands::content(self.text)),
            content_rev: Rev::from_stored(self.text_rev.into()),
            backend_rev: Rev::from_stored(self.text_rev.into()),
            metadata: (self.metadata != 0).then(|| commands::metadata(self.metadata)),
            metadata_rev: Rev::from_stored(self.metadata_rev.into()),
            state: self.state(),
            rev: Rev::from_stored(self.rev.into()),
            ..MessageRow::stub(commands::message(number), NOW)
        }
    }

    fn of_message(row: &MessageRow) -> Self {
        Self {
            created: row.uid.is_some(),
            deleted: row.state == State::Deleted,
            text: row
                .content
                .as_ref()
                .map_or(0, |content| value(Content::as_str(content))),
            text_rev: commands::to_u8(row.content_rev),
            metadata: row.metadata.as_ref().map_or(0, commands::value_of),
            metadata_rev: commands::to_u8(row.metadata_rev),
            rev: commands::to_u8(row.rev),
            alias_of: row.alias_of.map_or(0, to_u8),
        }
    }

    fn state(self) -> State {
        if self.deleted {
            State::Deleted
        } else {
            State::Live
        }
    }
}

fn value(digits: &str) -> u8 {
    digits.parse().expect("text was made from a value")
}

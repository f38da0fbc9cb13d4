//! The entries of the journal, and their format.
//!
//! An entry says what some transactions have committed. Each of them has stored a random id, so a
//! database without that id has lost the transaction.
//!
//! The first line of an entry is its head. Commands follow, one on each line as in a queue. They
//! are decoded only if they have to be stored again.

use crate::command::{self, Command, DecodeError, Envelope, Origin, VERSION};
use crate::rates::Rates;
use crate::rows::Precondition;
use crate::{
    AppId, Erasure, Fingerprint, KeyRecord, Millis, Name, Quota, RetentionDays, Scope, State,
    Token, Uid,
};
use serde::{Deserialize, Serialize};

/// Commands beyond this size go into another entry, because brokers limit the size of a message.
const MAX_COMMAND_BYTES: usize = 1 << 20;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    version: u16,
    /// The ids of the transactions.
    pub commits: Vec<Uid>,
    /// A time after the last of them has ended.
    pub written_at: Millis,
    pub kind: EntryKind,
    #[serde(skip)]
    commands: Vec<u8>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EntryKind {
    /// A worker has stored commands.
    Commands,
    /// It has checked the conditions of these. The commands themselves are journaled without them.
    Preconditions(Vec<Precondition>),
    /// An application was created, changed or deleted.
    Application(Box<ApplicationRow>),
    /// The erasure of a user was requested.
    Erasure(Erasure),
    /// Blocks of numbers were reserved, up to these numbers.
    Reservation(Vec<(Scope, u64)>),
    /// A check of the journal ends here.
    Heartbeat,
    /// What was accepted after `after` and journaled before this entry is never stored again.
    Omission { after: Millis },
}

/// An application after a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplicationRow {
    pub app: AppId,
    pub token: Token,
    /// `None` once it is deleted.
    pub name: Option<Name>,
    pub quota: Quota,
    pub rate_limit: Rates,
    pub retention_days: Option<RetentionDays>,
    pub idem_salt: [u8; 32],
    pub idem_key: Option<String>,
    pub idem_fingerprint: Option<Fingerprint>,
    pub state: State,
    pub created_at: Millis,
    pub updated_at: Millis,
    /// The key that was created together with the application, unless it was removed since.
    pub first_key: Option<KeyRecord>,
}

impl Entry {
    /// An entry without commands.
    pub fn new(commits: &[Uid], written_at: Millis, kind: EntryKind) -> Self {
        Self {
            version: VERSION,
            commits: commits.to_vec(),
            written_at,
            kind,
            commands: Vec::new(),
        }
    }

    /// The entries for commands that these transactions have stored; none without commands.
    pub fn of_commands(commits: &[Uid], written_at: Millis, commands: Vec<Command>) -> Vec<Self> {
        let mut parts: Vec<Vec<u8>> = Vec::new();
        for command in commands {
            let encoded = command::encode(&Envelope {
                version: VERSION,
                command,
                origin: Origin::default(),
            });
            match parts.last_mut() {
                Some(part) if part.len() + encoded.len() < MAX_COMMAND_BYTES => {
                    part.push(b'\n');
                    part.extend(encoded);
                }
                _ => parts.push(encoded),
            }
        }
        let entry = |commands| Self {
            commands,
            ..Self::new(commits, written_at, EntryKind::Commands)
        };
        parts.into_iter().map(entry).collect()
    }

    /// The commands, each in the format of `command::encode`.
    pub fn commands(&self) -> impl Iterator<Item = &[u8]> {
        let lines = self.commands.split(|byte| *byte == b'\n');
        lines.filter(|line| !line.is_empty())
    }

    pub fn command_bytes(&self) -> usize {
        self.commands.len()
    }

    /// Spaces at the end of the head make the result at least `min_bytes` long.
    pub fn encode(&self, min_bytes: usize) -> Vec<u8> {
        let mut bytes = serde_json::to_vec(self).expect("every field of an entry has a JSON form");
        let padded = min_bytes.saturating_sub(self.commands.len());
        bytes.resize(bytes.len().max(padded), b' ');
        bytes.push(b'\n');
        bytes.extend(&self.commands);
        bytes
    }

    pub fn decode(mut bytes: Vec<u8>) -> Result<Self, DecodeError> {
        let end = bytes.iter().position(|byte| *byte == b'\n');
        let head = end.map_or(bytes.len(), |end| end + 1);
        let entry: Self = command::decode_versioned(&bytes[..head], |entry: &Self| entry.version)?;
        bytes.drain(..head);
        Ok(Self {
            commands: bytes,
            ..entry
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Number;
    use crate::command::IndexRows;

    const NOW: Millis = Millis::new(7);

    fn commit() -> Uid {
        Uid::from_time(NOW, 1)
    }

    fn command(rows: usize) -> Command {
        let chat = AppId::from_stored(1).chat(Number::MAX);
        Command::IndexRows(IndexRows {
            rows: vec![chat.message(Number::MAX); rows],
            bytes: 0,
            is_bulk: false,
            accepted_at: NOW,
        })
    }

    #[test]
    fn large_batches_are_split_into_entries_that_keep_all_commands_in_order() {
        let commands: Vec<_> = [5_000, 5_001, 5_002, 20_000, 1].map(command).into();
        let entries = Entry::of_commands(&[commit()], NOW, commands.clone());
        let counts: Vec<_> = entries.iter().map(|one| one.commands().count()).collect();
        assert_eq!(counts, [2, 1, 1, 1]);
        let mut decoded = Vec::new();
        for entry in entries {
            let read = Entry::decode(entry.encode(0)).unwrap();
            assert_eq!(read, entry);
            decoded.extend(
                read.commands()
                    .map(|one| command::decode(one).unwrap().command),
            );
        }
        assert_eq!(decoded, commands);
    }

    #[test]
    fn padding_changes_only_the_size_of_an_entry() {
        let entry = Entry::new(&[commit()], NOW, EntryKind::Heartbeat);
        let padded = entry.encode(1_000);
        assert!(padded.len() >= 1_000);
        assert_eq!(Entry::decode(padded), Ok(entry));
    }

    #[test]
    fn an_entry_of_a_newer_version_is_not_taken_for_a_malformed_one() {
        let newer = br#"{"version":999,"kind":"unknown"}"#.to_vec();
        assert_eq!(Entry::decode(newer), Err(DecodeError::Newer(999)));
        let malformed = Entry::decode(b"hello".to_vec());
        assert!(matches!(malformed, Err(DecodeError::Malformed(_))));
    }
}

//! Stores again what the database has lost, while the API serves and other workers store.

use super::entries::JournalingWriter;
use super::omissions::Omissions;
use crate::index;
use crate::persist::{self, CommandResult};
use model::command::{self, Command, DeadLetterReason, DecodeError, Queue};
use model::error::{Error, Result};
use model::journal::{ApplicationRow, Entry, EntryKind};
use model::rows::Precondition;
use model::{Erasure, Millis, Scope, State, Token, Uid, clock};
use ports::retry::retry;
use ports::{JournalPorts, WorkerPorts};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use telemetry::metrics;

/// Commands in one transaction.
const BATCH: usize = 500;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

pub(super) struct Replay<'a> {
    ports: &'a WorkerPorts,
    journal: &'a JournalPorts,
    omissions: Omissions,
    /// The ids of its transactions, in order, until the caller takes them.
    pub(super) commits: Vec<Uid>,
    /// How many commands it has stored.
    pub(super) commands: u64,
    dead_letters: Vec<(Vec<u8>, DeadLetterReason, String)>,
    logged: Instant,
}

impl<'a> Replay<'a> {
    /// Records that the commits since about `since` are lost. The replay covers the entries from
    /// the offset `start` up to that of the transaction `end`.
    pub(super) async fn begin(
        ports: &'a WorkerPorts,
        journal: &'a JournalPorts,
        since: Millis,
        start: u64,
        end: Uid,
    ) -> Result<Self> {
        let commit = clock::new_uid();
        retry(|| journal.commits.record_loss(commit, since, clock::now())).await?;
        tracing::warn!(
            to = since.to_rfc3339(),
            "the database went back. Applications, chats and messages are stored again from the \
             journal, and numbers continue higher. Keys, members and webhooks are as they were \
             then: revoked keys and removed members are back, so revoke and remove them again"
        );
        let omissions = Omissions::read(journal, start, end).await?;
        omissions.report_if_stored(journal).await?;
        Ok(Self {
            ports,
            journal,
            omissions,
            commits: vec![commit],
            commands: 0,
            dead_letters: Vec::new(),
            logged: Instant::now(),
        })
    }

    pub(super) async fn store_again(&mut self, lost: &[(u64, Entry)]) -> Result<()> {
        let (mut commands, mut preconditions) = (Vec::new(), Vec::new());
        let mut sequences: BTreeMap<Scope, u64> = BTreeMap::new();
        for (offset, entry) in lost {
            match &entry.kind {
                EntryKind::Commands => self.decode(*offset, entry, &mut commands)?,
                EntryKind::Preconditions(checked) => {
                    let is_kept =
                        |one: &&Precondition| !self.omissions.contain(*offset, one.checked_at);
                    preconditions.extend(checked.iter().filter(is_kept).copied());
                }
                EntryKind::Application(row) => self.restore_application(*offset, row).await?,
                // A restore does not undo an erasure either.
                EntryKind::Erasure(erasure) => self.restore_erasure(erasure).await?,
                // These are never omitted: the numbers were given.
                EntryKind::Reservation(ends) => {
                    for (scope, end) in ends {
                        let highest = sequences.entry(*scope).or_default();
                        *highest = (*highest).max(*end);
                    }
                }
                EntryKind::Heartbeat | EntryKind::Omission { .. } => {}
            }
            if self.logged.elapsed() >= PROGRESS_INTERVAL {
                self.logged = Instant::now();
                let reached = entry.written_at.to_rfc3339();
                tracing::info!(commands = self.commands, reached, "replaying the journal");
            }
        }
        if !sequences.is_empty() {
            let commit = clock::new_uid();
            retry(|| self.journal.commits.restore_sequences(commit, &sequences)).await?;
            self.commits.push(commit);
        }
        while !commands.is_empty() {
            let batch = commands.drain(..commands.len().min(BATCH));
            let (batch, encoded): (Vec<_>, Vec<_>) = batch.unzip();
            self.store(&batch, &encoded).await?;
        }
        if !preconditions.is_empty() {
            let commit = clock::new_uid();
            retry(|| {
                self.journal
                    .commits
                    .restore_preconditions(commit, &preconditions)
            })
            .await?;
            self.commits.push(commit);
        }
        Ok(())
    }

    /// Adds the commands of an entry that are not omitted.
    fn decode<'e>(
        &mut self,
        offset: u64,
        entry: &'e Entry,
        commands: &mut Vec<(Command, &'e [u8])>,
    ) -> Result<()> {
        for encoded in entry.commands() {
            match command::decode(encoded).map(|envelope| envelope.command) {
                Ok(command) if self.omissions.contain(offset, command.accepted_at()) => {}
                Ok(command) => commands.push((command, encoded)),
                Err(newer @ DecodeError::Newer(_)) => return Err(Error::Busy(newer.to_string())),
                Err(malformed) => {
                    let (reason, detail) = (DeadLetterReason::Decode, malformed.to_string());
                    self.dead_letters.push((encoded.to_vec(), reason, detail));
                }
            }
        }
        Ok(())
    }

    async fn restore_application(&mut self, offset: u64, row: &ApplicationRow) -> Result<()> {
        if self.omissions.contain(offset, row.updated_at) {
            return Ok(());
        }
        let commit = clock::new_uid();
        retry(|| self.journal.commits.restore_application(commit, row)).await?;
        self.commits.push(commit);
        // A cached record of an unchanged application is right, and invalidating it is not free.
        if row.updated_at != row.created_at {
            self.invalidate(row.token).await;
        }
        Ok(())
    }

    async fn restore_erasure(&mut self, erasure: &Erasure) -> Result<()> {
        let commit = clock::new_uid();
        retry(|| self.journal.commits.restore_erasure(commit, erasure)).await?;
        self.commits.push(commit);
        self.invalidate(erasure.token).await;
        Ok(())
    }

    async fn invalidate(&mut self, token: Token) {
        if let Err(error) = self.journal.application_records.invalidate(token).await {
            tracing::warn!(%error, "an application was restored, but its cache entry stays for up to a minute");
        }
    }

    async fn store(&mut self, commands: &[Command], encoded: &[&[u8]]) -> Result<()> {
        let ports = self.ports;
        let writer = JournalingWriter::new(&*ports.writer);
        let (results, rows) = persist::store(&writer, Queue::Messages, commands).await;
        self.commits.extend(writer.into_commits());
        ports
            .notifier
            .notify(commands.iter().filter_map(Command::app).collect());
        index::request_bulk(&*ports.publisher, rows).await?;
        for ((result, command), encoded) in results.into_iter().zip(commands).zip(encoded) {
            if let Some((reason, detail)) = result.dead_letter() {
                self.dead_letters.push((encoded.to_vec(), reason, detail));
            } else if let CommandResult::NotDone(error) = result {
                return Err(error);
            } else if let Command::DeleteChat(delete) = command {
                // A request may have found the chat live while its delete was lost.
                ports.numbers.mark(delete.key, State::Deleted).await;
            }
        }
        self.commands += commands.len() as u64;
        metrics::replayed(commands.len() as u64);
        Ok(())
    }

    pub(super) fn has_dead_letters(&self) -> bool {
        !self.dead_letters.is_empty()
    }

    /// Makes dead letters of the commands that could not be stored.
    pub(super) async fn publish_dead_letters(&mut self) -> Result<()> {
        for (command, reason, detail) in self.dead_letters.drain(..) {
            metrics::dead_lettered(Queue::Messages, reason);
            self.journal
                .journal
                .dead_letter(&command, reason, detail)
                .await?;
        }
        Ok(())
    }
}

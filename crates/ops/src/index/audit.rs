//! Checks whether the index equals the store, even while both change. Writes nothing.
//!
//! The digests of a chat differ as soon as one of its rows waits to be indexed. So a chat with
//! different digests is read row by row: first its rows, then its index entries, then the differing
//! rows again. An entry is correct if it shows a state that the row had between the two reads.
//! Otherwise the row may still be on its way to the index: it becomes part of a `Mismatch` and is
//! checked again later, after other chats, so that many busy chats cost no more waiting time than
//! one.

use super::ROWS_PER_BATCH;
use super::digests::DigestReader;
use model::error::Result;
use model::{ChatKey, MessageKey, Uid};
use ports::{GlobalReader, IndexEntry, IndexWrite, Search};
use std::collections::{HashMap, VecDeque};
use std::time::{Duration, Instant};

/// How long a row may take to reach the index: many times what it usually takes.
pub const INDEXING_TIMEOUT: Duration = Duration::from_secs(30);
/// The timeout is reduced with every difference found, but not below this.
const MIN_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The maximum number of mismatches that wait for their next check, each with some thousand rows at
/// most.
const MAX_MISMATCHES: usize = 64;
/// The maximum length of `IndexAudit::examples`.
const MAX_EXAMPLES: usize = 20;

/// The result of an audit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IndexAudit {
    pub chats: u64,
    /// Messages in the store, in the chats compared.
    pub messages: u64,
    /// Chats in which a row and its entry differ.
    pub differing: u64,
    /// Rows whose index entry is missing, differs from the row, or should not exist.
    pub rows: u64,
    /// The first of the differing chats.
    pub examples: Vec<ChatKey>,
}

/// Compares everything and calls `progress` after each chat. Memory use does not grow with the
/// number of chats or messages. A row may take up to `timeout` to reach the index. Every difference
/// found halves that time, so that an audit of a broken index ends soon.
pub async fn audit(
    timeout: Duration,
    global_reader: &dyn GlobalReader,
    search: &dyn Search,
    progress: &mut (dyn FnMut(&IndexAudit) + Send),
) -> Result<IndexAudit> {
    let mut reader = DigestReader::new(global_reader, search);
    let mut auditor = Auditor {
        global_reader,
        search,
        timeout,
        min_timeout: timeout.min(MIN_TIMEOUT),
        mismatches: VecDeque::new(),
        audited: IndexAudit::default(),
        last_differing: None,
    };
    while let Some(digests) = reader.next().await? {
        auditor.audited.chats += 1;
        auditor.audited.messages += digests.in_store.count;
        if digests.in_store != digests.in_index {
            auditor.compare_rows(digests.chat).await?;
        }
        progress(&auditor.audited);
    }
    while let Some(mismatch) = auditor.mismatches.pop_front() {
        auditor.check_until_timeout(mismatch).await?;
    }
    Ok(auditor.audited)
}

/// The state of one message according to the store or the index: its version, and whether it can be
/// found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct MessageState {
    version: u64,
    visible: bool,
}

type MessageStates = HashMap<(MessageKey, Uid), MessageState>;

/// Rows of a chat whose index entries were not correct at the last check.
struct Mismatch {
    chat: ChatKey,
    /// The numbers of the rows are above `after`, up to `last`.
    after: u64,
    last: u64,
    /// Each row with its state when it was first read; `None` for an index entry without a row.
    rows: Vec<((MessageKey, Uid), Option<MessageState>)>,
    since: Instant,
}

struct Auditor<'a> {
    global_reader: &'a dyn GlobalReader,
    search: &'a dyn Search,
    timeout: Duration,
    min_timeout: Duration,
    /// In the order of their chats.
    mismatches: VecDeque<Mismatch>,
    audited: IndexAudit,
    last_differing: Option<ChatKey>,
}

impl Auditor<'_> {
    /// Compares a chat row by row. Rows whose index entries are not correct become a `Mismatch`.
    async fn compare_rows(&mut self, chat: ChatKey) -> Result<()> {
        let mut after = 0;
        loop {
            let since = Instant::now();
            let keys = self
                .global_reader
                .message_keys(chat, after, ROWS_PER_BATCH)
                .await?;
            let last = match keys.last() {
                Some(key) => key.number.get(),
                // After the last row, only index entries without a row can be left.
                None => match self
                    .search
                    .entries(chat, after, ROWS_PER_BATCH)
                    .await?
                    .last()
                {
                    Some(entry) => entry.key.number.get(),
                    None => return Ok(()),
                },
            };
            let stored = self.stored_states(&keys).await?;
            let indexed = self.indexed_states(chat, after, last).await?;
            let without_row = indexed
                .keys()
                .filter(|message| !stored.contains_key(message));
            let mut rows: Vec<_> = without_row.map(|message| (*message, None)).collect();
            rows.extend(
                stored
                    .into_iter()
                    .map(|(message, state)| (message, Some(state))),
            );
            let mut mismatch = Mismatch {
                chat,
                after,
                last,
                rows,
                since,
            };
            self.remove_correct_rows(&mut mismatch, &indexed).await?;
            if !mismatch.rows.is_empty() {
                self.mismatches.push_back(mismatch);
            }
            if self.mismatches.len() > MAX_MISMATCHES
                && let Some(oldest) = self.mismatches.pop_front()
            {
                self.check_until_timeout(oldest).await?;
            }
            after = last;
        }
    }

    /// Repeats the check until all rows of `mismatch` are correct in the index, or until the
    /// timeout has passed. The rows that are left then count as differences.
    async fn check_until_timeout(&mut self, mut mismatch: Mismatch) -> Result<()> {
        loop {
            let indexed = self
                .indexed_states(mismatch.chat, mismatch.after, mismatch.last)
                .await?;
            self.remove_correct_rows(&mut mismatch, &indexed).await?;
            if mismatch.rows.is_empty() {
                return Ok(());
            }
            if mismatch.since.elapsed() >= self.timeout {
                self.timeout = (self.timeout / 2).max(self.min_timeout);
                self.count_difference(&mismatch);
                return Ok(());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    fn count_difference(&mut self, mismatch: &Mismatch) {
        self.audited.rows += mismatch.rows.len() as u64;
        if self.last_differing != Some(mismatch.chat) {
            self.last_differing = Some(mismatch.chat);
            self.audited.differing += 1;
            if self.audited.examples.len() < MAX_EXAMPLES {
                self.audited.examples.push(mismatch.chat);
            }
        }
    }

    async fn remove_correct_rows(
        &self,
        mismatch: &mut Mismatch,
        indexed: &MessageStates,
    ) -> Result<()> {
        mismatch
            .rows
            .retain(|(message, before)| !is_equal(before.as_ref(), indexed.get(message)));
        let keys: Vec<MessageKey> = mismatch.rows.iter().map(|((key, _), _)| *key).collect();
        let now = self.stored_states(&keys).await?;
        mismatch.rows.retain(|(message, before)| {
            !was_correct_between(before.as_ref(), indexed.get(message), now.get(message))
        });
        Ok(())
    }

    async fn stored_states(&self, keys: &[MessageKey]) -> Result<MessageStates> {
        let writes = self.global_reader.index_writes(keys).await?;
        let state = |write: &IndexWrite| {
            let (version, removed) = write.order();
            let entry = write.entry();
            let visible = !removed;
            ((entry.key, entry.uid), MessageState { version, visible })
        };
        Ok(writes.iter().map(state).collect())
    }

    async fn indexed_states(
        &self,
        chat: ChatKey,
        mut after: u64,
        last: u64,
    ) -> Result<MessageStates> {
        let mut states = MessageStates::new();
        loop {
            let page = self.search.entries(chat, after, ROWS_PER_BATCH).await?;
            let Some(end) = page.last().map(|entry| entry.key.number.get()) else {
                return Ok(states);
            };
            let state = |entry: IndexEntry| {
                let (version, visible) = (entry.version, true);
                ((entry.key, entry.uid), MessageState { version, visible })
            };
            let in_range = page
                .into_iter()
                .filter(|entry| entry.key.number.get() <= last);
            states.extend(in_range.map(state));
            if end >= last {
                return Ok(states);
            }
            after = end;
        }
    }
}

/// Whether an index entry equals its row. A deleted or invisible row must have no entry. Tombstones
/// are not entries.
fn is_equal(row: Option<&MessageState>, entry: Option<&MessageState>) -> bool {
    row.filter(|row| row.visible) == entry
}

/// Whether `entry` shows a state that its row had between two reads: `before` was read before the
/// entry, and `now` after it.
fn was_correct_between(
    before: Option<&MessageState>,
    entry: Option<&MessageState>,
    now: Option<&MessageState>,
) -> bool {
    let is_visible = |row: Option<&MessageState>| row.is_some_and(|row| row.visible);
    match entry {
        None => !(is_visible(before) && is_visible(now)),
        Some(entry) => {
            before.is_none_or(|before| before.visible && before.version <= entry.version)
                && now.is_some_and(|now| entry.version <= now.version)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn state(version: u64, visible: bool) -> MessageState {
        MessageState { version, visible }
    }

    #[test]
    fn an_entry_is_correct_if_its_row_had_that_state_between_two_reads() {
        let (one, two, gone) = (state(1, true), state(2, true), state(2, false));
        for (before, entry, now, correct) in [
            (Some(&one), Some(&one), Some(&one), true),
            // Edited: the index shows the old version, or the new one.
            (Some(&one), Some(&one), Some(&two), true),
            (Some(&one), Some(&two), Some(&two), true),
            // Deleted: the index still has the message, or no longer.
            (Some(&one), Some(&one), Some(&gone), true),
            (Some(&one), None, Some(&gone), true),
            (Some(&one), None, None, true),
            // Created: the index has the message already, or not yet.
            (None, Some(&one), Some(&one), true),
            (None, None, Some(&one), true),
            // Wrong: missing, too old, too new, still there after the deletion, and without a row.
            (Some(&one), None, Some(&one), false),
            (Some(&two), Some(&one), Some(&two), false),
            (Some(&one), Some(&two), Some(&one), false),
            (Some(&gone), Some(&one), Some(&gone), false),
            (None, Some(&one), None, false),
        ] {
            assert_eq!(
                was_correct_between(before, entry, now),
                correct,
                "{before:?} {entry:?} {now:?}"
            );
        }
    }
}

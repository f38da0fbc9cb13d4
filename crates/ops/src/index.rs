//! Keeps the search index equal to the store: writes rows that changed, and compares the whole
//! index with the store.
//!
//! Both may run at the same time and in any order, because index writes carry versions. `request`
//! asks for rows to be indexed, `digests` reads the digests of store and index, `audit` compares
//! without writing, and this file writes.

mod audit;
mod digests;
mod request;

pub use audit::{INDEXING_TIMEOUT, IndexAudit, audit};
pub use request::{FairRate, request, request_bulk};

use backon::{ExponentialBuilder, RetryableWithContext};
use digests::DigestReader;
use model::error::{Error, Result};
use model::{ChatKey, MessageKey, Uid};
use ports::retry::{PAUSES, is_temporary};
use ports::{GlobalReader, IndexWrite, Search};
use std::collections::HashSet;
use std::time::{Duration, Instant};
use telemetry::metrics::{self, IndexWriteOutcome};

const ROWS_PER_BATCH: u32 = 1_000;
/// A comparison writes about this much text at once, so that new messages get their turn.
const BYTES_PER_WRITE: usize = 1 << 20;
/// How often a long comparison logs its progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
/// An overloaded index needs more time than a locked row: these pauses add up to 16 seconds.
const INDEX_PAUSES: ExponentialBuilder = PAUSES
    .with_min_delay(Duration::from_millis(100))
    .with_max_delay(Duration::from_secs(5));

/// Writes the current state of these rows to the index. Returns the keys of rows that should be
/// retried.
pub async fn index_rows(
    global_reader: &dyn GlobalReader,
    search: &dyn Search,
    keys: &[MessageKey],
) -> Result<Vec<MessageKey>> {
    let writes = global_reader.index_writes(keys).await?;
    write(search, &writes).await
}

async fn write(search: &dyn Search, writes: &[IndexWrite]) -> Result<Vec<MessageKey>> {
    let results = search.write(writes).await?;
    let (mut to_retry, mut refused) = (Vec::new(), 0);
    for (write, result) in writes.iter().zip(results) {
        let key = write.entry().key;
        match result {
            Ok(()) => {}
            Err(error @ Error::Refused(_)) => {
                refused += 1;
                tracing::error!(app.id = key.chat.app.get(), chat.number = %key.chat.number, message.number = %key.number,
                    %error, "the index refuses a message; it is stored but will not be found");
            }
            Err(_) => to_retry.push(key),
        }
    }
    let done = writes.len() as u64 - refused - to_retry.len() as u64;
    metrics::index_writes(IndexWriteOutcome::Done, done);
    metrics::index_writes(IndexWriteOutcome::Refused, refused);
    metrics::index_writes(IndexWriteOutcome::Retried, to_retry.len() as u64);
    Ok(to_retry)
}

/// The result of a comparison.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RepairReport {
    pub chats: u64,
    /// Messages in the store, in the chats compared.
    pub messages: u64,
    pub differing: u64,
    pub rows_written: u64,
}

/// Compares store and index chat by chat, and rewrites the entries of chats that differ. Also fills
/// an empty index. Logs its progress. An entry whose version is higher than that of its row is not
/// repaired. That happens after an older copy of the database was restored: then the index has to
/// be rebuilt.
pub async fn repair(global_reader: &dyn GlobalReader, search: &dyn Search) -> Result<RepairReport> {
    let mut logged = Instant::now();
    let mut log_progress = |compared: RepairReport| {
        if logged.elapsed() >= PROGRESS_INTERVAL {
            logged = Instant::now();
            tracing::info!(
                chats = compared.chats,
                differing = compared.differing,
                rows_written = compared.rows_written,
                "comparing the index with the store"
            );
        }
    };
    repair_with_progress(global_reader, search, &mut log_progress).await
}

/// Like `repair`, but calls `progress` after each chat instead of logging it. Memory use does not
/// grow with the number of chats or messages.
pub async fn repair_with_progress(
    global_reader: &dyn GlobalReader,
    search: &dyn Search,
    progress: &mut (dyn FnMut(RepairReport) + Send),
) -> Result<RepairReport> {
    let mut compared = RepairReport::default();
    let mut reader = DigestReader::new(global_reader, search);
    let mut repair = Repair {
        global_reader,
        search,
        pending: Vec::new(),
        written: 0,
    };
    while let Some(digests) = reader.next().await? {
        compared.chats += 1;
        compared.messages += digests.in_store.count;
        if digests.in_store != digests.in_index {
            compared.differing += 1;
            repair.write_rows(digests.chat).await?;
            if digests.in_index.count > 0 {
                repair.remove_entries_without_row(digests.chat).await?;
            }
        }
        compared.rows_written = repair.written;
        progress(compared);
    }
    repair.write_pending().await?;
    compared.rows_written = repair.written;
    Ok(compared)
}

/// Writes the rows of differing chats to the index. Small chats share a batch.
struct Repair<'a> {
    global_reader: &'a dyn GlobalReader,
    search: &'a dyn Search,
    /// Rows that are still to be written. Between two chats there are fewer than `ROWS_PER_BATCH`.
    pending: Vec<MessageKey>,
    written: u64,
}

impl Repair<'_> {
    async fn write_rows(&mut self, chat: ChatKey) -> Result<()> {
        let mut after = 0;
        loop {
            let keys = self
                .global_reader
                .message_keys(chat, after, ROWS_PER_BATCH)
                .await?;
            let Some(last) = keys.last() else {
                return Ok(());
            };
            after = last.number.get();
            self.pending.extend(keys);
            if self.pending.len() >= ROWS_PER_BATCH as usize {
                self.write_pending().await?;
            }
        }
    }

    async fn write_pending(&mut self) -> Result<()> {
        let pending = std::mem::take(&mut self.pending);
        for keys in pending.chunks(ROWS_PER_BATCH as usize) {
            self.written += keys.len() as u64;
            let (mut writes, mut bytes) = (Vec::new(), 0);
            for write in self.global_reader.index_writes(keys).await? {
                if let IndexWrite::Put(document) = &write {
                    bytes += document.words.len();
                }
                writes.push(write);
                if bytes >= BYTES_PER_WRITE {
                    self.write_with_retry(std::mem::take(&mut writes)).await?;
                    bytes = 0;
                }
            }
            self.write_with_retry(writes).await?;
        }
        Ok(())
    }

    async fn remove_entries_without_row(&self, chat: ChatKey) -> Result<()> {
        let mut after = 0;
        loop {
            let entries = self.search.entries(chat, after, ROWS_PER_BATCH).await?;
            let Some(last) = entries.last() else {
                return Ok(());
            };
            after = last.key.number.get();
            let keys: Vec<MessageKey> = entries.iter().map(|entry| entry.key).collect();
            let rows = self.global_reader.index_writes(&keys).await?;
            // Compare keys and uids: after a restore, the same number may belong to different
            // messages in the store and in the index.
            let has_row: HashSet<(MessageKey, Uid)> = rows
                .iter()
                .map(|write| (write.entry().key, write.entry().uid))
                .collect();
            let without_row = entries
                .into_iter()
                .filter(|entry| !has_row.contains(&(entry.key, entry.uid)));
            let withdrawn = without_row.map(IndexWrite::Withdraw).collect();
            self.write_with_retry(withdrawn).await?;
        }
    }

    /// Retries while the index is busy. Without that, the whole comparison would have to be
    /// repeated for a few rows.
    async fn write_with_retry(&self, writes: Vec<IndexWrite>) -> Result<()> {
        let search = self.search;
        let attempt = |mut writes: Vec<IndexWrite>| async move {
            let result = write_rest(search, &mut writes).await;
            (writes, result)
        };
        let written = attempt.retry(INDEX_PAUSES).context(writes);
        written.when(is_temporary).await.1
    }
}

/// Writes `writes`, and keeps only those that should be retried.
async fn write_rest(search: &dyn Search, writes: &mut Vec<IndexWrite>) -> Result<()> {
    if writes.is_empty() {
        return Ok(());
    }
    let to_retry: HashSet<MessageKey> = write(search, writes).await?.into_iter().collect();
    writes.retain(|write| to_retry.contains(&write.entry().key));
    match writes.len() {
        0 => Ok(()),
        rows => Err(Error::Busy(format!("the index did not accept {rows} rows"))),
    }
}

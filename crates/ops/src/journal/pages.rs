//! Reads the part of the journal that one check compares with the database.

use model::error::Result;
use model::journal::{Entry, EntryKind};
use model::{Uid, clock};
use ports::{Cursor, JournalPorts, JournalReader, JournalStart, JournalStatus, KEEP_COMMITS_MS};

/// A page ends after this many entries or bytes.
const PAGE_ENTRIES: usize = 256;
const PAGE_BYTES: usize = 1 << 20;

/// The entries after the cursor, up to a heartbeat.
pub(super) struct Pages {
    reader: Box<dyn JournalReader>,
    heartbeat: Uid,
    /// The entry at the cursor is gone, and perhaps some after it.
    pub(super) is_too_short: bool,
}

impl Pages {
    /// Also appends the heartbeat.
    pub(super) async fn open(
        ports: &JournalPorts,
        status: JournalStatus,
        heartbeat: Uid,
    ) -> Result<Self> {
        let cursor = status.cursor;
        // The ids of older transactions are removed, so their entries would look lost.
        let recent = match status.checked_through.min(clock::now()) {
            never if never.get() == 0 => JournalStart::First,
            checked => JournalStart::Time(checked.plus(-KEEP_COMMITS_MS / 2)),
        };
        let start = cursor.map_or(recent, |cursor| JournalStart::Offset(cursor.offset));
        let reader = ports.journal.read(start);
        let mut pages = Self {
            reader: reader.await?,
            heartbeat,
            is_too_short: false,
        };
        let entry = Entry::new(&[heartbeat], clock::now(), EntryKind::Heartbeat);
        ports.journal.append(&entry).await?;
        let Some(cursor) = cursor else {
            return Ok(pages);
        };
        let is_found = match pages.skip_through(cursor).await {
            Ok(is_found) => is_found,
            // A journal that was replaced may not have reached the cursor.
            Err(_) if offset_at_end(ports, &entry).await? <= cursor.offset => false,
            Err(error) => return Err(error),
        };
        if !is_found {
            tracing::error!(
                last_checked = cursor.written_at.to_rfc3339(),
                "the journal does not reach back to its last check, so accepted messages may be \
                 lost; if the database was restored, restore a later backup, or run \
                 `chat-worker migrate --after-restore`"
            );
            pages.reader = ports.journal.read(recent).await?;
            pages.is_too_short = true;
        }
        Ok(pages)
    }

    /// Returns whether the entry at the cursor is in the journal.
    async fn skip_through(&mut self, cursor: Cursor) -> Result<bool> {
        loop {
            let (offset, entry) = self.reader.next().await?;
            if entry.commits.contains(&self.heartbeat) {
                return Ok(false);
            }
            if offset >= cursor.offset {
                let written_at = entry.written_at;
                return Ok(Cursor { offset, written_at } == cursor);
            }
        }
    }

    /// At least one entry, with its offset. The last page ends with the heartbeat.
    pub(super) async fn next(&mut self) -> Result<Vec<(u64, Entry)>> {
        let (mut page, mut bytes) = (Vec::new(), 0);
        loop {
            let (offset, entry) = self.reader.next().await?;
            let is_last = entry.commits.contains(&self.heartbeat);
            bytes += entry.command_bytes();
            page.push((offset, entry));
            if is_last || page.len() >= PAGE_ENTRIES || bytes >= PAGE_BYTES {
                return Ok(page);
            }
        }
    }
}

/// Appends a heartbeat again, and returns the offset of either copy. The last entry of a replica
/// that lags would not do.
async fn offset_at_end(ports: &JournalPorts, heartbeat: &Entry) -> Result<u64> {
    let mut reader = ports.journal.read(JournalStart::Last).await?;
    ports.journal.append(heartbeat).await?;
    loop {
        let (offset, entry) = reader.next().await?;
        if entry == *heartbeat {
            return Ok(offset);
        }
    }
}

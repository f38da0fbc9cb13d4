//! The parts of the journal that are never replayed, because a restore was to stop before them.

use model::error::{Error, Result};
use model::journal::{Entry, EntryKind};
use model::{InvalidValue, Millis, Uid, clock};
use ports::{JournalPorts, JournalStart};

/// The offset and the time of each omission.
#[derive(Debug)]
pub(super) struct Omissions(Vec<(u64, Millis)>);

impl Omissions {
    /// Reads from the offset `start` up to the entry of the transaction `end`. An omission follows
    /// what it omits, so this must be done before anything is replayed.
    pub(super) async fn read(ports: &JournalPorts, start: u64, end: Uid) -> Result<Self> {
        let mut reader = ports.journal.read(JournalStart::Offset(start)).await?;
        let mut omissions = Vec::new();
        loop {
            let (offset, entry) = reader.next().await?;
            if let EntryKind::Omission { after } = entry.kind {
                omissions.push((offset, after));
            }
            if entry.commits.contains(&end) {
                return Ok(Self(omissions));
            }
        }
    }

    /// Whether something that was accepted at this time, in the entry at `offset`, is omitted.
    pub(super) fn contain(&self, offset: u64, accepted_at: Millis) -> bool {
        let omits = |(end, after): &(u64, Millis)| offset < *end && accepted_at > *after;
        self.0.iter().any(omits)
    }

    /// Logs an error if the database contains what is omitted. The cursor is no sign of that,
    /// because an interrupted replay has moved it past omitted entries.
    pub(super) async fn report_if_stored(&self, ports: &JournalPorts) -> Result<()> {
        let Some(after) = self.0.iter().map(|(_, after)| *after).min() else {
            return Ok(());
        };
        if ports.commits.status().await?.checked_through > after {
            tracing::error!(
                replay_until = after.to_rfc3339(),
                "the database contains what --replay-until has undone, so a chat or application \
                 may be deleted again, with all later messages; restore a backup from before that \
                 time, or one that was made after --replay-until ran"
            );
        }
        Ok(())
    }
}

/// From now on, nothing in the journal that was accepted after `after` is replayed. No worker may
/// run. `Invalid` if the database is known to contain something newer.
pub async fn omit_after(ports: &JournalPorts, after: Millis, now: Millis) -> Result<()> {
    let invalid = |problem: String, fix| {
        Err(Error::invalid(
            "--replay-until",
            InvalidValue::new(problem, fix),
        ))
    };
    if after > now {
        return invalid(
            "is in the future".to_owned(),
            "name a time before the mistake",
        );
    }
    let status = ports.commits.status().await?;
    // During a replay, only the cursor moves. Its time may be that of a clock that is behind.
    let checked = status.checked_through;
    let reached = status
        .cursor
        .map_or(checked, |it| it.written_at.max(checked));
    if reached > after {
        let reached = reached.to_rfc3339();
        return invalid(
            format!("the database contains everything up to {reached} already"),
            "stop all workers, restore an earlier backup, and run this before any worker starts",
        );
    }
    // No transaction has this id, so the next check finds a loss, which is true after a restore.
    let entry = Entry::new(&[clock::new_uid()], now, EntryKind::Omission { after });
    ports.journal.append(&entry).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_omission_covers_only_earlier_entries_and_only_what_was_accepted_after_its_time() {
        let omissions = Omissions(vec![(10, Millis::new(500))]);
        let omits = |offset, accepted_at| omissions.contain(offset, Millis::new(accepted_at));
        assert_eq!(
            [omits(9, 501), omits(9, 500), omits(11, 501)],
            [true, false, false]
        );
    }
}

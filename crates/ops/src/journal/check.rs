//! Compares the journal with the database, from the database's cursor to a new heartbeat.
//!
//! The cursor is moved only past entries whose transactions are in the database, or were replayed
//! by transactions that are. That is decided in the transaction that moves it, so another loss
//! during a replay is noticed, too. Any number of checks may run at once and stop at any point.

use super::pages::Pages;
use super::replay::Replay;
use model::error::Result;
use model::journal::Entry;
use model::{Uid, clock};
use ports::{Cursor, CursorMove, CursorStep, JournalPorts, JournalStart, Lease, WorkerPorts};
use std::collections::HashSet;
use telemetry::metrics;

/// Runs one check, unless another worker holds the lease. `worker` identifies this one.
pub async fn check(ports: &WorkerPorts, journal: &JournalPorts, worker: Uid) -> Result<()> {
    let (status, now) = (journal.commits.status().await?, clock::now());
    metrics::journal_status(
        status.checked_through,
        status.went_back_at,
        status.too_short_at,
    );
    let is_of_another = |lease: Lease| lease.holder != worker && lease.is_valid(now);
    if status.lease.is_some_and(is_of_another) {
        return Ok(());
    }
    let (heartbeat, lease) = (clock::new_uid(), Lease::new(worker, now));
    let Some(status) = journal.commits.begin_check(heartbeat, lease, now).await? else {
        return Ok(());
    };
    let mut check = Check {
        ports,
        journal,
        worker,
        heartbeat,
        last_commit: heartbeat,
        cursor: status.cursor,
        pages: Pages::open(journal, status, heartbeat).await?,
        replay: None,
    };
    while check.next_page().await? {}
    Ok(())
}

struct Check<'a> {
    ports: &'a WorkerPorts,
    journal: &'a JournalPorts,
    worker: Uid,
    /// The id of the first transaction of this check, and of the entry at which it ends.
    heartbeat: Uid,
    /// The id of its latest transaction that has one. If that is lost, so is what it has found.
    last_commit: Uid,
    cursor: Option<Cursor>,
    pages: Pages,
    /// Begins when the first lost entry is found.
    replay: Option<Replay<'a>>,
}

impl Check<'_> {
    /// Returns whether to go on. If the database has changed under this check, the next one
    /// continues where the database is then.
    async fn next_page(&mut self) -> Result<bool> {
        let page = self.pages.next().await?;
        let (offset, last) = page.last().expect("a page is not empty");
        let is_last = last.commits.contains(&self.heartbeat);
        let to = Cursor {
            offset: *offset,
            written_at: last.written_at,
        };
        let of_entries = page.iter().flat_map(|(_, entry)| &entry.commits);
        let mut commits: HashSet<Uid> = of_entries.chain([&self.last_commit]).copied().collect();
        let mut moved = self.move_cursor(Some(to), &commits, is_last).await?;
        if let CursorMove::Missing(missing) = &moved
            && !missing.contains(&self.last_commit)
        {
            let is_lost = |entry: &Entry| entry.commits.iter().any(|id| missing.contains(id));
            let lost: Vec<_> = page.into_iter().filter(|(_, one)| is_lost(one)).collect();
            commits.retain(|id| !missing.contains(id));
            if self.replay(&lost, &mut commits).await? {
                moved = self.move_cursor(Some(to), &commits, is_last).await?;
            }
        }
        if let (CursorMove::Moved, true, Some(replay)) = (&moved, is_last, &self.replay) {
            tracing::info!(commands = replay.commands, "the journal was replayed");
        }
        self.cursor = Some(to);
        Ok(moved == CursorMove::Moved && !is_last)
    }

    /// Replays entries, and adds the ids of its transactions to `commits`. Returns whether to go
    /// on.
    async fn replay(&mut self, lost: &[(u64, Entry)], commits: &mut HashSet<Uid>) -> Result<bool> {
        let mut replay = match self.replay.take() {
            Some(replay) => replay,
            None => {
                let (offset, first) = &lost[0];
                let before = self.cursor.filter(|_| self.pages.is_too_short);
                let since = before.map_or(first.written_at, |cursor| cursor.written_at);
                Replay::begin(self.ports, self.journal, since, *offset, self.heartbeat).await?
            }
        };
        replay.store_again(lost).await?;
        self.last_commit = replay.commits.last().copied().unwrap_or(self.last_commit);
        commits.extend(replay.commits.drain(..));
        // A command may have failed only because the database has just gone back again.
        if replay.has_dead_letters()
            && self.move_cursor(self.cursor, commits, false).await? != CursorMove::Moved
        {
            return Ok(false);
        }
        replay.publish_dead_letters().await?;
        self.replay = Some(replay);
        Ok(true)
    }

    async fn move_cursor(
        &mut self,
        to: Option<Cursor>,
        commits: &HashSet<Uid>,
        is_last: bool,
    ) -> Result<CursorMove> {
        let now = clock::now();
        let step = CursorStep {
            from: self.cursor,
            to,
            commits,
            lease: Lease::new(self.worker, now),
            // Finding the cursor there again does not prove that it never went back.
            commit: (!is_last).then(clock::new_uid),
            checked_through: to.filter(|_| is_last).map(|to| to.written_at),
            too_short_at: self.pages.is_too_short.then_some(now),
        };
        let moved = self.journal.commits.move_cursor(&step).await?;
        if let (CursorMove::Moved, Some(commit)) = (&moved, step.commit) {
            self.last_commit = commit;
        }
        Ok(moved)
    }
}

/// Measures how far back the journal reaches.
pub async fn report_reach(ports: &JournalPorts) -> Result<()> {
    let mut reader = ports.journal.read(JournalStart::First).await?;
    let oldest = reader.next().await?.1.written_at;
    metrics::journal_reach(oldest, clock::now(), ports.journal.limits().max_age_seconds);
    Ok(())
}

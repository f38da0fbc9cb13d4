//! Checks the journal every second, and replays what the database has lost.

use model::clock;
use ops::journal;
use ports::{JournalPorts, WorkerPorts};
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

/// The pause between two checks.
const CHECK_PAUSE: Duration = Duration::from_secs(1);
/// How often the age of the oldest entry is measured.
const REACH_INTERVAL: Duration = Duration::from_secs(60);

/// Runs until `stop`, which may interrupt a check at any point.
pub(crate) async fn check_journal(
    ports: WorkerPorts,
    journal: JournalPorts,
    stop: CancellationToken,
) {
    stop.run_until_cancelled(keep_checking(&ports, &journal))
        .await;
}

async fn keep_checking(ports: &WorkerPorts, journal: &JournalPorts) {
    let worker = clock::new_uid();
    let mut reach_is_due = Instant::now();
    let mut reported = None;
    loop {
        let mut checked = journal::check(ports, journal, worker).await;
        if checked.is_ok() && Instant::now() >= reach_is_due {
            reach_is_due = Instant::now() + REACH_INTERVAL;
            checked = journal::report_reach(journal).await;
        }
        let error = checked.err().map(|error| error.to_string());
        // Each reason is logged once, not once per attempt.
        if error.is_some() && error != reported {
            tracing::warn!(error, "the journal cannot be checked; trying again");
        }
        reported = error;
        sleep(CHECK_PAUSE).await;
    }
}

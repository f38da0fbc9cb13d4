//! One pass of all jobs that remove live data when its time has come.

use crate::{erasure, files, journal, retention};
use model::Millis;
use model::error::Result;
use ports::WorkerPorts;
use std::time::Duration;

/// Returns the number of removed rows. Each job runs for about `budget`. They
/// wait while the journal may bring something back, such as a longer retention.
pub async fn run_pass(ports: &WorkerPorts, now: Millis, budget: Duration) -> Result<u64> {
    if !journal::is_database_complete(ports.journal.as_ref(), now).await? {
        return Ok(0);
    }
    let (expired, erased) = tokio::join!(
        retention::run_pass(ports, now, budget),
        erasure::run_pass(ports, now, budget)
    );
    // Afterwards, because both remove files.
    let deleted = files::upkeep::run_pass(ports, now, budget).await;
    Ok(expired? + erased? + deleted?)
}

//! One pass of all jobs that remove live data when its time has come.

use crate::{erasure, journal, retention};
use model::Millis;
use model::error::Result;
use ports::WorkerPorts;
use std::time::Duration;

/// Returns the number of removed rows. The jobs run side by side, each for about `budget`. They
/// wait while the journal may bring something back, such as a longer retention.
pub async fn run_pass(ports: &WorkerPorts, now: Millis, budget: Duration) -> Result<u64> {
    if !journal::is_database_complete(ports.journal.as_ref(), now).await? {
        return Ok(0);
    }
    let (expired, erased) = tokio::join!(
        retention::run_pass(ports, now, budget),
        erasure::run_pass(ports, now, budget)
    );
    Ok(expired? + erased?)
}

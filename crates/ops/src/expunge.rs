//! Removes deleted texts from the files of the index and of an embedded database.

use model::Millis;
use model::error::Result;
use ports::WorkerPorts;
use std::time::Duration;

/// Does nothing if the last run began less than `interval` ago.
pub async fn run_if_due(ports: &WorkerPorts, interval: Duration, now: Millis) -> Result<()> {
    // A later time was recorded while a clock was ahead.
    if (now.minus(interval).plus(1)..=now).contains(&ports.store.expunged_at().await?) {
        return Ok(());
    }
    ports.search.expunge().await?;
    ports.store.expunge(now).await
}

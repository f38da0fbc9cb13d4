//! Removes the messages that are older than their chat or application keeps them.

use crate::budget::repeat_within;
use model::Millis;
use model::error::{Error, Result};
use ports::retry::retry;
use ports::{IndexWrite, WorkerPorts};
use std::time::Duration;
use telemetry::metrics;

/// Rows removed in one transaction.
const ROWS: u32 = 1_000;

/// Returns the number of removed rows. It stops after `budget`, and the next pass continues.
pub async fn run_pass(ports: &WorkerPorts, now: Millis, budget: Duration) -> Result<u64> {
    let rows = repeat_within(budget, || step(ports, now)).await?;
    metrics::retention_pass(rows, now);
    Ok(rows)
}

async fn step(ports: &WorkerPorts, now: Millis) -> Result<Option<u32>> {
    let due = retry(|| ports.store.due_truncations(ROWS, now)).await?;
    if due.is_empty() {
        return Ok(None);
    }
    // The index first: without their rows, nothing would lead to these entries after a crash.
    let messages = due.iter().flat_map(|truncation| &truncation.messages);
    let writes = Vec::from_iter(messages.copied().map(IndexWrite::Forget));
    if !writes.is_empty() {
        ports
            .search
            .write(&writes)
            .await?
            .into_iter()
            .collect::<Result<(), Error>>()?;
    }
    let rows = retry(|| ports.store.truncate(&due)).await?;
    let truncated = due.iter().filter(|truncation| truncation.through.is_some());
    ports
        .notifier
        .notify(truncated.map(|truncation| truncation.chat.app).collect());
    Ok(Some(rows))
}

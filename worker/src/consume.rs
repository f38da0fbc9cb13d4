//! Consumes one queue: collects deliveries into a batch, processes it with `ops`, and settles each
//! delivery.
//!
//! A delivery is acknowledged only after its effect is committed, and its entry of the journal and
//! its index command are confirmed.

use crate::batch::{self, Batch, BatchLimits, BatchStats, StorePermit, StorePermits};
use backon::{BackoffBuilder, ExponentialBackoff, ExponentialBuilder};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use model::command::{Command, DeadLetterReason, DecodeError, IndexRows, Origin, Queue};
use model::error::Error;
use model::{MessageKey, clock};
use ops::index::{self, FairRate};
use ops::persist::{self, CommandResult};
use ops::{gaps, journal};
use ports::{Deliveries, Delivery, Settlement, WorkerPorts};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use telemetry::{metrics, traces};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

/// Pause after a command whose version is newer than this worker, so that newer workers can take
/// it.
const NEWER_COMMAND_PAUSE: Duration = Duration::from_secs(1);

/// The pauses after consecutive batches that failed. They stay well below the time for which a
/// publisher waits: a command that arrives during a pause should still be answered with the actual
/// error, and not with `OutcomeUnknown`.
const PAUSES: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_millis(50))
    .with_max_delay(Duration::from_secs(1))
    .without_max_times();

/// Consumes until `stop`, then finishes everything already delivered. `queue` is the name in logs
/// and metrics. The partitions of a queue share `permits`.
pub async fn consume(
    ports: WorkerPorts,
    queue: Queue,
    mut deliveries: Box<dyn Deliveries>,
    limits: BatchLimits,
    permits: StorePermits,
    stop: CancellationToken,
) {
    let mut pauses = PAUSES.build();
    let mut previous = BatchStats::default();
    let mut batch = Batch::default();
    let (storing, rate) = (Storing::default(), FairRate::default());
    let mut in_progress = FuturesUnordered::new();
    let mut paused_until = None;
    loop {
        let may_start = paused_until.is_none() && in_progress.len() < limits.max_concurrent;
        let is_idle = storing.batches.load(Ordering::Relaxed) == 0;
        let collecting = async {
            if is_idle {
                batch::collect(&mut *deliveries, limits, previous, &mut batch).await;
            } else {
                batch::collect_full(&mut *deliveries, limits, &mut batch).await;
            }
            let permit = permits.acquire().await;
            batch::take_waiting(&mut *deliveries, limits, &mut batch);
            permit
        };
        tokio::select! {
            biased;
            () = stop.cancelled() => break,
            permit = collecting, if may_start => {
                let batch = std::mem::take(&mut batch).deliveries;
                in_progress.push(process_batch(&ports, queue, &rate, batch, storing.begin(permit)));
            }
            () = storing.ended.notified() => {}
            Some(processed) = in_progress.next() => {
                previous = processed.stats;
                let pause = processed.pause(queue, &mut pauses).max(limits.pause);
                paused_until = (!pause.is_zero()).then(|| Instant::now() + pause);
            }
            () = sleep_until(paused_until.unwrap_or_else(Instant::now)), if paused_until.is_some() => {
                paused_until = None;
            }
        }
    }
    let (last, ()) = tokio::join!(in_progress.collect::<Vec<_>>(), deliveries.cancel());
    for processed in last {
        processed.pause(queue, &mut pauses);
    }
    loop {
        batch::collect(&mut *deliveries, limits, previous, &mut batch).await;
        if batch.deliveries.is_empty() {
            return;
        }
        let batch = std::mem::take(&mut batch).deliveries;
        let begun = storing.begin(permits.acquire().await);
        let processed = process_batch(&ports, queue, &rate, batch, begun).await;
        if !processed.pause(queue, &mut pauses).is_zero() {
            // A backend is unavailable, so the remaining deliveries would fail as well. They stay
            // in the queue.
            return;
        }
    }
}

/// Counts the batches that are not committed yet. While there are none, the next batch starts even
/// if it is not full. The previous one may still be published for indexing.
#[derive(Default)]
struct Storing {
    batches: AtomicUsize,
    ended: Notify,
}

impl Storing {
    fn begin(&self, permit: StorePermit) -> StoringBatch<'_> {
        self.batches.fetch_add(1, Ordering::Relaxed);
        StoringBatch {
            storing: self,
            _permit: permit,
        }
    }
}

struct StoringBatch<'a> {
    storing: &'a Storing,
    _permit: StorePermit,
}

impl Drop for StoringBatch<'_> {
    fn drop(&mut self) {
        self.storing.batches.fetch_sub(1, Ordering::Relaxed);
        self.storing.ended.notify_one();
    }
}

struct ProcessedBatch {
    stats: BatchStats,
    /// The first error for which a delivery was not acknowledged.
    failure: Option<Error>,
    /// Whether a command was left to a newer worker.
    has_newer_command: bool,
}

impl ProcessedBatch {
    /// How long to wait before the next batch: zero, unless a backend was unavailable or a command
    /// was newer than this worker. Logs the failure.
    fn pause(self, queue: Queue, pauses: &mut ExponentialBackoff) -> Duration {
        let newer_command_pause = if self.has_newer_command {
            NEWER_COMMAND_PAUSE
        } else {
            Duration::ZERO
        };
        let Some(error) = self.failure else {
            *pauses = PAUSES.build();
            return newer_command_pause;
        };
        let delay = pauses.next().expect("the pauses do not end");
        tracing::warn!(
            queue = queue.name(),
            %error,
            pause_ms = delay.as_millis(),
            "a batch was not processed completely"
        );
        newer_command_pause.max(delay)
    }
}

/// Processes a batch and settles each of its deliveries.
async fn process_batch(
    ports: &WorkerPorts,
    queue: Queue,
    rate: &FairRate,
    batch: Vec<Delivery>,
    storing: StoringBatch<'_>,
) -> ProcessedBatch {
    let (size, started, now) = (batch.len(), Instant::now(), clock::now());
    let envelopes = batch
        .iter()
        .filter_map(|delivery| delivery.envelope.as_ref().ok());
    let span = traces::batch(
        queue,
        batch.len(),
        envelopes.map(|envelope| &envelope.origin),
    );
    // The consumer of messages also gets unrouted and suspect commands of other queues, so the kind
    // of each command determines how it is processed, not the queue.
    let (mut commands, mut to_store) = (Vec::new(), Vec::new());
    let mut to_index = Vec::new();
    let (mut accepted, mut accepted_for_bulk) = (Vec::new(), Vec::new());
    let mut has_newer_command = false;
    for delivery in batch {
        let (envelope, settlement) = (delivery.envelope, delivery.settlement);
        let command = envelope.map(|envelope| envelope.command);
        match &command {
            Ok(bulk) if bulk.queue() == Queue::BulkIndexing => {
                accepted_for_bulk.push(bulk.accepted_at())
            }
            other => accepted.extend(other.as_ref().map(Command::accepted_at)),
        }
        match command {
            Ok(Command::IndexRows(IndexRows { rows, .. })) => to_index.push((rows, settlement)),
            Ok(mut command) => {
                gaps::flag_if_late(&mut command, now);
                commands.push(command);
                to_store.push(settlement);
            }
            Err(DecodeError::Newer(version)) => {
                tracing::warn!(
                    queue = queue.name(),
                    version,
                    "a command of a newer version is left to a newer worker"
                );
                let why = "the command's version is newer than this worker";
                settlement.nack(Error::Busy(why.into())).await;
                has_newer_command = true;
            }
            Err(malformed) => {
                let detail = malformed.to_string();
                dead_letter(queue, settlement, DeadLetterReason::Decode, detail).await;
            }
        }
    }
    let origin = Origin {
        traceparent: span.traceparent(),
        ..Origin::default()
    };
    let not_stored = store_batch(ports, queue, rate, commands, to_store, origin, storing).await;
    let not_indexed = index_batch(ports, to_index).await;
    metrics::command_ages(queue, &accepted, clock::now());
    if !accepted_for_bulk.is_empty() {
        metrics::command_ages(Queue::BulkIndexing, &accepted_for_bulk, clock::now());
    }
    let failure = not_stored.or(not_indexed);
    span.ended(failure.as_ref());
    ProcessedBatch {
        stats: BatchStats {
            size,
            duration: started.elapsed(),
        },
        failure,
        has_newer_command,
    }
}

async fn dead_letter(
    queue: Queue,
    settlement: Settlement,
    reason: DeadLetterReason,
    detail: String,
) {
    metrics::dead_lettered(queue, reason);
    if let Err(error) = settlement.dead_letter(reason, detail).await {
        tracing::error!(
            queue = queue.name(),
            reason = reason.as_str(),
            %error,
            "a delivery could not be moved to the dead letters; it will be redelivered"
        );
    }
}

// ------------------------------------------------------------------------------------------- store

/// Stores the commands and settles their deliveries. `origin` names this batch as the cause of the
/// index command that follows. Returns the first error for which a delivery was not acknowledged.
async fn store_batch(
    ports: &WorkerPorts,
    queue: Queue,
    rate: &FairRate,
    commands: Vec<Command>,
    batch: Vec<Settlement>,
    origin: Origin,
    storing: StoringBatch<'_>,
) -> Option<Error> {
    // Without commands there is nothing to do.
    let accepted_at = commands.iter().map(Command::accepted_at).min()?;
    let changed = commands.iter().filter_map(Command::app).collect();
    let (results, rows, entries) = match &ports.journal {
        Some(journal) => journal::store(&*ports.writer, journal, queue, commands).await,
        None => {
            let (results, rows) = persist::store(&*ports.writer, queue, &commands).await;
            (results, rows, Vec::new())
        }
    };
    drop(storing);
    // Readers wait for it, and look whether there is anything new.
    ports.notifier.notify(changed);
    let journaling = async {
        match &ports.journal {
            Some(journal) => journal::append(journal, &entries).await,
            None => Ok(()),
        }
    };
    let indexing = index::request(&*ports.publisher, rate, rows, accepted_at, origin);
    let (journaled, requested) = tokio::join!(journaling, indexing);
    let published = journaled.and(requested);
    let mut failure = None;
    for (settlement, result) in batch.into_iter().zip(results) {
        if let Some((reason, detail)) = result.dead_letter() {
            dead_letter(queue, settlement, reason, detail).await;
        } else if let CommandResult::NotDone(error) = result {
            failure.get_or_insert_with(|| Error::Busy(error.to_string()));
            settlement.nack(error).await;
        } else if let Err(error) = &published {
            // Stored, but the entry of the journal or the index command was not confirmed. When the
            // command is delivered again, its row is found and both are published again.
            failure.get_or_insert_with(|| Error::Busy(error.to_string()));
            let unknown = Error::OutcomeUnknown {
                number: None,
                uid: None,
            };
            settlement.nack(unknown).await;
        } else {
            settlement.ack().await;
        }
    }
    failure
}

// ------------------------------------------------------------------------------------------- index

/// Indexes the rows of all deliveries together, and settles each delivery. Returns an error if a
/// delivery was not acknowledged.
async fn index_batch(
    ports: &WorkerPorts,
    batch: Vec<(Vec<MessageKey>, Settlement)>,
) -> Option<Error> {
    if batch.is_empty() {
        return None;
    }
    let keys: BTreeSet<MessageKey> = batch
        .iter()
        .flat_map(|(rows, _)| rows.iter().copied())
        .collect();
    let keys: Vec<MessageKey> = keys.into_iter().collect();
    match index::index_rows(&*ports.store, &*ports.search, &keys).await {
        Ok(not_indexed) => {
            for (rows, settlement) in batch {
                if rows.iter().any(|row| not_indexed.contains(row)) {
                    let why = "not every row of the command was indexed";
                    settlement.nack(Error::Busy(why.into())).await;
                } else {
                    settlement.ack().await;
                }
            }
            (!not_indexed.is_empty())
                .then(|| Error::Busy(format!("{} rows were not indexed", not_indexed.len())))
        }
        Err(error) => {
            for (_, settlement) in batch {
                settlement.nack(Error::Busy(error.to_string())).await;
            }
            Some(error)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_a_limit_and_start_over_after_a_success() {
        let mut pauses = PAUSES.build();
        let mut pause_after = |failure| {
            let processed = ProcessedBatch {
                stats: BatchStats::default(),
                failure,
                has_newer_command: false,
            };
            processed.pause(Queue::Chats, &mut pauses).as_millis()
        };
        for expected in [50, 100, 200, 400, 800, 1000, 1000, 1000] {
            assert_eq!(pause_after(Some(Error::Conflict)), expected);
        }
        assert_eq!(pause_after(None), 0);
        assert_eq!(pause_after(Some(Error::Conflict)), 50);
    }
}

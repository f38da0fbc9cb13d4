//! The keys of rows that changed and are not indexed yet. Adding keys never blocks.
//!
//! They are lost when the process ends. The comparison of store and index at the next start finds
//! these rows.

use admission::{FairQueue, Requester};
use async_trait::async_trait;
use model::command::{Command, DeadLetterReason, Envelope, IndexRows, Origin, VERSION};
use model::error::{Error, Result};
use parking_lot::Mutex;
use ports::{Deliveries, Delivery, Settle};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use telemetry::metrics;
use tokio::sync::Notify;

/// The maximum number of keys in each queue. With more, that queue is emptied, and store and index
/// are compared instead.
const MAX_KEYS: usize = 100_000;

/// Both arrays are indexed by `IndexRows::is_bulk`.
#[derive(Default)]
pub struct DirtyKeys {
    queues: Mutex<[Waiting; 2]>,
    added: [Notify; 2],
    overflowed: AtomicBool,
}

#[derive(Default)]
struct Waiting {
    /// Each has rows of one application, and the time at which it was added first.
    commands: FairQueue<(IndexRows, Instant)>,
    keys: usize,
    /// How many of the commands that wait or are unsettled were added at each time.
    added_at: BTreeMap<Instant, usize>,
}

impl Waiting {
    /// `command` has at least one row.
    fn push(&mut self, command: IndexRows, added_at: Instant) {
        let requester = Requester::of(command.rows[0].chat.app, None);
        self.keys += command.rows.len();
        self.commands.push(requester, (command, added_at));
    }

    fn forget(&mut self, added_at: Instant) {
        match self.added_at.get_mut(&added_at) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(self.added_at.remove(&added_at)),
        }
    }
}

fn oldest(queues: &[Waiting; 2]) -> Option<Instant> {
    let first = |waiting: &Waiting| waiting.added_at.keys().next().copied();
    queues.iter().filter_map(first).min()
}

impl DirtyKeys {
    pub fn add(&self, command: IndexRows) {
        let (is_bulk, now) = (command.is_bulk, Instant::now());
        self.change(is_bulk, |waiting| {
            for rows in command.rows.chunk_by(|a, b| a.chat.app == b.chat.app) {
                *waiting.added_at.entry(now).or_default() += 1;
                let part = IndexRows {
                    rows: rows.to_vec(),
                    bytes: command.bytes * rows.len() / command.rows.len(),
                    ..command
                };
                waiting.push(part, now);
            }
            if waiting.keys > MAX_KEYS {
                tracing::warn!(
                    keys = waiting.keys,
                    "too many rows wait to be indexed; store and index are compared instead"
                );
                while let Some((_, added_at)) = waiting.commands.pop() {
                    waiting.forget(added_at);
                }
                waiting.keys = 0;
                self.overflowed.store(true, Ordering::Relaxed);
            }
        });
    }

    /// The number of waiting keys.
    pub fn len(&self) -> usize {
        self.queues.lock().iter().map(|waiting| waiting.keys).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether keys were dropped since the last call. If so, store and index must be compared.
    pub fn take_overflow(&self) -> bool {
        self.overflowed.swap(false, Ordering::Relaxed)
    }

    pub(super) fn deliveries(self: &Arc<Self>, is_bulk: bool) -> DirtyDeliveries {
        DirtyDeliveries {
            dirty: self.clone(),
            is_bulk,
            cancelled: false,
        }
    }

    /// Changes one queue, updates the metrics, and wakes its consumer if something waits.
    fn change<T>(&self, is_bulk: bool, change: impl FnOnce(&mut Waiting) -> T) -> T {
        let queue = usize::from(is_bulk);
        let mut queues = self.queues.lock();
        let changed = change(&mut queues[queue]);
        let seconds = oldest(&queues).map_or(0.0, |since| since.elapsed().as_secs_f64());
        metrics::index_lag(queues[0].keys, queues[1].keys, seconds);
        if queues[queue].keys > 0 {
            self.added[queue].notify_one();
        }
        changed
    }
}

pub(super) struct DirtyDeliveries {
    dirty: Arc<DirtyKeys>,
    is_bulk: bool,
    cancelled: bool,
}

#[async_trait]
impl Deliveries for DirtyDeliveries {
    async fn next(&mut self) -> Option<Delivery> {
        loop {
            let first = self.dirty.change(self.is_bulk, |waiting| {
                let (command, added_at) = waiting.commands.pop()?;
                waiting.keys -= command.rows.len();
                Some((command, added_at))
            });
            if let Some((command, added_at)) = first {
                let envelope = Envelope {
                    version: VERSION,
                    command: Command::IndexRows(command.clone()),
                    origin: Origin::default(),
                };
                let settle = DirtyDelivery {
                    dirty: self.dirty.clone(),
                    command,
                    added_at,
                };
                return Some(Delivery::new(Ok(envelope), 0, Box::new(settle)));
            }
            if self.cancelled {
                return None;
            }
            self.dirty.added[usize::from(self.is_bulk)].notified().await;
        }
    }

    async fn cancel(&mut self) {
        self.cancelled = true;
    }
}

struct DirtyDelivery {
    dirty: Arc<DirtyKeys>,
    command: IndexRows,
    added_at: Instant,
}

impl DirtyDelivery {
    fn end(self) {
        self.dirty.change(self.command.is_bulk, |waiting| {
            waiting.forget(self.added_at)
        });
    }

    fn requeue(self) {
        self.dirty.change(self.command.is_bulk, |waiting| {
            waiting.push(self.command, self.added_at);
        });
    }
}

#[async_trait]
impl Settle for DirtyDelivery {
    async fn ack(self: Box<Self>) {
        self.end();
    }

    async fn nack(self: Box<Self>, _error: Error) {
        self.requeue();
    }

    async fn dead_letter(self: Box<Self>, reason: DeadLetterReason, detail: String) -> Result<()> {
        tracing::error!(reason = reason.as_str(), detail, "the index refused rows");
        self.end();
        Ok(())
    }

    fn abandoned(self: Box<Self>) {
        self.requeue();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{AppId, Millis, Number};

    fn command(rows: usize, is_bulk: bool) -> IndexRows {
        let chat = AppId::from_stored(1).chat(Number::MAX);
        IndexRows {
            rows: vec![chat.message(Number::MAX); rows],
            bytes: 0,
            is_bulk,
            accepted_at: Millis::new(0),
        }
    }

    #[tokio::test]
    async fn the_lag_of_a_row_counts_from_its_change_until_it_is_indexed_even_after_retries() {
        let dirty = Arc::new(DirtyKeys::default());
        let oldest = || oldest(&dirty.queues.lock());
        dirty.add(command(1, false));
        let changed = oldest();
        let mut deliveries = dirty.deliveries(false);
        let given_back = deliveries.next().await.unwrap();
        dirty.add(command(1, true));
        assert_eq!(oldest(), changed);
        given_back.settlement.nack(Error::Busy(String::new())).await;
        assert_eq!(oldest(), changed);
        drop(deliveries.next().await);
        assert_eq!(oldest(), changed);
        deliveries.next().await.unwrap().settlement.ack().await;
        dirty
            .deliveries(true)
            .next()
            .await
            .unwrap()
            .settlement
            .ack()
            .await;
        assert_eq!(oldest(), None);
    }

    #[test]
    fn applications_take_turns() {
        let dirty = DirtyKeys::default();
        let mut mixed = command(2, true);
        mixed.rows[1].chat.app = AppId::from_stored(2);
        for command in [command(1, true), command(1, true), mixed] {
            dirty.add(command);
        }
        let next = || {
            Some(
                dirty.queues.lock()[1].commands.pop()?.0.rows[0]
                    .chat
                    .app
                    .get(),
            )
        };
        assert_eq!(std::iter::from_fn(next).collect::<Vec<_>>(), [1, 2, 1, 1]);
    }

    #[test]
    fn too_much_bulk_work_drops_no_other_keys() {
        let dirty = DirtyKeys::default();
        dirty.add(command(3, false));
        dirty.add(command(MAX_KEYS + 1, true));
        assert_eq!((dirty.len(), dirty.take_overflow()), (3, true));
    }
}

//! The queue of a single process, in memory. A publish is confirmed only after a worker has
//! committed the command, so a crash loses no confirmed command.
//!
//! A delivery that is given back is not redelivered: its publisher gets the error and may retry.
//! Index commands are confirmed at once, and kept in `dirty.rs`.

mod dirty;
mod lane;

pub use dirty::DirtyKeys;

use admission::{Permit, Pool, Work};
use async_trait::async_trait;
use lane::Lane;
use model::command::{Command, DeadLetterReason, Envelope, Queue};
use model::error::{Error, Result};
use model::{Partitions, PoolKind};
use ports::{Backlog, Deliveries, Delivery, Publisher, Settle, Slot, Subscriber};
use std::sync::Arc;
use std::time::Duration;
use telemetry::metrics;
use tokio::sync::oneshot;

/// How long a publisher waits for its confirm before it reports `OutcomeUnknown`.
pub const PUBLISH_DEADLINE: Duration = Duration::from_secs(5);
/// How long a publisher waits for a slot.
const SLOT_WAIT: Duration = Duration::from_millis(200);
/// The maximum number of unsettled publishes.
const SLOTS: usize = 1024;

#[derive(Clone)]
pub struct MemoryQueue {
    shared: Arc<Shared>,
    slots: Pool,
}

#[derive(Default)]
struct Shared {
    chats: Lane<Item>,
    messages: Lane<Item>,
    dirty: Arc<DirtyKeys>,
}

struct Item {
    envelope: Envelope,
    reply: oneshot::Sender<Result<()>>,
    /// Held until the command is settled, even if its publisher has stopped waiting, so that the
    /// number of waiting commands is limited.
    permit: Permit,
}

impl Default for MemoryQueue {
    fn default() -> Self {
        Self {
            shared: Arc::default(),
            slots: Pool::new(PoolKind::Commands, SLOTS),
        }
    }
}

impl MemoryQueue {
    /// The same queue with its own slots, for workers. A worker that publishes index commands must
    /// not wait for slots held by publishers that are waiting for this worker.
    pub fn with_own_slots(&self) -> Self {
        Self {
            shared: self.shared.clone(),
            slots: Pool::new(PoolKind::Commands, SLOTS),
        }
    }

    /// The keys whose rows wait to be indexed.
    pub fn dirty(&self) -> Arc<DirtyKeys> {
        self.shared.dirty.clone()
    }
}

impl Shared {
    fn lane(&self, queue: Queue) -> Option<&Lane<Item>> {
        match queue {
            Queue::Chats => Some(&self.chats),
            Queue::Messages => Some(&self.messages),
            Queue::Indexing | Queue::BulkIndexing => None,
        }
    }
}

// -------------------------------------------------------------------------------------- publishing

#[async_trait]
impl Publisher for MemoryQueue {
    async fn slot(&self) -> Result<Box<dyn Slot>> {
        Ok(Box::new(MemorySlot {
            shared: self.shared.clone(),
            permit: self.slots.acquire(SLOT_WAIT).await?,
        }))
    }

    async fn ready(&self) -> Result<()> {
        Ok(())
    }
}

struct MemorySlot {
    shared: Arc<Shared>,
    permit: Permit,
}

#[async_trait]
impl Slot for MemorySlot {
    async fn publish(self: Box<Self>, envelope: Envelope) -> Result<()> {
        let Some(lane) = self.shared.lane(envelope.command.queue()) else {
            if let Command::IndexRows(command) = envelope.command {
                self.shared.dirty.add(command);
            }
            return Ok(());
        };
        let (reply, outcome) = oneshot::channel();
        metrics::enqueued(envelope.command.queue());
        lane.push(
            Work::current().requester(),
            Item {
                envelope,
                reply,
                permit: self.permit,
            },
        );
        let unknown = || Error::OutcomeUnknown {
            number: None,
            uid: None,
        };
        match tokio::time::timeout(PUBLISH_DEADLINE, outcome).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(_)) | Err(_) => Err(unknown()),
        }
    }
}

// --------------------------------------------------------------------------------------- consuming

#[async_trait]
impl Subscriber for MemoryQueue {
    fn partitions(&self) -> Partitions {
        Partitions::ONE
    }

    fn consume(&self, queue: Queue, _partition: u32) -> Box<dyn Deliveries> {
        if queue.is_for_index() {
            return Box::new(self.shared.dirty.deliveries(queue == Queue::BulkIndexing));
        }
        Box::new(Consumer {
            shared: self.shared.clone(),
            queue,
            state: Consuming::Waits,
        })
    }

    /// A command is confirmed only once it is stored.
    async fn backlog(&self) -> Result<Backlog> {
        Ok(Backlog::default())
    }
}

struct Consumer {
    shared: Arc<Shared>,
    queue: Queue,
    state: Consuming,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Consuming {
    /// `next` waits for a delivery.
    Waits,
    /// `cancel` was called: `next` returns only what is already waiting.
    Drains,
    /// `next` returns nothing more; later commands are left to other consumers.
    Ended,
}

#[async_trait]
impl Deliveries for Consumer {
    async fn next(&mut self) -> Option<Delivery> {
        let lane = self
            .shared
            .lane(self.queue)
            .expect("the queues for the index have deliveries of their own");
        let item = match self.state {
            Consuming::Waits => Some(lane.pop().await),
            Consuming::Drains => lane.try_pop(),
            Consuming::Ended => None,
        };
        let Some(Item {
            envelope,
            reply,
            permit,
        }) = item
        else {
            self.state = Consuming::Ended;
            return None;
        };
        metrics::delivered(self.queue);
        let settle = Reply {
            queue: self.queue,
            reply,
            _permit: permit,
        };
        Some(Delivery::new(Ok(envelope), 0, Box::new(settle)))
    }

    async fn cancel(&mut self) {
        if self.state == Consuming::Waits {
            self.state = Consuming::Drains;
        }
    }
}

struct Reply {
    queue: Queue,
    reply: oneshot::Sender<Result<()>>,
    _permit: Permit,
}

impl Reply {
    /// A publisher that has stopped waiting has already reported `OutcomeUnknown`.
    fn tell(self, outcome: Result<()>) {
        let _ = self.reply.send(outcome);
        metrics::settled(self.queue);
    }
}

#[async_trait]
impl Settle for Reply {
    async fn ack(self: Box<Self>) {
        self.tell(Ok(()));
    }

    async fn nack(self: Box<Self>, why: Error) {
        self.tell(Err(why));
    }

    async fn dead_letter(self: Box<Self>, reason: DeadLetterReason, detail: String) -> Result<()> {
        tracing::error!(reason = reason.as_str(), detail, "a command was refused");
        self.tell(Err(match reason {
            DeadLetterReason::Refused => Error::Refused(detail),
            DeadLetterReason::Decode
            | DeadLetterReason::Failed
            | DeadLetterReason::Collision
            | DeadLetterReason::UnknownApplication => Error::internal(detail),
        }));
        Ok(())
    }

    fn abandoned(self: Box<Self>) {
        self.tell(Err(Error::OutcomeUnknown {
            number: None,
            uid: None,
        }));
    }
}

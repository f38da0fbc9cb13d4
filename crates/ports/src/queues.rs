//! Publishing commands to a queue and consuming them.

use async_trait::async_trait;
use model::command::{Command, DeadLetterReason, DecodeError, Envelope, Queue};
use model::error::{Error, Result};
use model::{AppId, Millis, Partitions};
use std::collections::{BTreeSet, HashSet};

/// The publishing side of the queue. `Slot::publish` returns `Ok` only when the command cannot be
/// lost any more.
#[async_trait]
pub trait Publisher: Send + Sync {
    /// Reserves a slot for one publish. `Busy` or `ShareExceeded` if none becomes free within 200
    /// ms. Callers reserve a slot before they take a number, so that an overloaded queue wastes no
    /// numbers.
    async fn slot(&self) -> Result<Box<dyn Slot>>;
    /// `Ok` if the queue can currently accept commands.
    async fn ready(&self) -> Result<()>;
}

#[async_trait]
pub trait Slot: Send {
    /// `Ok`: the command is confirmed. `OutcomeUnknown`: the command may be in the queue; publish
    /// it again, which is harmless. Any other error: the command is not in the queue and never will
    /// be.
    async fn publish(self: Box<Self>, envelope: Envelope) -> Result<()>;
}

/// The consuming side of the queue.
#[async_trait]
pub trait Subscriber: Send + Sync {
    /// The partitions of `Queue::Messages`. Every other queue has one.
    fn partitions(&self) -> Partitions;
    /// Deliveries of one partition of a queue. Several consumers share its messages.
    fn consume(&self, queue: Queue, partition: u32) -> Box<dyn Deliveries>;
    /// How far workers have come with the confirmed commands that they have to store.
    async fn backlog(&self) -> Result<Backlog>;

    /// The dead letters that can be read, each with its id. Empty for a queue that keeps none.
    async fn dead_commands(&self) -> Result<Vec<(String, Command)>> {
        Ok(Vec::new())
    }

    /// Deletes the dead letters with these ids.
    async fn drop_dead_commands(&self, _ids: BTreeSet<String>) -> Result<()> {
        Ok(())
    }
}

/// Confirmed commands that no worker has received yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Backlog {
    /// When the oldest command at the head of a queue was accepted. 0 if that is not known;
    /// `None` if no command waits.
    pub oldest_accepted_at: Option<Millis>,
    /// The applications that have dead letters.
    pub apps_with_dead_letters: HashSet<AppId>,
}

#[async_trait]
pub trait Deliveries: Send {
    /// The next delivery. After `cancel`, returns the remaining deliveries and then `None`.
    /// Dropping the future loses no delivery.
    async fn next(&mut self) -> Option<Delivery>;
    /// Stops new deliveries.
    async fn cancel(&mut self);
}

/// A message taken from a queue.
pub struct Delivery {
    pub envelope: Result<Envelope, DecodeError>,
    /// How often the message was delivered before.
    pub attempts: u32,
    pub settlement: Settlement,
}

/// The consumer of a delivery must call one of `ack`, `nack` and `dead_letter`. If it drops the
/// settlement instead, `Settle::abandoned` is called.
pub struct Settlement(Option<Box<dyn Settle>>);

#[async_trait]
pub trait Settle: Send {
    /// Acknowledges the delivery: the effect of the command is committed.
    async fn ack(self: Box<Self>);
    /// The command was not carried out completely and may be retried: it is requeued, or, if its
    /// publisher still waits for the confirm, the publisher receives `error`.
    async fn nack(self: Box<Self>, error: Error);
    /// Makes a dead letter of a command that no worker can process. Returns once the command is
    /// stored in the dead letter queue, or its publisher has received the error. Only then is the
    /// delivery acknowledged.
    async fn dead_letter(self: Box<Self>, reason: DeadLetterReason, detail: String) -> Result<()>;
    /// Called when a `Delivery` is dropped without being settled: the command is requeued, or its
    /// publisher receives `OutcomeUnknown`.
    fn abandoned(self: Box<Self>);
}

impl Delivery {
    pub fn new(
        envelope: Result<Envelope, DecodeError>,
        attempts: u32,
        settle: Box<dyn Settle>,
    ) -> Self {
        Self {
            envelope,
            attempts,
            settlement: Settlement(Some(settle)),
        }
    }
}

impl Settlement {
    fn settle(&mut self) -> Box<dyn Settle> {
        self.0
            .take()
            .expect("a delivery is settled once, because settling consumes it")
    }

    pub async fn ack(mut self) {
        self.settle().ack().await;
    }

    pub async fn nack(mut self, error: Error) {
        self.settle().nack(error).await;
    }

    pub async fn dead_letter(mut self, reason: DeadLetterReason, detail: String) -> Result<()> {
        self.settle().dead_letter(reason, detail).await
    }
}

impl Drop for Settlement {
    fn drop(&mut self) {
        if let Some(settle) = self.0.take() {
            settle.abandoned();
        }
    }
}

//! `Publisher` on RabbitMQ: publishes messages and waits for their confirms.
//!
//! At most one message is unconfirmed on a channel. lapin attaches a returned message to whichever
//! confirm it completes next, so only then does a confirm tell what became of its own message.

use super::connection::{Link, describe};
use super::message::Outgoing;
use super::owner;
use super::stall_detector::StallDetector;
use super::topology::{COMMANDS, TopologyProblem, queues_of};
use super::topology_check::{TopologyCheck, TopologyState};
use super::{Inner, RabbitQueue};
use crate::batcher::{BatchPermits, Batcher};
use admission::Permit;
use async_trait::async_trait;
use lapin::options::{BasicPublishOptions, ConfirmSelectOptions};
use lapin::{Channel, Confirmation};
use model::command::{Envelope, Queue, encode};
use model::error::{Error, Result};
use parking_lot::Mutex;
use ports::{Publisher, Slot};
use std::sync::Arc;
use std::time::Duration;
use telemetry::traces;
use tokio::time::{Instant, timeout, timeout_at};

/// A busy disk can delay a confirm by seconds.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a publisher waits for a slot.
const SLOT_TIMEOUT: Duration = Duration::from_millis(200);
/// The maximum number of commands that wait for their confirms.
pub(super) const SLOTS: usize = 1_024;
const UNCHECKED: &str = "exchanges and queues have not been checked yet";

#[async_trait]
impl Publisher for RabbitQueue {
    async fn slot(&self) -> Result<Box<dyn Slot>> {
        let inner = &self.inner;
        let deadline = Instant::now() + CONFIRM_TIMEOUT;
        let topology = inner.topology.state();
        if let TopologyState::Wrong(TopologyProblem::Missing(_)) = topology {
            return Err(Error::Unroutable);
        }
        if let Some(obstacle) = inner.channels.obstacle() {
            return Err(Error::Busy(obstacle));
        }
        if topology == TopologyState::Unchecked {
            return Err(Error::Busy(UNCHECKED.to_owned()));
        }
        Ok(Box::new(RabbitSlot {
            inner: inner.clone(),
            deadline,
            _permit: inner.slots.acquire(SLOT_TIMEOUT).await?,
        }))
    }

    async fn ready(&self) -> Result<()> {
        let inner = &self.inner;
        inner
            .publishing
            .connection()
            .map_err(|why| inner.unavailable(why.to_string()))?;
        if let Some(obstacle) = inner.channels.obstacle() {
            return Err(Error::unavailable(
                "queue",
                format!("RabbitMQ at {obstacle}"),
            ));
        }
        match inner.topology.state() {
            TopologyState::Correct => Ok(()),
            TopologyState::Wrong(problem) => Err(inner.not_set_up(&problem)),
            TopologyState::Unchecked => Err(Error::unavailable("queue", UNCHECKED)),
        }
    }
}

struct RabbitSlot {
    inner: Arc<Inner>,
    deadline: Instant,
    _permit: Permit,
}

#[async_trait]
impl Slot for RabbitSlot {
    async fn publish(self: Box<Self>, mut envelope: Envelope) -> Result<()> {
        let queue = envelope.command.queue();
        let span = traces::publish(queue, &mut envelope.origin);
        let command = encode(&envelope);
        let bytes = command.len();
        let [regular, bulk] = queues_of(&envelope.command, self.inner.partitions());
        let app = envelope.command.app().filter(|_| queue == Queue::Messages);
        let is_bulk =
            app.is_some_and(|app| self.inner.fair_rate.is_bulk(app, bytes, Instant::now()));
        let batcher = &self.inner.batchers[if is_bulk { bulk } else { regular }];
        let outcome = timeout_at(self.deadline, batcher.submit(command, bytes)).await;
        let outcome = outcome.ok().flatten().unwrap_or(PublishOutcome::Unknown);
        let result = self.inner.result(outcome);
        span.ended(result.as_ref().err());
        result
    }
}

impl Inner {
    pub(super) fn result(&self, outcome: PublishOutcome) -> Result<()> {
        match outcome {
            PublishOutcome::Confirmed => Ok(()),
            PublishOutcome::Refused => {
                Err(Error::Busy("the queue is full or has no leader".into()))
            }
            PublishOutcome::Returned => {
                self.topology.report_missing_queue();
                Err(Error::Unroutable)
            }
            PublishOutcome::Unknown => Err(Error::OutcomeUnknown {
                number: None,
                uid: None,
            }),
            PublishOutcome::NotSent(why) => Err(Error::Busy(why.to_string())),
        }
    }

    pub(super) async fn publish(&self, message: &Outgoing) -> Result<()> {
        self.result(self.channels.publish(message.clone()).await)
    }
}

/// Publishes batches of encoded commands to their queue. All commands of a batch share the outcome.
pub(super) fn batcher(
    queue: &'static str,
    channels: Arc<Channels>,
    permits: BatchPermits,
) -> Batcher<Vec<u8>, PublishOutcome> {
    Batcher::with_permits(Some(permits), move |commands: Vec<Vec<u8>>| {
        let channels = channels.clone();
        async move {
            let message = Outgoing::new(COMMANDS, queue, &commands);
            vec![channels.publish(message).await; commands.len()]
        }
    })
}

/// What became of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum PublishOutcome {
    /// It is safe in a queue.
    Confirmed,
    /// The queue refused it because it is full, or has no leader.
    Refused,
    /// The broker returned it because there was no queue for it.
    Returned,
    /// It may or may not be in a queue.
    Unknown,
    /// It was never sent to the broker.
    NotSent(Arc<str>),
}

pub(super) struct Channels {
    link: Link,
    topology: TopologyCheck,
    /// Open channels without an unconfirmed message.
    idle: Arc<Mutex<Vec<Channel>>>,
    stall_detector: Arc<StallDetector>,
}

impl Channels {
    pub(super) fn new(link: Link, topology: TopologyCheck) -> Self {
        Self {
            link,
            topology,
            idle: Arc::default(),
            stall_detector: Arc::default(),
        }
    }

    /// Why nothing can be published now; `None` if publishing is possible.
    pub(super) fn obstacle(&self) -> Option<String> {
        let address = &self.link.address;
        let connection = match self.link.connection() {
            Ok(connection) => connection,
            Err(why) => return Some(format!("no connection to {address}: {why}")),
        };
        if connection.status().blocked() {
            return Some(format!(
                "{address} accepts no messages, because it is short of memory or disk; see its alarms"
            ));
        }
        self.stall_detector
            .is_stalled()
            .then(|| format!("{address} does not confirm publishes"))
    }

    pub(super) async fn publish(&self, mut message: Outgoing) -> PublishOutcome {
        let not_sent = |why: String| PublishOutcome::NotSent(why.into());
        if let Some(obstacle) = self.obstacle() {
            return not_sent(obstacle);
        }
        let channel = match timeout(CONFIRM_TIMEOUT, self.idle_channel()).await {
            Ok(Ok(channel)) => channel,
            Ok(Err(error)) => return not_sent(describe(&error)),
            Err(_) => return not_sent("no channel could be opened in time".to_owned()),
        };
        let system = self.link.identity.wait().await;
        message.properties = owner::with_system(message.properties, &system.to_string());
        let (idle, unconfirmed) = (self.idle.clone(), self.stall_detector.start_publish());
        let link = self.link.clone();
        // In a task of its own, because the channel can only be used again after the confirm,
        // however late that is.
        let sending = tokio::spawn(async move {
            let confirmation = link.abandon_if_late(send(&channel, &message)).await?;
            drop(unconfirmed);
            idle.lock().push(channel);
            lapin::Result::Ok(confirmation)
        });
        match timeout(CONFIRM_TIMEOUT, sending).await {
            Ok(Ok(Ok(confirmation))) => outcome(confirmation),
            Ok(Ok(Err(error))) => {
                tracing::debug!(error = describe(&error), "a message was not confirmed");
                // Publishing to a missing exchange closes the channel.
                self.topology.request();
                PublishOutcome::Unknown
            }
            Ok(Err(_)) | Err(_) => PublishOutcome::Unknown,
        }
    }

    async fn idle_channel(&self) -> lapin::Result<Channel> {
        while let Some(channel) = self.idle.lock().pop() {
            if channel.status().connected() {
                return Ok(channel);
            }
        }
        let channel = self
            .link
            .clone()
            .wait_for_connection()
            .await
            .create_channel()
            .await?;
        channel
            .confirm_select(ConfirmSelectOptions::default())
            .await?;
        Ok(channel)
    }
}

async fn send(channel: &Channel, message: &Outgoing) -> lapin::Result<Confirmation> {
    let options = BasicPublishOptions {
        mandatory: true,
        ..BasicPublishOptions::default()
    };
    let confirm = channel
        .basic_publish(
            message.exchange.into(),
            message.routing_key.as_str().into(),
            options,
            &message.body,
            message.properties.clone(),
        )
        .await?;
    confirm.await
}

fn outcome(confirmation: Confirmation) -> PublishOutcome {
    let is_nack = confirmation.is_nack();
    match (confirmation.take_message(), is_nack) {
        (Some(_returned), _) => PublishOutcome::Returned,
        (None, true) => PublishOutcome::Refused,
        (None, false) => PublishOutcome::Confirmed,
    }
}

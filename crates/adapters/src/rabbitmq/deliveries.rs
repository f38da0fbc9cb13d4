//! Hands out the commands of a worker's queues, and settles them.
//!
//! A nacked command stays in this process and is handed out again later. If it were returned to the
//! broker, this would count like a crash, and an hour without a database would turn every command
//! into a suspect. A command that this worker cannot process for a longer time is published again
//! at the end of its queue, so that other workers can try it.

use super::Inner;
use super::consumer::Consumer;
use super::dead_letter_headers;
use super::received::ReceivedCommand;
use super::topology::{SUSPECT, UNROUTED};
use async_trait::async_trait;
use lapin::Channel;
use lapin::options::BasicQosOptions;
use model::command::{DeadLetterReason, DecodeError, Queue, decode, message_queues};
use model::error::{Error, Result};
use ports::retry::retry;
use ports::{Deliveries, Delivery, Settle};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

/// The maximum number of unacknowledged messages per consumer, each with up to 128 commands. A
/// channel of RabbitMQ delays acknowledgements while 32 others have no effect yet, and forgets them
/// when it is closed. With at most 32 messages there is never a delay, so a worker that stops
/// leaves nothing settled behind.
const PREFETCH: u16 = 32;
/// How long a worker retries a nacked command before it leaves it to others. Far below the half
/// hour after which RabbitMQ takes back messages that were not acknowledged.
const MAX_RETRY_TIME: Duration = Duration::from_secs(30);
/// How long to wait until the broker has processed all acknowledgements.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct Commands {
    normal: Source,
    /// Taken in turn with `normal`.
    bulk: Source,
    suspects: Source,
    /// The next command. It is handed out once no suspect waits or is being processed.
    next: Option<ReceivedCommand>,
    /// The next suspect. It is handed out once all other commands are settled.
    suspect: Option<ReceivedCommand>,
    /// The commands of a suspect message are being processed. Nothing else is handed out meanwhile,
    /// so that a crash has only one possible cause.
    isolating: bool,
    /// The number of commands that were handed out and are not settled yet.
    in_progress: watch::Sender<usize>,
    isolation: Arc<Isolation>,
    /// Stops the other partitions while there is a `suspect`, or while `isolating`.
    stops_others: Option<Counted>,
    consumers: Vec<JoinHandle<Option<Channel>>>,
    /// The channels of cancelled consumers.
    channels: Vec<Channel>,
    acknowledging: TaskTracker,
    cancel: CancellationToken,
    cancelled: bool,
    flushed: bool,
    inner: Arc<Inner>,
    _cancels_when_dropped: DropGuard,
}

/// What the partitions of a worker need to process a suspect alone.
#[derive(Default)]
pub(super) struct Isolation {
    /// The sum of `Commands::in_progress`.
    in_progress: watch::Sender<usize>,
    /// How many consumers have a suspect.
    suspects: watch::Sender<usize>,
}

async fn wait_for_zero(counter: &watch::Sender<usize>) {
    if *counter.borrow() > 0 {
        // This cannot fail, because the caller holds the sender.
        let _ = counter.subscribe().wait_for(|count| *count == 0).await;
    }
}

/// Commands to hand out. Nacked ones are put back.
struct Source {
    sender: mpsc::UnboundedSender<ReceivedCommand>,
    receiver: mpsc::UnboundedReceiver<ReceivedCommand>,
}

impl Default for Source {
    fn default() -> Self {
        let (sender, receiver) = mpsc::unbounded_channel();
        Self { sender, receiver }
    }
}

impl Commands {
    pub(super) fn consume(inner: &Arc<Inner>, queue: Queue, partition: u32) -> Self {
        let cancel = CancellationToken::new();
        let mut commands = Self {
            normal: Source::default(),
            bulk: Source::default(),
            suspects: Source::default(),
            next: None,
            isolation: match queue {
                Queue::Messages => inner.isolation.clone(),
                _ => Arc::default(),
            },
            stops_others: None,
            suspect: None,
            isolating: false,
            in_progress: watch::Sender::new(0),
            consumers: Vec::new(),
            channels: Vec::new(),
            acknowledging: TaskTracker::new(),
            cancelled: false,
            flushed: false,
            inner: inner.clone(),
            _cancels_when_dropped: cancel.clone().drop_guard(),
            cancel,
        };
        let normal = commands.normal.sender.clone();
        if queue != Queue::Messages {
            commands.start_consumer(queue.name(), PREFETCH, normal);
            return commands;
        }
        let [regular, bulk] = message_queues(partition);
        commands.start_consumer(regular, PREFETCH, normal.clone());
        commands.start_consumer(bulk, PREFETCH, commands.bulk.sender.clone());
        // `UNROUTED` and `SUSPECT` have no consumers of their own.
        if partition == 0 {
            commands.start_consumer(UNROUTED, PREFETCH, normal);
            commands.start_consumer(SUSPECT, 1, commands.suspects.sender.clone());
        }
        commands
    }

    fn start_consumer(
        &mut self,
        queue: &'static str,
        prefetch: u16,
        commands: mpsc::UnboundedSender<ReceivedCommand>,
    ) {
        let consumer = Consumer {
            inner: self.inner.clone(),
            queue,
            prefetch,
            commands,
            acknowledging: self.acknowledging.clone(),
            unacknowledged: Arc::default(),
            cancel: self.cancel.clone(),
        };
        self.consumers.push(tokio::spawn(consumer.run()));
    }

    fn hand_out(&self, command: ReceivedCommand) -> Delivery {
        let envelope = decode(&command.encoded);
        let from = match command.message.queue {
            SUSPECT => &self.suspects,
            queue if queue.ends_with(".bulk") => &self.bulk,
            _ => &self.normal,
        };
        let previous_deliveries = command.message.previous_deliveries;
        let settle = CommandInProgress {
            is_newer: matches!(envelope, Err(DecodeError::Newer(_))),
            retry: from.sender.clone(),
            cancel: self.cancel.clone(),
            inner: self.inner.clone(),
            _counted: [&self.in_progress, &self.isolation.in_progress].map(Counted::new),
            command,
        };
        Delivery::new(envelope, previous_deliveries, Box::new(settle))
    }

    fn next_suspect(&mut self) -> Option<ReceivedCommand> {
        let waiting = self.suspect.take();
        waiting.or_else(|| self.suspects.receiver.try_recv().ok())
    }

    fn is_any_in_progress(&self) -> bool {
        *self.in_progress.borrow() > 0
    }

    /// After `cancel`: the next command that was already received. `None` if there is none, or if
    /// nothing can be handed out now because suspects are processed alone.
    fn next_received(&mut self) -> Option<Delivery> {
        if self.isolating {
            if let Some(suspect) = self.next_suspect() {
                return Some(self.hand_out(suspect));
            }
            if self.is_any_in_progress() {
                return None;
            }
            self.isolating = false;
        }
        let next = self
            .next
            .take()
            .or_else(|| self.normal.receiver.try_recv().ok());
        if let Some(command) = next.or_else(|| self.bulk.receiver.try_recv().ok()) {
            return Some(self.hand_out(command));
        }
        if self.is_any_in_progress() {
            return None;
        }
        let suspect = self.next_suspect()?;
        self.isolating = true;
        Some(self.hand_out(suspect))
    }

    /// Waits until the broker has processed every acknowledgement, so that it does not deliver
    /// those messages again.
    async fn flush(&self) {
        self.acknowledging.close();
        let flushing = async {
            self.acknowledging.wait().await;
            for channel in &self.channels {
                // The broker answers this request only after it has processed everything that was
                // sent before.
                let _ = channel.basic_qos(1, BasicQosOptions::default()).await;
            }
        };
        if timeout(FLUSH_TIMEOUT, flushing).await.is_err() {
            tracing::warn!(
                "RabbitMQ has not answered in time: commands that were processed may be delivered again"
            );
        }
    }
}

#[async_trait]
impl Deliveries for Commands {
    async fn next(&mut self) -> Option<Delivery> {
        if self.cancelled {
            let next = self.next_received();
            // A caller that still processes deliveries asks again after it has settled them.
            if next.is_none() && !self.flushed && !self.is_any_in_progress() {
                self.flush().await;
                self.flushed = true;
            }
            return next;
        }
        loop {
            if self.isolating {
                if self.suspect.is_none() && self.suspects.receiver.is_empty() {
                    // A command that is nacked meanwhile is in `suspects` again afterwards.
                    wait_for_zero(&self.isolation.in_progress).await;
                }
                match self.next_suspect() {
                    Some(suspect) => return Some(self.hand_out(suspect)),
                    None => (self.isolating, self.stops_others) = (false, None),
                }
            }
            if self.suspect.is_some() {
                wait_for_zero(&self.isolation.in_progress).await;
                self.isolating = true;
                continue;
            }
            if self.next.is_some() {
                wait_for_zero(&self.isolation.suspects).await;
                return self.next.take().map(|command| self.hand_out(command));
            }
            // If both have a command, either is chosen at random.
            let either = async {
                tokio::select! {
                    command = self.normal.receiver.recv() => command,
                    command = self.bulk.receiver.recv() => command,
                }
            };
            // No source ends before `self`, which holds a sender of each.
            tokio::select! {
                biased;
                suspect = self.suspects.receiver.recv() => {
                    self.suspect = suspect;
                    self.stops_others = Some(Counted::new(&self.isolation.suspects));
                }
                command = either => self.next = command,
            }
        }
    }

    async fn cancel(&mut self) {
        self.cancel.cancel();
        for consumer in self.consumers.drain(..) {
            self.channels.extend(consumer.await.ok().flatten());
        }
        (self.cancelled, self.stops_others) = (true, None);
    }
}

// ------------------------------------------------------------------------------------- one command

/// Increases a counter until it is dropped.
struct Counted(watch::Sender<usize>);

impl Counted {
    fn new(counter: &watch::Sender<usize>) -> Self {
        counter.send_modify(|count| *count += 1);
        Self(counter.clone())
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.send_modify(|count| *count -= 1);
    }
}

struct CommandInProgress {
    command: ReceivedCommand,
    is_newer: bool,
    /// The source that the command is put back into after a nack.
    retry: mpsc::UnboundedSender<ReceivedCommand>,
    cancel: CancellationToken,
    inner: Arc<Inner>,
    // Dropped last, after the command was put back.
    _counted: [Counted; 2],
}

impl CommandInProgress {
    /// Puts the command back into its source. After `cancel`, the broker delivers its message again
    /// instead.
    fn put_back(self) {
        if !self.cancel.is_cancelled() {
            // Without a receiver the command is dropped, and the broker delivers its message again.
            let _ = self.retry.send(self.command);
        }
    }
}

#[async_trait]
impl Settle for CommandInProgress {
    async fn ack(self: Box<Self>) {
        self.command.settle();
    }

    async fn nack(self: Box<Self>, _why: Error) {
        let retry_time = self.command.message.received_at.elapsed();
        if retry_time < MAX_RETRY_TIME && !self.is_newer {
            self.put_back()
        } else {
            self.command.postpone()
        }
    }

    async fn dead_letter(self: Box<Self>, reason: DeadLetterReason, detail: String) -> Result<()> {
        let headers = self
            .command
            .message
            .dead_letter_headers(reason.as_str(), detail);
        let letter = dead_letter_headers::dead_letter(self.command.encoded.clone(), &headers);
        match retry(|| self.inner.publish(&letter)).await {
            Ok(()) => {
                self.command.settle();
                Ok(())
            }
            Err(error) => {
                self.put_back();
                Err(error)
            }
        }
    }

    /// Without `settle`, the broker delivers the message again.
    fn abandoned(self: Box<Self>) {}
}

//! Messages that a worker has received, until each of their commands is settled.

use super::Inner;
use super::dead_letter_headers::DeadLetterHeaders;
use super::message::Outgoing;
use lapin::Channel;
use lapin::options::{BasicAckOptions, BasicNackOptions};
use parking_lot::Mutex;
use ports::retry::retry;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::runtime::Handle;
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

/// One command of a received message, encoded.
pub(super) struct ReceivedCommand {
    pub(super) encoded: Vec<u8>,
    pub(super) message: Arc<ReceivedMessage>,
}

/// Acknowledges the message when the last reference to it is dropped, if all its commands are
/// settled. Otherwise the broker has to deliver it again.
pub(super) struct ReceivedMessage {
    pub(super) queue: &'static str,
    /// How many earlier deliveries of the message were never acknowledged.
    pub(super) previous_deliveries: u32,
    pub(super) received_at: Instant,
    unsettled: AtomicUsize,
    /// Commands to publish again at the end of the queue, before the message is acknowledged.
    postponed: Mutex<Vec<Vec<u8>>>,
    acknowledger: Acknowledger,
}

/// Acknowledges messages of one channel.
#[derive(Clone)]
pub(super) struct Acknowledger {
    channel: Channel,
    delivery_tag: u64,
    tasks: TaskTracker,
    /// Tells the consumer that this message is not acknowledged yet.
    _unacknowledged: Arc<()>,
    /// Keeps the connection open.
    inner: Arc<Inner>,
}

impl ReceivedCommand {
    /// The command has taken effect, or is a confirmed dead letter.
    pub(super) fn settle(self) {
        self.message.unsettled.fetch_sub(1, Ordering::Relaxed);
    }

    /// Publishes the command again at the end of its queue, so that other workers can process it.
    pub(super) fn postpone(self) {
        self.message.postponed.lock().push(self.encoded);
        self.message.unsettled.fetch_sub(1, Ordering::Relaxed);
    }
}

impl ReceivedMessage {
    pub(super) fn new(
        queue: &'static str,
        commands: usize,
        previous_deliveries: u32,
        acknowledger: Acknowledger,
    ) -> Self {
        Self {
            queue,
            previous_deliveries,
            received_at: Instant::now(),
            unsettled: AtomicUsize::new(commands),
            postponed: Mutex::default(),
            acknowledger,
        }
    }

    /// All commands were published elsewhere.
    pub(super) fn settle_all(&self) {
        self.unsettled.store(0, Ordering::Relaxed);
    }

    pub(super) fn dead_letter_headers(&self, reason: &str, error: String) -> DeadLetterHeaders {
        DeadLetterHeaders::new(reason, error, self.queue, self.previous_deliveries)
    }
}

impl Drop for ReceivedMessage {
    fn drop(&mut self) {
        let is_settled = *self.unsettled.get_mut() == 0;
        let postponed = std::mem::take(self.postponed.get_mut());
        let postponed = (!postponed.is_empty()).then(|| Outgoing::new("", self.queue, &postponed));
        // Without a runtime the process is ending, and the broker delivers the message again.
        if let Ok(runtime) = Handle::try_current() {
            let acknowledger = self.acknowledger.clone();
            let tasks = acknowledger.tasks.clone();
            tasks.spawn_on(acknowledger.end(is_settled, postponed), &runtime);
        }
    }
}

impl Acknowledger {
    pub(super) fn new(
        channel: Channel,
        delivery_tag: u64,
        tasks: TaskTracker,
        unacknowledged: Arc<()>,
        inner: Arc<Inner>,
    ) -> Self {
        Self {
            channel,
            delivery_tag,
            tasks,
            _unacknowledged: unacknowledged,
            inner,
        }
    }

    async fn end(self, is_settled: bool, postponed: Option<Outgoing>) {
        let is_done = match &postponed {
            Some(message) if is_settled => retry(|| self.inner.publish(message)).await.is_ok(),
            _ => is_settled,
        };
        let sent = if is_done {
            let options = BasicAckOptions::default();
            self.channel.basic_ack(self.delivery_tag, options).await
        } else {
            let options = BasicNackOptions {
                requeue: true,
                ..BasicNackOptions::default()
            };
            self.channel.basic_nack(self.delivery_tag, options).await
        };
        if let Err(error) = sent {
            // The channel was closed, so the broker delivers the message again.
            tracing::debug!(%error, "a message could not be acknowledged");
        }
    }
}

//! Consumes one queue on a channel of its own, and again on the next connection, until it is
//! cancelled.

use super::Inner;
use super::connection::describe;
use super::dead_letter_headers;
use super::message::{self, Outgoing};
use super::owner;
use super::received::{Acknowledger, ReceivedCommand, ReceivedMessage};
use super::topology::{SUSPECT, SUSPECT_LIMIT, UNROUTED};
use futures::StreamExt;
use lapin::options::{BasicCancelOptions, BasicConsumeOptions, BasicQosOptions};
use lapin::types::FieldTable;
use lapin::{Channel, Consumer as Stream};
use model::SystemId;
use model::command::{DecodeError, Queue};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// After this many deliveries that were never acknowledged, a message moves to the suspect queue,
/// where it is processed alone: it may have crashed its workers.
const MAX_REDELIVERIES: u32 = 10;
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// The pause between two attempts to move a message to another queue.
const MOVE_RETRY_PAUSE: Duration = Duration::from_secs(1);
const CANCEL_TIMEOUT: Duration = Duration::from_secs(5);
/// After this time without a message, the consumer subscribes again. Nothing else would show that
/// its node is cut off from the leader of the queue.
const IDLE_TIME: Duration = Duration::from_secs(10);
/// How long the first delivery waits for the first check of exchanges and queues.
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);

/// What to do with a message.
#[derive(Debug, PartialEq, Eq)]
enum Action {
    Process,
    /// Move it to this queue, where it belongs. It went to `UNROUTED` because the queue was
    /// missing.
    Return(&'static str),
    MoveToSuspects,
    /// It may have crashed its workers again although it was processed alone: publish each of its
    /// commands on its own, to find out which one it is.
    Split,
    /// Its only command has crashed its workers.
    DeadLetter,
}

/// `count`: how many earlier deliveries were never acknowledged. Commands of a newer version never
/// become suspects, because they wait for a newer worker. Index commands from `UNROUTED` return to
/// their own queue, because a worker that consumes messages may have no access to the index.
fn action(
    source: &str,
    count: u32,
    commands: usize,
    queue: impl FnOnce() -> Result<Queue, DecodeError>,
) -> Action {
    match source {
        SUSPECT if count > 0 && commands > 1 => Action::Split,
        SUSPECT if count >= SUSPECT_LIMIT => Action::DeadLetter,
        SUSPECT => Action::Process,
        UNROUTED if count < MAX_REDELIVERIES => match queue() {
            Ok(queue) if queue.is_for_index() => Action::Return(queue.name()),
            _ => Action::Process,
        },
        _ if count < MAX_REDELIVERIES => Action::Process,
        _ => match queue() {
            Err(DecodeError::Newer(_)) => Action::Process,
            _ => Action::MoveToSuspects,
        },
    }
}

pub(super) struct Consumer {
    pub(super) inner: Arc<Inner>,
    pub(super) queue: &'static str,
    pub(super) prefetch: u16,
    pub(super) commands: mpsc::UnboundedSender<ReceivedCommand>,
    /// The tasks that acknowledge messages.
    pub(super) acknowledging: TaskTracker,
    /// Each message that is not acknowledged yet holds a reference.
    pub(super) unacknowledged: Arc<()>,
    pub(super) cancel: CancellationToken,
}

impl Consumer {
    /// Returns the channel that was used last, if the consumer was cancelled while it had one.
    pub(super) async fn run(self) -> Option<Channel> {
        let mut link = self.inner.consuming();
        // Nothing can be published before the first check, but a worker must publish what it has
        // stored, for the index. A worker that is stopped in its first second would therefore
        // return messages that it has stored.
        tokio::select! {
            _ = timeout(CHECK_TIMEOUT, self.inner.topology.first_check()) => {}
            () = self.cancel.cancelled() => return None,
        }
        loop {
            let connection = tokio::select! {
                connection = link.wait_for_connection() => connection,
                () = self.cancel.cancelled() => return None,
            };
            let error = match link.abandon_if_late(self.subscribe(&connection)).await {
                Ok((channel, stream)) => match self.consume(stream, &channel).await {
                    Ok(()) => return Some(channel),
                    Err(error) => error,
                },
                Err(error) => describe(&error),
            };
            tracing::warn!(
                queue = self.queue,
                error,
                "consuming was interrupted; trying again"
            );
            self.inner.topology.request();
            tokio::select! {
                () = tokio::time::sleep(RETRY_PAUSE) => {}
                () = self.cancel.cancelled() => return None,
            }
        }
    }

    async fn subscribe(&self, connection: &lapin::Connection) -> lapin::Result<(Channel, Stream)> {
        let channel = connection.create_channel().await?;
        channel
            .basic_qos(self.prefetch, BasicQosOptions::default())
            .await?;
        let stream = self.subscribe_on(&channel).await?;
        Ok((channel, stream))
    }

    async fn subscribe_on(&self, channel: &Channel) -> lapin::Result<Stream> {
        let (options, arguments) = (BasicConsumeOptions::default(), FieldTable::default());
        channel
            .basic_consume(self.queue.into(), "".into(), options, arguments)
            .await
    }

    /// Returns `Ok` after it was cancelled, otherwise the reason why consuming ended.
    async fn consume(&self, mut stream: Stream, channel: &Channel) -> Result<(), String> {
        let system = self.inner.broker.identity.wait().await;
        loop {
            let delivery = tokio::select! {
                delivery = stream.next() => delivery,
                () = self.cancel.cancelled() => break,
                () = tokio::time::sleep(IDLE_TIME) => {
                    let renewed = self.renew(&mut stream, channel, system).await;
                    renewed.map_err(|error| describe(&error))?;
                    continue;
                }
            };
            match delivery {
                Some(Ok(delivery)) => self.receive(delivery, channel, system),
                Some(Err(error)) => return Err(describe(&error)),
                None => return Err("the queue was deleted, or its node left".to_owned()),
            }
        }
        let _ = timeout(CANCEL_TIMEOUT, self.unsubscribe(stream, channel, system)).await;
        Ok(())
    }

    /// Replaces the subscription, which needs the leader of the queue and a majority of its
    /// members. Each subscription has its own prefetch, so this waits until all messages are
    /// acknowledged, and leaves out suspects, which must arrive one at a time.
    async fn renew(
        &self,
        stream: &mut Stream,
        channel: &Channel,
        system: SystemId,
    ) -> lapin::Result<()> {
        if self.queue == SUSPECT || Arc::strong_count(&self.unacknowledged) > 1 {
            return Ok(());
        }
        let renewing = async {
            let old = std::mem::replace(stream, self.subscribe_on(channel).await?);
            self.unsubscribe(old, channel, system).await
        };
        self.inner.consuming().abandon_if_late(renewing).await
    }

    /// Messages that the broker sent before it answered the cancellation are processed too.
    async fn unsubscribe(
        &self,
        mut stream: Stream,
        channel: &Channel,
        system: SystemId,
    ) -> lapin::Result<()> {
        let options = BasicCancelOptions::default();
        channel.basic_cancel(stream.tag(), options).await?;
        while let Some(Ok(delivery)) = stream.next().await {
            self.receive(delivery, channel, system);
        }
        Ok(())
    }

    fn receive(&self, delivery: lapin::message::Delivery, channel: &Channel, system: SystemId) {
        let (properties, body) = (&delivery.properties, &delivery.data);
        let commands = message::commands(body);
        let count = message::delivery_count(properties);
        let message_id = properties.message_id().as_ref();
        tracing::debug!(
            queue = self.queue,
            message_id = message_id.map_or("", |id| id.as_str()),
            commands = commands.len(),
            "received"
        );
        let acknowledger = Acknowledger::new(
            channel.clone(),
            delivery.delivery_tag,
            self.acknowledging.clone(),
            self.unacknowledged.clone(),
            self.inner.clone(),
        );
        let message = Arc::new(ReceivedMessage::new(
            self.queue,
            commands.len(),
            count,
            acknowledger,
        ));
        if let Some(other) = owner::other_system(properties, system) {
            let letters = letters_of_other_system(&message, commands, &other);
            return self.replace(message, letters);
        }
        let queue = || message::first_command(body).map(|envelope| envelope.command.queue());
        match action(self.queue, count, commands.len(), queue) {
            Action::Process => {
                for encoded in commands {
                    let message = message.clone();
                    // Without a receiver the command is dropped, and the broker delivers the
                    // message again.
                    let _ = self.commands.send(ReceivedCommand { encoded, message });
                }
            }
            Action::Return(queue) => {
                self.replace(message, vec![Outgoing::new("", queue, &commands)])
            }
            Action::MoveToSuspects => {
                self.replace(message, vec![Outgoing::new("", SUSPECT, &commands)]);
            }
            Action::Split => {
                let each = commands.into_iter();
                let each = each.map(|command| Outgoing::new("", SUSPECT, &[command]));
                self.replace(message, each.collect());
            }
            Action::DeadLetter => {
                let error = format!("{count} workers ended while they had it");
                let headers = message.dead_letter_headers("crash", error);
                let letter = dead_letter_headers::dead_letter(delivery.data, &headers);
                self.replace(message, vec![letter]);
            }
        }
    }

    /// Publishes `replacements` and then acknowledges the message. Retries until that succeeds or
    /// the consumer is cancelled.
    fn replace(&self, message: Arc<ReceivedMessage>, replacements: Vec<Outgoing>) {
        let to = replacements.first().map(|one| one.routing_key.clone());
        tracing::warn!(
            queue = self.queue,
            deliveries = message.previous_deliveries,
            to,
            messages = replacements.len(),
            "a message is moved"
        );
        let (inner, cancel) = (self.inner.clone(), self.cancel.clone());
        tokio::spawn(async move {
            for replacement in &replacements {
                while let Err(error) = inner.publish(replacement).await {
                    tracing::warn!(%error, "a message could not be moved; trying again");
                    tokio::select! {
                        () = tokio::time::sleep(MOVE_RETRY_PAUSE) => {}
                        () = cancel.cancelled() => return,
                    }
                }
            }
            message.settle_all();
        });
    }
}

/// A dead letter for each command. They keep the id, so only that system can redrive them.
fn letters_of_other_system(
    message: &ReceivedMessage,
    commands: Vec<Vec<u8>>,
    other: &str,
) -> Vec<Outgoing> {
    let error = format!("it was accepted by the system {other}");
    let headers = message.dead_letter_headers("other_system", error);
    let letter = |command| {
        let mut letter = dead_letter_headers::dead_letter(command, &headers);
        letter.properties = owner::with_system(letter.properties, other);
        letter
    };
    commands.into_iter().map(letter).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_messages(source: &str, count: u32, commands: usize) -> Action {
        action(source, count, commands, || Ok(Queue::Messages))
    }

    #[test]
    fn a_message_that_is_never_acknowledged_is_processed_alone_then_command_by_command() {
        assert_eq!(of_messages("chat.messages", 9, 5), Action::Process);
        assert_eq!(of_messages("chat.messages", 10, 5), Action::MoveToSuspects);
        assert_eq!(of_messages(UNROUTED, 10, 1), Action::MoveToSuspects);
        assert_eq!(of_messages(SUSPECT, 0, 5), Action::Process);
        assert_eq!(of_messages(SUSPECT, 1, 5), Action::Split);
        assert_eq!(of_messages(SUSPECT, 2, 1), Action::Process);
        assert_eq!(of_messages(SUSPECT, 3, 1), Action::DeadLetter);
    }

    #[test]
    fn a_command_of_a_newer_version_never_becomes_a_suspect() {
        let newer = || Err(DecodeError::Newer(9));
        assert_eq!(action("chat.messages", 99, 1, newer), Action::Process);
    }

    #[test]
    fn unrouted_index_commands_return_to_their_own_queue() {
        let index = || Ok(Queue::Indexing);
        assert_eq!(
            action(UNROUTED, 0, 1, index),
            Action::Return("chat.indexing")
        );
        assert_eq!(action("chat.indexing", 0, 1, index), Action::Process);
        assert_eq!(of_messages(UNROUTED, 0, 1), Action::Process);
    }
}

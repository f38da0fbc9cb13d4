//! `Journal` on a stream, through AMQP 0-9-1 (<https://www.rabbitmq.com/docs/streams>).

use super::connection::describe;
use super::dead_letter_headers::{self, DeadLetterHeaders};
use super::message::{Outgoing, read_integer, text};
use super::publish::Channels;
use super::stream_limits::{self, heartbeat_bytes};
use super::topology::{self, TopologyProblem};
use super::{Inner, RabbitQueue, management, owner};
use async_trait::async_trait;
use futures::StreamExt;
use lapin::options::{BasicAckOptions, BasicConsumeOptions, BasicQosOptions};
use lapin::types::{AMQPValue, FieldTable};
use lapin::{Channel, Consumer};
use model::command::{DeadLetterReason, DecodeError, JOURNAL};
use model::endpoint::JournalLimits;
use model::error::{Error, Result};
use model::journal::{Entry, EntryKind};
use model::{InvalidValue, SystemId};
use ports::{Journal, JournalReader, JournalStart, Publisher};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// The argument that says where a consumer starts, and the header with the offset of a message.
const OFFSET: &str = "x-stream-offset";
/// How many entries are on their way to a reader. An entry has up to 1 MiB.
const PREFETCH: u16 = 32;
/// How long a reader waits for the broker.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

struct RabbitJournal {
    queue: RabbitQueue,
    /// Its own, so that a stream that does not confirm is no obstacle for commands.
    channels: Channels,
    limits: JournalLimits,
}

impl RabbitQueue {
    /// `None` if the journal is off.
    pub fn journal(&self) -> Option<Arc<dyn Journal>> {
        let inner = &self.inner;
        Some(Arc::new(RabbitJournal {
            limits: inner.topology.limits.journal?,
            channels: Channels::new(inner.publishing.clone(), inner.topology.clone()),
            queue: self.clone(),
        }))
    }

    /// Makes an existing journal keep to the limits in the settings. Other limits than its first
    /// ones need a policy; `Invalid` says how to set that by hand, if this program cannot.
    pub async fn apply_journal_limits(&self) -> Result<()> {
        let inner = &self.inner;
        let Some(limits) = inner.topology.limits.journal else {
            return Ok(());
        };
        self.declare().await?;
        let connection = self.connection().await?;
        let policy = match topology::declare_stream(&connection, limits, false).await {
            Ok(()) => None,
            Err(TopologyProblem::Different(_)) => Some(stream_limits::policy(limits)),
            Err(problem) => return Err(inner.not_set_up(&problem)),
        };
        let set = match &inner.management {
            Some(management) => management
                .set_policy(JOURNAL, policy.as_ref())
                .await
                .map_err(|error| error.to_string()),
            None => Err("CHAT_RABBITMQ_MANAGEMENT_URL is not set".to_owned()),
        };
        // Usually there is no policy to remove.
        let (Some(policy), Err(why)) = (policy, set) else {
            return Ok(());
        };
        let (vhost, pattern) = (inner.broker.vhost(), management::pattern(JOURNAL));
        let problem = InvalidValue::new(
            format!(
                "was created with other limits than the settings have, and no policy could be set ({why})"
            ),
            format!(
                "give the account of the management API the tag policymaker, or run `rabbitmqctl set_policy --vhost '{vhost}' --apply-to queues {JOURNAL} '{pattern}' '{policy}'`"
            ),
        );
        Err(Error::invalid(JOURNAL, problem))
    }
}

#[async_trait]
impl Journal for RabbitJournal {
    async fn ready(&self) -> Result<()> {
        self.queue.ready().await?;
        self.channels
            .obstacle()
            .map_or(Ok(()), |why| Err(Error::Busy(why)))
    }

    async fn append(&self, entry: &Entry) -> Result<()> {
        let min_bytes = match entry.kind {
            EntryKind::Heartbeat => heartbeat_bytes(self.limits),
            _ => 0,
        };
        let message = Outgoing::new(JOURNAL, "", &[entry.encode(min_bytes)]);
        self.queue
            .inner
            .result(self.channels.publish(message).await)
    }

    async fn read(&self, start: JournalStart) -> Result<Box<dyn JournalReader>> {
        let inner = &self.queue.inner;
        let mut arguments = FieldTable::default();
        let start = match start {
            JournalStart::First => text("first"),
            JournalStart::Last => text("last"),
            JournalStart::Offset(offset) => AMQPValue::LongLongInt(offset.cast_signed()),
            JournalStart::Time(time) => {
                AMQPValue::Timestamp(time.get().max(0).cast_unsigned() / 1_000)
            }
        };
        arguments.insert(OFFSET.into(), start);
        let subscribing = async {
            let connection = inner.consuming().wait_for_connection().await;
            let channel = connection.create_channel().await?;
            let mut closing = Closing(channel.clone(), None);
            channel
                .basic_qos(PREFETCH, BasicQosOptions::default())
                .await?;
            let options = BasicConsumeOptions::default();
            let consumer = channel.basic_consume(JOURNAL.into(), "".into(), options, arguments);
            let consumer = closing.1.insert(consumer.await?).clone();
            Ok((consumer, closing))
        };
        let (consumer, channel) = answered(inner, subscribing).await?;
        Ok(Box::new(Reader {
            system: inner.broker.identity.get()?,
            inner: inner.clone(),
            channel,
            consumer,
        }))
    }

    async fn dead_letter(
        &self,
        command: &[u8],
        reason: DeadLetterReason,
        detail: String,
    ) -> Result<()> {
        let headers = DeadLetterHeaders::new(reason.as_str(), detail, JOURNAL, 0);
        let letter = dead_letter_headers::dead_letter(command.to_vec(), &headers);
        self.queue.inner.publish(&letter).await
    }

    fn limits(&self) -> JournalLimits {
        self.limits
    }
}

/// Waits for the broker's answer to a reader.
async fn answered<T>(inner: &Inner, answer: impl Future<Output = lapin::Result<T>>) -> Result<T> {
    let why = match timeout(READ_TIMEOUT, answer).await {
        Ok(Ok(answer)) => return Ok(answer),
        Ok(Err(error)) => describe(&error),
        Err(_) => format!("no answer within {READ_TIMEOUT:?}"),
    };
    // The stream may have been deleted.
    inner.topology.request();
    Err(inner.unavailable(format!("{JOURNAL} cannot be read: {why}")))
}

/// Closes its channel when it is dropped, and keeps the consumer until then. The last clone of a
/// consumer sends a cancel, and if that follows the close, the broker ends the whole connection.
struct Closing(Channel, Option<Consumer>);

impl Drop for Closing {
    fn drop(&mut self) {
        let (channel, consumer) = (self.0.clone(), self.1.take());
        tokio::spawn(async move {
            // A failure means that the channel is closed already.
            channel.close(200, "done".into()).await.ok();
            drop(consumer);
        });
    }
}

struct Reader {
    inner: Arc<Inner>,
    system: SystemId,
    channel: Closing,
    consumer: Consumer,
}

#[async_trait]
impl JournalReader for Reader {
    async fn next(&mut self) -> Result<(u64, Entry)> {
        loop {
            let receiving = async { self.consumer.next().await.transpose() };
            let Some(delivery) = answered(&self.inner, receiving).await? else {
                return Err(self
                    .inner
                    .unavailable(format!("{JOURNAL} was deleted, or its node left")));
            };
            // In a stream, an acknowledgement only asks for more.
            if delivery.delivery_tag % u64::from(PREFETCH / 2) == 0 {
                let options = BasicAckOptions { multiple: true };
                answered(
                    &self.inner,
                    self.channel.0.basic_ack(delivery.delivery_tag, options),
                )
                .await?;
            }
            if owner::other_system(&delivery.properties, self.system).is_some() {
                continue;
            }
            let offset = read_integer(&delivery.properties, OFFSET).map(i64::cast_unsigned);
            let offset = offset
                .ok_or_else(|| self.inner.unavailable(format!("{JOURNAL} is not a stream")))?;
            match Entry::decode(delivery.data) {
                Ok(entry) => return Ok((offset, entry)),
                Err(newer @ DecodeError::Newer(_)) => return Err(Error::Busy(newer.to_string())),
                Err(error) => {
                    tracing::error!(offset, %error, "skipped a message in the journal that is not a valid entry")
                }
            }
        }
    }
}

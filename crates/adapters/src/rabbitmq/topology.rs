//! Exchanges and queues. Declaring existing ones again changes nothing.
//!
//! Every queue is a quorum queue and sets all arguments explicitly. Otherwise defaults that differ
//! between releases of RabbitMQ would decide whether messages can be lost.

use super::connection::describe;
use super::message::text;
use super::stream_limits;
use lapin::options::{ExchangeDeclareOptions, QueueBindOptions, QueueDeclareOptions};
use lapin::types::{AMQPValue, FieldTable};
use lapin::{Channel, Connection, ErrorKind, ExchangeKind};
use model::Partitions;
use model::command::{Command, JOURNAL, Queue, message_queues};
pub(super) use model::command::{DEAD, SUSPECT, UNROUTED};
use model::endpoint::JournalLimits;

/// The exchange for commands. The routing key is the name of the queue.
pub(super) const COMMANDS: &str = "chat.cmd";
/// The exchange for dead letters.
pub(super) const DEAD_LETTERS: &str = "chat.dlx";

/// All queues, in the order a message goes through them.
pub(super) fn queues(partitions: Partitions) -> Vec<&'static str> {
    let mut queues = vec![UNROUTED, Queue::Chats.name()];
    queues.extend(partitions.all().flat_map(message_queues));
    queues.extend([
        Queue::Indexing.name(),
        Queue::BulkIndexing.name(),
        SUSPECT,
        DEAD,
    ]);
    queues
}

/// The queue of a command, and the one for the same command as bulk work.
pub(super) fn queues_of(command: &Command, partitions: Partitions) -> [&'static str; 2] {
    match (command.queue(), command.app()) {
        (Queue::Messages, Some(app)) => message_queues(partitions.of(app)),
        (queue, _) => [queue.name(); 2],
    }
}

/// Far above the limit that applies first (`consumer::MAX_REDELIVERIES`), so that the limit of the
/// broker is the last resort.
const DELIVERY_LIMIT: i64 = 1_000;
/// How often a suspect is handed to a worker. At the next delivery it becomes a dead letter
/// instead.
pub(super) const SUSPECT_LIMIT: u32 = 3;
/// So high because reading dead letters requeues them, which the broker counts too.
const DEAD_LIMIT: i64 = 2_000_000_000;

/// How many queues there are, and how much they and the journal may hold.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    pub(super) partitions: Partitions,
    pub(super) max_queue_bytes: u64,
    /// `None` if the journal is off.
    pub(super) journal: Option<JournalLimits>,
}

/// Why the exchanges and queues cannot be used as they are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum TopologyProblem {
    /// An exchange or queue does not exist.
    Missing(String),
    /// An exchange or queue exists with other arguments.
    Different(String),
    /// The check itself failed, for example because the connection was lost.
    Unknown(String),
}

impl TopologyProblem {
    pub(super) fn text(&self) -> &str {
        match self {
            Self::Missing(text) | Self::Different(text) | Self::Unknown(text) => text,
        }
    }
}

/// Declares the exchanges, queues and bindings that do not exist yet. With `passive`, declares
/// nothing, and fails if an exchange or a queue does not exist.
pub(super) async fn declare(
    connection: &Connection,
    limits: Limits,
    passive: bool,
) -> Result<(), TopologyProblem> {
    let channel = channel(connection).await?;
    let mut alternate = FieldTable::default();
    alternate.insert("alternate-exchange".into(), text(UNROUTED));
    for (name, kind, arguments) in [
        (UNROUTED, ExchangeKind::Fanout, FieldTable::default()),
        (DEAD_LETTERS, ExchangeKind::Fanout, FieldTable::default()),
        (COMMANDS, ExchangeKind::Direct, alternate),
    ] {
        let options = ExchangeDeclareOptions {
            passive,
            durable: true,
            ..ExchangeDeclareOptions::default()
        };
        channel
            .exchange_declare(name.into(), kind, options, arguments)
            .await
            .map_err(|error| problem("exchange", name, &error))?;
    }
    for name in queues(limits.partitions) {
        let options = QueueDeclareOptions {
            passive,
            durable: true,
            ..QueueDeclareOptions::default()
        };
        channel
            .queue_declare(
                name.into(),
                options,
                arguments(name, limits.max_queue_bytes),
            )
            .await
            .map_err(|error| problem("queue", name, &error))?;
        if passive {
            continue;
        }
        let exchange = match name {
            UNROUTED => UNROUTED,
            DEAD => DEAD_LETTERS,
            _ => COMMANDS,
        };
        let options = QueueBindOptions::default();
        channel
            .queue_bind(
                name.into(),
                exchange.into(),
                name.into(),
                options,
                FieldTable::default(),
            )
            .await
            .map_err(|error| problem("queue", name, &error))?;
    }
    close(&channel).await;
    if let Some(limits) = limits.journal {
        declare_journal(connection, limits, passive).await?;
    }
    if !passive {
        check_no_more_partitions(connection, limits.partitions).await?;
    }
    Ok(())
}

/// No worker would consume the queues of further partitions.
pub(super) async fn check_no_more_partitions(
    connection: &Connection,
    partitions: Partitions,
) -> Result<(), TopologyProblem> {
    let (count, mut existing) = (partitions.count(), partitions.count());
    while existing < Partitions::MAX.count() {
        let ([next, _], channel) = (message_queues(existing), channel(connection).await?);
        let found = declare_passively(&channel, next).await;
        close(&channel).await;
        match found.map_err(|error| problem("queue", next, &error)) {
            Ok(_) => existing *= 2,
            Err(TopologyProblem::Missing(_)) => break,
            Err(other) => return Err(other),
        }
    }
    if existing == count {
        return Ok(());
    }
    Err(TopologyProblem::Different(format!(
        "CHAT_PARTITIONS is {count}, but there are queues for {existing}: the number of partitions can only be raised, so set it to {existing}"
    )))
}

/// Fails, and closes the channel, if the queue does not exist.
pub(super) async fn declare_passively(
    channel: &Channel,
    name: &str,
) -> lapin::Result<lapin::Queue> {
    let passive = QueueDeclareOptions {
        passive: true,
        ..QueueDeclareOptions::default()
    };
    channel
        .queue_declare(name.into(), passive, FieldTable::default())
        .await
}

/// The stream has an exchange of its own, without an alternate one: an entry that does not reach
/// the stream must not be confirmed. An existing stream is kept whatever its limits are.
async fn declare_journal(
    connection: &Connection,
    limits: JournalLimits,
    passive: bool,
) -> Result<(), TopologyProblem> {
    let found = declare_stream(connection, limits, true).await;
    if !passive && matches!(found, Err(TopologyProblem::Missing(_))) {
        declare_stream(connection, limits, false)
            .await
            .map_err(|refused| {
                let fix = "if the broker has no streams, set CHAT_JOURNAL=off";
                match refused {
                    TopologyProblem::Different(why) => {
                        TopologyProblem::Different(format!("{why}; {fix}"))
                    }
                    other => other,
                }
            })?;
    } else {
        found?;
    }
    let channel = channel(connection).await?;
    let options = ExchangeDeclareOptions {
        passive,
        durable: true,
        ..ExchangeDeclareOptions::default()
    };
    let none = FieldTable::default;
    let declared = channel.exchange_declare(JOURNAL.into(), ExchangeKind::Fanout, options, none());
    declared
        .await
        .map_err(|error| problem("exchange", JOURNAL, &error))?;
    if !passive {
        let options = QueueBindOptions::default();
        let bound = channel.queue_bind(JOURNAL.into(), JOURNAL.into(), "".into(), options, none());
        bound
            .await
            .map_err(|error| problem("stream", JOURNAL, &error))?;
    }
    close(&channel).await;
    Ok(())
}

/// `Different` if the stream exists with other limits, unless `passive`.
pub(super) async fn declare_stream(
    connection: &Connection,
    limits: JournalLimits,
    passive: bool,
) -> Result<(), TopologyProblem> {
    let channel = channel(connection).await?;
    let options = QueueDeclareOptions {
        passive,
        durable: true,
        ..QueueDeclareOptions::default()
    };
    let declared = channel.queue_declare(JOURNAL.into(), options, stream_limits::arguments(limits));
    declared
        .await
        .map_err(|error| problem("stream", JOURNAL, &error))?;
    close(&channel).await;
    Ok(())
}

fn arguments(queue: &str, max_queue_bytes: u64) -> FieldTable {
    let limit = match queue {
        SUSPECT => i64::from(SUSPECT_LIMIT),
        DEAD => DEAD_LIMIT,
        _ => DELIVERY_LIMIT,
    };
    let bytes = i64::try_from(max_queue_bytes).unwrap_or(i64::MAX);
    let mut arguments = FieldTable::default();
    arguments.insert("x-queue-type".into(), text("quorum"));
    arguments.insert("x-overflow".into(), text("reject-publish"));
    arguments.insert("x-max-length-bytes".into(), AMQPValue::LongLongInt(bytes));
    arguments.insert("x-delivery-limit".into(), AMQPValue::LongLongInt(limit));
    if queue != DEAD {
        arguments.insert("x-dead-letter-exchange".into(), text(DEAD_LETTERS));
        arguments.insert("x-dead-letter-strategy".into(), text("at-least-once"));
    }
    arguments
}

async fn channel(connection: &Connection) -> Result<Channel, TopologyProblem> {
    let channel = connection.create_channel().await;
    channel.map_err(|error| TopologyProblem::Unknown(describe(&error)))
}

async fn close(channel: &Channel) {
    // A failure means that the connection has ended, and the channel with it.
    let _ = channel.close(200, "done".into()).await;
}

fn problem(what: &str, name: &str, error: &lapin::Error) -> TopologyProblem {
    const NOT_FOUND: u16 = 404;
    const PRECONDITION_FAILED: u16 = 406;
    let code = match error.kind() {
        ErrorKind::ProtocolError(error) => error.get_id(),
        _ => 0,
    };
    let answer = describe(error);
    match code {
        NOT_FOUND => TopologyProblem::Missing(format!(
            "the {what} {name} does not exist: start a worker or run `chat-worker topology` to declare it"
        )),
        PRECONDITION_FAILED => TopologyProblem::Different(format!(
            "the {what} {name} was declared with other arguments: delete it when it is empty, or restore the settings ({answer})"
        )),
        _ => TopologyProblem::Unknown(format!("the {what} {name}: {answer}")),
    }
}

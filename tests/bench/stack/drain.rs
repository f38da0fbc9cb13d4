//! Draining a full queue: a worker that consumes, classifies, inserts, counts, publishes for the
//! index and acks, compared with a loop that only consumes, inserts and acks. Both get the same
//! commands, published once.

use super::publish::CommandPublisher;
use super::rows::Database;
use super::system::System;
use super::versions::versions;
use super::{broker::Broker, progress};
use crate::Workload;
use crate::application::{ADMIN_KEY, Application};
use crate::messages::{MessageRow, create_message, message_key};
use crate::results::Results;
use crate::text::TextGenerator;
use anyhow::{Context, Result, bail, ensure};
use futures::{FutureExt, StreamExt};
use lapin::options::{BasicAckOptions, BasicConsumeOptions, BasicQosOptions};
use lapin::types::FieldTable;
use model::command::{self, Command};
use model::{AppId, Partitions};
use std::time::{Duration, Instant};
use testkit::cluster::Role;

pub(super) const CHATS: u64 = 16;
/// The batch size and the prefetch of the plain loop.
const BATCH: usize = 500;
const PREFETCH: u16 = 1_000;
const PLAIN_QUEUE: &str = "plain";
const PLAIN_TABLE: &str = "plain_messages";
/// The threads of MySQL that execute the statements of the worker, the only other client of its
/// database.
const WORKER_THREADS: &str = "SELECT thread_id FROM performance_schema.threads \
                              WHERE processlist_db = DATABASE() AND processlist_id <> CONNECTION_ID()";
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Timeout without any progress.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the versions of the servers.
pub(crate) async fn measure(
    workload: &Workload,
    messages: u64,
    results: &mut Results,
) -> Result<String> {
    let mut system = System::start(&[]).await?;
    let application = Application::create(system.api()?, ADMIN_KEY, CHATS).await?;
    let address = system.setting("CHAT_MYSQL_URL")?.to_owned();
    let mut database = Database::connect(&address, PLAIN_TABLE).await?;
    database.wait_for_rows(CHATS, "chats").await?;
    let app = database.app_id(&application.token).await?;
    let table = format!("CREATE TABLE {PLAIN_TABLE} LIKE messages");
    database.execute(table).await?;
    system.stop_workers().await?;
    system.stop(Role::Api).await?;

    let broker = system.broker().await?;
    broker.declare(PLAIN_QUEUE).await?;
    for queue in command::message_queues(Partitions::DEFAULT.of(AppId::from_stored(app))) {
        broker.bind(PLAIN_QUEUE, "chat.cmd", queue).await?;
    }
    let publisher = CommandPublisher::connect(&system).await?;
    let mut text = TextGenerator::new(5);
    for round in 0..workload.rounds as u64 {
        progress(&format!("drain, round {}: filling", round + 1));
        let creates = creates(app, round, messages, &mut text)?;
        publisher.publish(creates.into_iter()).await?;

        progress(&format!("drain, round {}: the plain loop", round + 1));
        let plain = drain_without_worker(&broker, &mut database, messages).await?;
        results.add("drain plain", "rows/s", plain);

        progress(&format!("drain, round {}: the worker", round + 1));
        drain(&mut system, &mut database, messages, results).await?;
        let stored = (round + 1) * messages;
        for table in ["messages", PLAIN_TABLE] {
            let count = database
                .query_number(format!("SELECT COUNT(*) FROM {table}"))
                .await?;
            let stored = i64::try_from(stored)?;
            ensure!(count == stored, "{count} of {stored} rows in {table}");
        }
        broker.purge_indexing().await?;
    }
    Ok(versions(&system).await)
}

/// Measures the rows per second between the worker's first and last committed batch, the processor
/// time that the worker uses for a row, and the share of the log of changes.
async fn drain(
    system: &mut System,
    database: &mut Database,
    messages: u64,
    results: &mut Results,
) -> Result<()> {
    let (rate, cpu_us) = start_and_drain(system, messages).await?;
    let (log_us, statements_us) = statement_times_us(database).await?;
    // Before the worker ends, it finishes its deliveries, including their acknowledgements.
    system.stop(Role::Messages).await?;
    results.add("drain", "rows/s", rate);
    results.add("drain cpu", "us", cpu_us);
    let time_us = messages as f64 / rate * 1e6;
    results.add("drain, time for the log", "%", log_us / time_us * 100.0);
    let share = log_us / statements_us * 100.0;
    results.add("drain, statements for the log", "%", share);
    Ok(())
}

/// Starts the worker and waits until it has stored this many messages. Returns its rate, and its
/// microseconds of processor time for each message.
pub(super) async fn start_and_drain(system: &mut System, messages: u64) -> Result<(f64, f64)> {
    system.start_again(Role::Messages).await?;
    let messages = messages as f64;
    let (mut first, mut last) = (None, (Instant::now(), 0.0));
    loop {
        let metrics = system.metrics(Role::Messages).await?;
        let done = metrics.sum_or_zero("chat_commands_total");
        let now = Instant::now();
        if done > last.1 {
            first.get_or_insert((now, done));
            last = (now, done);
        }
        if done >= messages {
            break;
        }
        ensure!(now - last.0 < TIMEOUT, "the worker stopped at {done}");
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let cpu_us = system.cpu_seconds(Role::Messages)? * 1e6 / messages;
    let (start, before) = first.context("the worker processed nothing")?;
    let rate = (messages - before) / (last.0 - start).as_secs_f64();
    Ok((rate, cpu_us))
}

/// The creates of one round, spread over the chats.
pub(super) fn creates(
    app: i64,
    round: u64,
    messages: u64,
    text: &mut TextGenerator,
) -> Result<Vec<Command>> {
    let creates = (round * messages..(round + 1) * messages).map(|index| {
        let key = message_key(app, index % CHATS + 1, index / CHATS + 1)?;
        Ok(create_message(key, &text.sentence()))
    });
    creates.collect()
}

/// Microseconds that MySQL has spent on the statements of the worker: on those that write the log
/// of changes, and on all of them. Both include waits for locks, and end with the worker's
/// connections.
async fn statement_times_us(database: &mut Database) -> Result<(f64, f64)> {
    // The more common summary by digest leaves out prepared statements.
    let log = format!(
        "SELECT CAST(SUM(sum_timer_execute) / 1000000 AS SIGNED) \
         FROM performance_schema.prepared_statements_instances \
         WHERE (sql_text LIKE '% feeds %' OR sql_text LIKE 'INSERT INTO changes %') \
         AND owner_thread_id IN ({WORKER_THREADS})"
    );
    let all = format!(
        "SELECT CAST(SUM(sum_timer_wait) / 1000000 AS SIGNED) \
         FROM performance_schema.events_statements_summary_by_thread_by_event_name \
         WHERE thread_id IN ({WORKER_THREADS})"
    );
    let log = database.query_number(log).await;
    let log = log.context("MySQL has not measured how long writing the log takes")?;
    Ok((log as f64, database.query_number(all).await? as f64))
}

/// Rows per second, from the first delivery to the last acknowledgement.
async fn drain_without_worker(
    broker: &Broker,
    database: &mut Database,
    messages: u64,
) -> Result<f64> {
    let channel = broker.channel().await?;
    channel
        .basic_qos(PREFETCH, BasicQosOptions::default())
        .await?;
    let mut consumer = channel
        .basic_consume(
            PLAIN_QUEUE.into(),
            "".into(),
            BasicConsumeOptions::default(),
            FieldTable::default(),
        )
        .await?;
    let (mut start, mut left) = (None, messages);
    while left > 0 {
        let delivery = consumer.next().await.context("the consumer ended")??;
        start.get_or_insert_with(Instant::now);
        let mut rows = rows(&delivery.data)?;
        let mut last = delivery.delivery_tag;
        while rows.len() < BATCH
            && let Some(Some(delivery)) = consumer.next().now_or_never()
        {
            let delivery = delivery?;
            rows.extend(self::rows(&delivery.data)?);
            last = delivery.delivery_tag;
        }
        database.insert(PLAIN_TABLE, &rows).await?;
        channel
            .basic_ack(last, BasicAckOptions { multiple: true })
            .await?;
        left -= rows.len() as u64;
    }
    let start = start.context("the queue is empty")?;
    let rate = messages as f64 / start.elapsed().as_secs_f64();
    channel.close(200, "done".into()).await?;
    Ok(rate)
}

/// A message contains one command per line.
fn rows(body: &[u8]) -> Result<Vec<MessageRow>> {
    body.split(|byte| *byte == b'\n').map(row).collect()
}

fn row(encoded: &[u8]) -> Result<MessageRow> {
    let envelope = command::decode(encoded)?;
    let Command::CreateMessage(create) = envelope.command else {
        bail!("the command does not create a message");
    };
    Ok(MessageRow {
        app: create.key.chat.app.get(),
        chat: create.key.chat.number.as_i64(),
        number: create.key.number.as_i64(),
        uid: create.uid.as_bytes().to_vec(),
        content: create.content.as_str().to_owned(),
        at: create.accepted_at.get(),
    })
}

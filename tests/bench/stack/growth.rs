//! Which latencies grow with the number of messages: sends the requests of `make bench` in turns to
//! a small and a large cluster on the same servers.
//!
//! The messages are inserted directly into MySQL. The index is filled by commands in the queue,
//! like those that workers publish.

use super::progress;
use super::publish::CommandPublisher;
use super::rows::Database;
use super::system::System;
use super::versions::versions;
use crate::Workload;
use crate::application::{ADMIN_KEY, Application};
use crate::growth::{
    CONSTANT_CHAT, CONSTANT_MESSAGES, GROWING_CHATS, REQUEST_KINDS, RequestKind, measure_requests,
};
use crate::messages::{MessageRow, message_key};
use crate::results::Results;
use crate::text::TextGenerator;
use anyhow::{Result, ensure};
use model::command::{Command, IndexRows};
use model::rows::RowToIndex;
use model::{MessageKey, clock};
use std::time::{Duration, Instant};
use testkit::cluster::Role;

const CHATS: u64 = 1 + GROWING_CHATS;
/// Rows per transaction while filling, keys per index command, and messages between two lines of
/// progress.
const ROWS_PER_TRANSACTION: u64 = 2_000;
const KEYS_PER_COMMAND: usize = 1_000;
const PROGRESS_EVERY: u64 = 200_000;
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Timeout for storing the inserted messages, and for indexing without any progress.
const TIMEOUT: Duration = Duration::from_secs(60);

struct FilledSystem {
    name: &'static str,
    messages: u64,
    system: System,
    application: Application,
}

/// Returns the versions of the servers.
pub(crate) async fn measure(
    workload: &Workload,
    rows: u64,
    results: &mut Results,
) -> Result<String> {
    let small = fill("small", workload.small, results).await?;
    let large = fill("large", rows, results).await?;
    results.add("growth rows", "", rows as f64);
    tokio::time::sleep(workload.rest).await;
    for round in 1..=workload.rounds {
        progress(&format!("growth, round {round}"));
        for kind in REQUEST_KINDS {
            for filled in [&small, &large] {
                filled.measure(kind, workload.samples, results).await?;
            }
        }
    }
    Ok(versions(&large.system).await)
}

impl FilledSystem {
    async fn measure(&self, kind: RequestKind, samples: u64, results: &mut Results) -> Result<()> {
        let name = format!("{} {}", kind.name(), self.name);
        let before = self.batch_metrics().await?;
        let measured = measure_requests(&self.application, self.messages, kind, samples).await?;
        measured.record(&name, results);
        if let RequestKind::Insert = kind {
            // The API answers after the broker's confirm. The worker's metrics contain the time in
            // the database.
            let after = self
                .wait_until_stored(before.commands + samples as f64)
                .await?;
            let seconds = (after.seconds - before.seconds) / (after.count - before.count);
            results.add(
                &format!("store one {} mean", self.name),
                "ms",
                seconds * 1e3,
            );
        }
        Ok(())
    }

    async fn batch_metrics(&self) -> Result<BatchMetrics> {
        let metrics = self.system.metrics(Role::Messages).await?;
        Ok(BatchMetrics {
            commands: metrics.sum_or_zero("chat_commands_total"),
            seconds: metrics.sum_or_zero("chat_batch_duration_seconds_sum"),
            count: metrics.sum_or_zero("chat_batch_duration_seconds_count"),
        })
    }

    async fn wait_until_stored(&self, commands: f64) -> Result<BatchMetrics> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let batches = self.batch_metrics().await?;
            if batches.commands >= commands {
                return Ok(batches);
            }
            ensure!(Instant::now() < deadline, "not every message was stored");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

/// The worker's metrics since it started.
struct BatchMetrics {
    commands: f64,
    /// Total duration of all batches, and their number.
    seconds: f64,
    count: f64,
}

/// Starts a cluster and fills it with messages. Returns once all of them are indexed.
async fn fill(name: &'static str, messages: u64, results: &mut Results) -> Result<FilledSystem> {
    let system = System::start(&[]).await?;
    let application = Application::create(system.api()?, ADMIN_KEY, CHATS).await?;
    let address = system.setting("CHAT_MYSQL_URL")?.to_owned();
    let mut database = Database::connect(&address, "messages").await?;
    database.wait_for_rows(CHATS, "chats").await?;
    let app = database.app_id(&application.token).await?;

    let mut text = TextGenerator::new(3);
    let mut keys = Vec::new();
    let start = Instant::now();
    for first in (0..messages).step_by(usize::try_from(ROWS_PER_TRANSACTION)?) {
        if first % PROGRESS_EVERY == 0 {
            progress(&format!("growth, {name}: {first} of {messages} rows"));
        }
        let mut rows = Vec::new();
        for index in first..messages.min(first + ROWS_PER_TRANSACTION) {
            let (chat, number) = chat_and_number(index);
            keys.push(message_key(app, chat, number)?);
            rows.push(row(app, chat, number, text.sentence())?);
        }
        database.insert("messages", &rows).await?;
    }
    let seconds = start.elapsed().as_secs_f64();
    results.add(&format!("fill {name}"), "rows/s", messages as f64 / seconds);
    insert_counts(&mut database, app, messages).await?;
    index_messages(name, &system, &keys, results).await?;
    Ok(FilledSystem {
        name,
        messages,
        system,
        application,
    })
}

/// The chat and the number of the message with this index.
fn chat_and_number(index: u64) -> (u64, u64) {
    match index.checked_sub(CONSTANT_MESSAGES) {
        None => (CONSTANT_CHAT, index + 1),
        Some(rest) => (2 + rest % GROWING_CHATS, rest / GROWING_CHATS + 1),
    }
}

fn row(app: i64, chat: u64, number: u64, content: String) -> Result<MessageRow> {
    Ok(MessageRow {
        app,
        chat: i64::try_from(chat)?,
        number: i64::try_from(number)?,
        uid: clock::random_bytes::<16>().to_vec(),
        content,
        at: clock::now().get(),
    })
}

/// Records the last number and the count of messages of each chat, as the chat itself would have
/// done.
async fn insert_counts(database: &mut Database, app: i64, messages: u64) -> Result<()> {
    let messages_per_chat = (messages - CONSTANT_MESSAGES) / GROWING_CHATS;
    for chat in 1..=CHATS {
        let last = match chat {
            CONSTANT_CHAT => CONSTANT_MESSAGES,
            _ => messages_per_chat,
        };
        let given = format!(
            "INSERT INTO sequences (app_id, kind, chat_number, hi) VALUES ({app}, 1, {chat}, {last})"
        );
        database.execute(given).await?;
        let counted = "INSERT INTO count_ledger (id, kind, app_id, chat_number, n, bytes) VALUES";
        let counted = format!("{counted} ({chat}, 1, {app}, {chat}, {last}, 0)");
        database.execute(counted).await?;
    }
    Ok(())
}

async fn index_messages(
    name: &str,
    system: &System,
    keys: &[MessageKey],
    results: &mut Results,
) -> Result<()> {
    let start = Instant::now();
    let commands = keys.chunks(KEYS_PER_COMMAND).map(|rows| {
        Command::IndexRows(IndexRows {
            rows: rows.to_vec(),
            bytes: rows.len() * RowToIndex::ENTRY_BYTES,
            is_bulk: true,
            accepted_at: clock::now(),
        })
    });
    CommandPublisher::connect(system)
        .await?
        .publish(commands)
        .await?;
    let (mut last, mut next_progress) = ((Instant::now(), 0.0), 0.0);
    loop {
        let metrics = system.metrics(Role::Indexing).await?;
        let written = metrics.sum("chat_index_writes_total")?;
        let now = Instant::now();
        if written >= next_progress {
            progress(&format!(
                "growth, {name}: {written} of {} indexed",
                keys.len()
            ));
            next_progress = written + PROGRESS_EVERY as f64;
        }
        if written >= keys.len() as f64 {
            break;
        }
        if written > last.1 {
            last = (now, written);
        }
        ensure!(now - last.0 < TIMEOUT, "indexing stopped at {written}");
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let seconds = start.elapsed().as_secs_f64();
    let rate = keys.len() as f64 / seconds;
    results.add(&format!("index {name}"), "1/s", rate);
    Ok(())
}

//! How many rows per second the worker's `store` writes, without HTTP: batches of 500 creates, in
//! this process. The baseline is plain inserts into the same tables.

use crate::Workload;
use crate::messages::{create_message, message_key};
use crate::plain::PlainInserts;
use crate::results::Results;
use crate::text::TextGenerator;
use adapters::{Embedded, EmbeddedSettings, open_embedded};
use anyhow::{Context, Result, ensure};
use model::command::{Command, CreateChat, Queue};
use model::rows::CommandOutcome;
use model::{ChatKey, Name, Number, Uid, clock};
use ops::persist::{CommandResult, store};
use ops::{Credential, Ops};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Instant;

/// The worker's maximum batch size.
const BATCH: usize = 500;
const CHATS: u64 = 16;

/// One round of the baseline and of `store`.
pub(crate) async fn round(dir: &Path, workload: &Workload, results: &mut Results) -> Result<()> {
    for rows_per_transaction in [1, 64, BATCH] {
        let data = tempfile::tempdir_in(dir)?;
        let mut plain = PlainInserts::open(data.path()).await?;
        let rows = if rows_per_transaction == 1 {
            workload.rows / 20
        } else {
            workload.rows
        };
        let rate = plain.inserts(rows, rows_per_transaction).await?;
        plain.close().await?;
        results.add(
            &format!("plain {rows_per_transaction} rate"),
            "rows/s",
            rate,
        );
    }
    let data = tempfile::tempdir_in(dir)?;
    let embedded = open_embedded(&EmbeddedSettings {
        data_dir: data.path().to_owned(),
        number_block: 256,
        max_pages: None,
    })
    .await?;
    let rate = drain(&embedded, workload.rows).await;
    embedded.close().await?;
    results.add("drain rate", "rows/s", rate?);
    Ok(())
}

/// Creates `rows` messages through `store`; returns rows per second.
async fn drain(embedded: &Embedded, rows: usize) -> Result<f64> {
    let name = Name::parse("benchmark").ok().context("a name")?;
    let ops = Ops::new(embedded.ports.clone());
    let created = ops.create_application(name, None).await?;
    let token = created.application.token;
    let tenant = ops
        .authenticate(token.as_str(), Credential::Open)
        .await?
        .tenant;
    let chats: Vec<ChatKey> = (1..=CHATS)
        .filter_map(Number::new)
        .map(|number| ChatKey {
            app: tenant.app(),
            number,
        })
        .collect();
    let creates: Vec<Command> = chats.iter().map(|chat| create_chat(*chat)).collect();
    execute(embedded, Queue::Chats, &creates).await?;

    let mut text = TextGenerator::new(2);
    let commands: Vec<Command> = (0..rows as u64)
        .map(|index| {
            let key = message_key(tenant.app().get(), index % CHATS + 1, index / CHATS + 1)?;
            Ok(create_message(key, &text.sentence()))
        })
        .collect::<Result<_>>()?;
    let start = Instant::now();
    for batch in commands.chunks(BATCH) {
        execute(embedded, Queue::Messages, batch).await?;
    }
    Ok(rows as f64 / start.elapsed().as_secs_f64())
}

async fn execute(embedded: &Embedded, queue: Queue, batch: &[Command]) -> Result<()> {
    let (results, _) = store(&*embedded.worker_ports.writer, queue, batch).await;
    let unexpected = results
        .iter()
        .find(|result| !matches!(result, CommandResult::Done(CommandOutcome::New)));
    ensure!(unexpected.is_none(), "not stored: {unexpected:?}");
    Ok(())
}

fn create_chat(key: ChatKey) -> Command {
    let now = clock::now();
    Command::CreateChat(CreateChat {
        retention_days: None,
        key,
        uid: Uid::from_time(now, u128::from_be_bytes(clock::random_bytes())),
        fingerprint: None,
        name: None,
        metadata: None,
        hide_members: false,
        external_key: None,
        members: BTreeMap::new(),
        accepted_at: now,
    })
}

//! Folding the ledger into the counts.

use super::progress;
use super::publish::plaintext;
use super::rows::Database;
use super::system::System;
use super::versions::versions;
use crate::Workload;
use crate::results::Results;
use adapters::sql::{MysqlSettings, open_mysql};
use anyhow::{Result, ensure};
use ops::counts;
use std::time::{Duration, Instant};

/// Ledger rows to fold, distributed evenly over the chats.
const ROWS: u64 = 100_000;
/// The number of chats in the ledger. It matters because a transaction writes the count of each
/// chat once.
pub(crate) const CHATS: [u64; 2] = [50, 1_000];
const ROWS_PER_STATEMENT: u64 = 1_000;
/// Database connections, as many as a worker has.
const CONNECTIONS: u32 = 8;

/// Returns the versions of the servers.
pub(crate) async fn measure(workload: &Workload, results: &mut Results) -> Result<String> {
    let mut system = System::start(&[]).await?;
    system.stop_workers().await?;
    let address = system.setting("CHAT_MYSQL_URL")?.to_owned();
    let mut database = Database::connect(&address, "messages").await?;
    let store = open_mysql(&MysqlSettings {
        endpoint: plaintext(&address),
        ca_file: None,
        connections: CONNECTIONS,
        partitions: model::Partitions::DEFAULT,
    })?;
    // New ids each time, as in production: reusing those of deleted rows is slow.
    let mut first_id = 0;
    for round in 1..=workload.rounds {
        for chats in CHATS {
            progress(&format!("fold, round {round}, {chats} chats"));
            fill(&mut database, first_id, chats).await?;
            first_id += ROWS;
            let start = Instant::now();
            let folded = counts::fold(&store, Duration::MAX).await?;
            let seconds = start.elapsed().as_secs_f64();
            ensure!(folded == ROWS, "{folded} rows instead of {ROWS}");
            results.add(&format!("fold {chats}"), "rows/s", ROWS as f64 / seconds);
        }
    }
    store.close().await;
    Ok(versions(&system).await)
}

async fn fill(database: &mut Database, first_id: u64, chats: u64) -> Result<()> {
    for first in (first_id..first_id + ROWS).step_by(usize::try_from(ROWS_PER_STATEMENT)?) {
        let rows = first..first + ROWS_PER_STATEMENT;
        let rows: Vec<String> = rows
            .map(|row| format!("({row},1,7,{},1,100)", row % chats + 1))
            .collect();
        let insert = "INSERT INTO count_ledger (id, kind, app_id, chat_number, n, bytes) VALUES";
        database
            .execute(format!("{insert} {}", rows.join(",")))
            .await?;
    }
    Ok(())
}

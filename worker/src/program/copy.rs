//! `chat-worker copy`: copies the data of a single process into the database of a cluster.

use adapters::{mysql_settings, sql};
use anyhow::Result;
use model::endpoint::Servers;
use std::path::Path;
use std::time::{Duration, Instant};

const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) async fn copy(servers: &Servers, file: &Path) -> Result<()> {
    let mut store = sql::open_mysql(&mysql_settings(servers))?;
    let (mut applications, mut messages, mut logged) = (0, 0, Instant::now());
    let mut progress = |table: &str, rows| {
        match table {
            "applications" => applications = rows,
            "messages" => messages = rows,
            _ => {}
        }
        if logged.elapsed() >= PROGRESS_INTERVAL {
            logged = Instant::now();
            tracing::info!(table, rows, "copying");
        }
    };
    store.copy_from_sqlite(file, &mut progress).await?;
    store.close().await;
    process::print(&format!(
        "Copied {applications} applications and {messages} messages, deleted ones included.\n\
         Next: run `chat-worker reindex`, and do not start chat-standalone on {} again.\n",
        file.display()
    ))
}

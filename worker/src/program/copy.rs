//! `chat-worker copy`: copies the data of a single process into the database of a cluster.

use adapters::directory::FileDirectory;
use adapters::s3::Bucket;
use adapters::{mysql_settings, sql};
use anyhow::{Context, Result, ensure};
use model::endpoint::Servers;
use ops::files::upkeep;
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
    // First, because the applications appear at the end, and must not lack them then. The copy of
    // the database reports what is wrong with a file that cannot be read.
    let files = sql::files_of(file).await.unwrap_or_default();
    if !files.is_empty() {
        let endpoint = servers
            .s3
            .as_ref()
            .context("the database has files: set CHAT_S3_URL to a bucket for them")?;
        store.system_id().await?;
        let (bucket, directory) = (
            Bucket::open(endpoint, store.identity().clone())?,
            FileDirectory::path_beside(file),
        );
        let missing = upkeep::copy(
            &files,
            &FileDirectory::new(directory.clone()),
            &bucket,
            &mut |done| progress("uploaded files", done as u64),
        )
        .await?
        .len();
        ensure!(
            missing < files.len(),
            "the files of this database are not in {}",
            directory.display()
        );
        if missing > 0 {
            tracing::warn!(
                missing,
                "some files are not in {}; their messages still list them, but they cannot be downloaded",
                directory.display()
            );
        }
    }
    store.copy_from_sqlite(file, &mut progress).await?;
    store.close().await;
    process::print(&format!(
        "Copied {applications} applications and {messages} messages, deleted ones included.\n\
         Next: run `chat-worker reindex`, and do not start chat-standalone on {} again.\n",
        file.display()
    ))
}

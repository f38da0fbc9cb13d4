//! A chat that starts without data: the time until it answers, and its memory at rest.

use crate::Workload;
use crate::connection::{Connection, get};
use crate::machine::memory;
use crate::results::Results;
use crate::server::Server;
use anyhow::Result;
use std::path::Path;
use std::time::Instant;

pub(crate) async fn round(dir: &Path, workload: &Workload, results: &mut Results) -> Result<()> {
    let data = tempfile::tempdir_in(dir)?;
    let (server, ready_ms, answered_ms) = measure_start(&data.path().join("chat")).await?;
    results.add("start", "ms", ready_ms);
    results.add("first answer", "ms", answered_ms);
    tokio::time::sleep(workload.rest).await;
    let memory = memory(server.id())?;
    results.add("memory at rest", "MB", memory.resident_mb);
    results.add("memory at rest, anonymous", "MB", memory.anonymous_mb);
    Ok(())
}

/// Starts a chat on `data_dir`. Returns it with the milliseconds until it reported that it is
/// ready, and until it had answered the first request.
pub(crate) async fn measure_start(data_dir: &Path) -> Result<(Server, f64, f64)> {
    let start = Instant::now();
    let milliseconds = || start.elapsed().as_secs_f64() * 1_000.0;
    let server = Server::start(data_dir, &[])?;
    let ready_ms = milliseconds();
    let mut connection = Connection::open(server.api).await?;
    connection
        .request(&get("/api/v1/applications"), 200)
        .await?;
    Ok((server, ready_ms, milliseconds()))
}

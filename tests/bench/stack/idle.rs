//! Memory of the programs at rest, and of `chat-api` with many idle connections.

use super::progress;
use super::system::System;
use super::versions::versions;
use crate::Workload;
use crate::connection::{Connection, get};
use crate::machine;
use crate::results::Results;
use anyhow::Result;
use futures::{StreamExt, TryStreamExt, stream};
use testkit::cluster::Role;

const CONNECTIONS: usize = 10_000;
/// Without streams, because they would share the limit of open files.
const SETTINGS: [(&str, &str); 2] = [("CHAT_MAX_CONNECTIONS", "15000"), ("CHAT_MAX_STREAMS", "0")];
/// Connections that are opened or checked concurrently.
const CONCURRENCY: usize = 64;

/// Returns the versions of the servers.
pub(crate) async fn measure(workload: &Workload, results: &mut Results) -> Result<String> {
    machine::raise_file_limit()?;
    let mut system = System::start(&SETTINGS).await?;
    let servers = versions(&system).await;
    tokio::time::sleep(workload.rest).await;
    for role in [Role::Chats, Role::Messages, Role::Indexing, Role::Upkeep] {
        let name = format!("at rest, {role:?}");
        results.add(&name, "MB", system.memory(role)?.resident_mb);
    }
    system.stop_workers().await?;
    for round in 1..=workload.rounds {
        progress(&format!("idle, round {round}"));
        results.add("idle none", "MB", system.memory(Role::Api)?.resident_mb);
        let address = system.api()?;
        let opened = stream::iter(0..CONNECTIONS).map(|_| async move {
            let mut connection = Connection::open(address).await?;
            // The API closes a new connection if no request arrives in time.
            connection.request(&get("/nowhere"), 404).await?;
            anyhow::Ok(connection)
        });
        let opened = opened.buffer_unordered(CONCURRENCY).try_collect::<Vec<_>>();
        let mut opened = opened.await?;
        tokio::time::sleep(workload.rest).await;
        results.add("idle", "MB", system.memory(Role::Api)?.resident_mb);
        let checks = stream::iter(&mut opened)
            .map(|connection| connection.is_alive())
            .buffer_unordered(CONCURRENCY);
        let alive = checks
            .filter(|alive| futures::future::ready(*alive))
            .count();
        results.add("idle alive", "", alive.await as f64);
        drop(opened);
        system.restart(Role::Api).await?;
    }
    Ok(servers)
}

impl Connection {
    async fn is_alive(&mut self) -> bool {
        self.request(&get("/nowhere"), 404).await.is_ok()
    }
}

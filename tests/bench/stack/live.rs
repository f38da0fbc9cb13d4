//! Events of a cluster: from the API through the queue and the worker, and back through `chat-api`
//! to the readers.

use super::progress;
use super::system::System;
use super::versions::versions;
use crate::application::{ADMIN_KEY, Application};
use crate::results::Results;
use crate::{Workload, live, machine};
use anyhow::Result;
use testkit::cluster::Role;

/// Returns the versions of the servers.
pub(crate) async fn measure(workload: &Workload, results: &mut Results) -> Result<String> {
    machine::raise_file_limit()?;
    let mut system = System::start(live::SETTINGS).await?;
    let servers = versions(&system).await;
    let application = Application::create(system.api()?, ADMIN_KEY, 1).await?;
    let users = live::add_users(&application).await?;
    progress("live, 10,000 streams");
    let streams = live::open_streams(&application, &users).await?;
    tokio::time::sleep(workload.rest).await;
    let memory = system.memory(Role::Api)?;
    results.add("idle streams", "MB", memory.resident_mb);
    let ((), ended) = tokio::try_join!(system.restart(Role::Api), live::read_to_end(streams))?;
    let application = application.at(system.api()?);
    live::resume(&application, &ended, results).await?;
    for round in 1..=workload.rounds {
        progress(&format!("live, round {round}"));
        live::measure_delivery(&application, &users, results).await?;
    }
    Ok(servers)
}

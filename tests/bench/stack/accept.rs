//! Accepting messages over HTTP, up to the confirm of the broker, compared with the unsafe baseline
//! on the same servers. No worker runs, because the baseline has none; `drain` measures the
//! workers. The API writes its access log.

use super::progress;
use super::system::{KEYS_AND_RATE_LIMITS, System};
use super::unprotected;
use super::versions::versions;
use crate::Workload;
use crate::accept::record;
use crate::application::{ADMIN_KEY, Application};
use crate::baseline::BaselineServer;
use crate::load::Requests;
use crate::machine;
use crate::results::Results;
use crate::text::TextGenerator;
use anyhow::{Result, ensure};
use std::sync::Arc;
use testkit::cluster::Role;

const CONNECTIONS: [usize; 2] = [64, 256];
const CHATS: u64 = 16;
/// Prepared requests.
const REQUESTS: usize = 4_096;
/// Prepared requests with idempotency keys. Each key must be used only once, so there are more than
/// the API can answer in one measurement.
const KEYS: usize = 150_000;
/// Applications among which the requests are spread in one measurement.
pub(super) const APPLICATIONS: usize = 100;

/// Returns the versions of the servers.
pub(crate) async fn measure(workload: &Workload, results: &mut Results) -> Result<String> {
    let mut system = System::start(&KEYS_AND_RATE_LIMITS).await?;
    let servers = versions(&system).await;
    let application = Application::create(system.api()?, ADMIN_KEY, CHATS).await?;
    let mut of_many = Vec::new();
    for _ in 0..APPLICATIONS {
        let application = Application::create(system.api()?, ADMIN_KEY, 1).await?;
        of_many.push(application.create_in(1, &mut TextGenerator::new(1)));
    }
    let of_many = Arc::new(of_many);
    system.stop_workers().await?;
    // The default, which tests turn off.
    system.set_api("CHAT_LOG", "info").await?;
    let application = application.at(system.api()?);
    let broker = system.broker().await?;
    broker.declare(unprotected::QUEUE).await?;
    let settings = system.cluster.settings().0.iter();
    let settings = settings.map(|(name, value)| (name.as_str(), value.as_str()));
    let baseline = BaselineServer::start("unsafe-accept", settings)?;
    let requests = application.creates(REQUESTS, &mut TextGenerator::new(1));
    let unsafe_application = Application::nonexistent(baseline.address, CHATS);
    let unsafe_requests = unsafe_application.creates(REQUESTS, &mut TextGenerator::new(1));
    for round in 1..=workload.rounds {
        for connections in CONNECTIONS {
            progress(&format!("accept, round {round}, {connections} connections"));
            let before = machine::cpu_seconds(baseline.id())?;
            let until = workload.timed();
            let measured = unsafe_application
                .load(connections, &unsafe_requests, 201, until)
                .await?;
            let cpu = machine::cpu_seconds(baseline.id())? - before;
            record(&format!("unsafe {connections}"), &measured, cpu, results);
            broker.purge(unprotected::QUEUE).await?;

            let name = format!("accept {connections}");
            measure_once(
                &system,
                &application,
                connections,
                &requests,
                &name,
                workload,
                results,
            )
            .await?;
            broker.purge_messages().await?;

            let key_prefix = format!("{round}-{connections}");
            let keyed = application.keyed_creates(KEYS, &key_prefix, &mut TextGenerator::new(2));
            let name = format!("{name} keyed");
            let responses = measure_once(
                &system,
                &application,
                connections,
                &keyed,
                &name,
                workload,
                results,
            );
            ensure!(responses.await? < KEYS as u64, "there were too few keys");
            broker.purge_messages().await?;
        }
        let name = "accept 256 of many";
        measure_once(
            &system,
            &application,
            256,
            &of_many,
            name,
            workload,
            results,
        )
        .await?;
        broker.purge_messages().await?;
    }
    Ok(servers)
}

/// Measures the chat once. Returns the number of responses.
pub(super) async fn measure_once(
    system: &System,
    application: &Application,
    connections: usize,
    requests: &Requests,
    name: &str,
    workload: &Workload,
    results: &mut Results,
) -> Result<u64> {
    let before = system.cpu_seconds(Role::Api)?;
    let until = workload.timed();
    let measured = application.load(connections, requests, 201, until).await?;
    let cpu = system.cpu_seconds(Role::Api)? - before;
    record(name, &measured, cpu, results);
    Ok(measured.responses)
}

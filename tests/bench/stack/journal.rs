//! What the journal costs: a system with it and one without it accept and store in turn.

use super::accept::measure_once;
use super::drain::{CHATS, creates, start_and_drain};
use super::progress;
use super::publish::CommandPublisher;
use super::rows::Database;
use super::system::{KEYS_AND_RATE_LIMITS, System};
use super::versions::versions;
use crate::Workload;
use crate::application::{ADMIN_KEY, Application};
use crate::results::Results;
use crate::text::TextGenerator;
use anyhow::Result;
use testkit::cluster::Role;

const CONNECTIONS: usize = 64;
/// Prepared requests.
const REQUESTS: usize = 4_096;

/// Returns the versions of the servers.
pub(crate) async fn measure(
    workload: &Workload,
    messages: u64,
    results: &mut Results,
) -> Result<String> {
    let mut systems = Vec::new();
    for journal in ["on", "off"] {
        let mut system =
            System::start_with(&[("CHAT_JOURNAL", journal)], &KEYS_AND_RATE_LIMITS).await?;
        let application = Application::create(system.api()?, ADMIN_KEY, CHATS).await?;
        let mut database = Database::connect(system.setting("CHAT_MYSQL_URL")?, "messages").await?;
        database.wait_for_rows(CHATS, "chats").await?;
        let app = database.app_id(&application.token).await?;
        system.stop_workers().await?;
        systems.push((format!("journal {journal}"), system, application, app));
    }
    for round in 0..workload.rounds as u64 {
        for (name, system, application, app) in &mut systems {
            progress(&format!("{name}, round {}", round + 1));
            let broker = system.broker().await?;
            let requests = application.creates(REQUESTS, &mut TextGenerator::new(1));
            let accept = format!("accept, {name}");
            measure_once(
                system,
                application,
                CONNECTIONS,
                &requests,
                &accept,
                workload,
                results,
            )
            .await?;
            broker.purge_messages().await?;

            let creates = creates(*app, round, messages, &mut TextGenerator::new(5))?;
            let publisher = CommandPublisher::connect(system).await?;
            publisher.publish(creates.into_iter()).await?;
            let (rate, cpu_us) = start_and_drain(system, messages).await?;
            system.stop(Role::Messages).await?;
            results.add(&format!("drain, {name}"), "rows/s", rate);
            results.add(&format!("drain cpu, {name}"), "us", cpu_us);
            broker.purge_indexing().await?;
        }
        // Neither is always the first.
        systems.reverse();
    }
    Ok(versions(&systems[0].1).await)
}

//! What partitions and the queues for bulk work are for: more workers store more, and the backlog
//! of one tenant does not delay another one.

use super::drain::{CHATS, creates};
use super::progress;
use super::publish::CommandPublisher;
use super::rows::Database;
use super::steady::wait_until_found;
use super::system::System;
use super::versions::versions;
use crate::Workload;
use crate::application::{ADMIN_KEY, Application};
use crate::connection::{Connection, get};
use crate::messages::{create_message, message_key};
use crate::results::Results;
use crate::text::TextGenerator;
use anyhow::{Context, Result, ensure};
use model::{AppId, Partitions};
use serde_json::Value;
use std::time::{Duration, Instant};
use testkit::cluster::{Role, Size};
use testkit::proxy::{Proxy, host_and_port};

const APPLICATIONS: u64 = 100;
/// Of each application, in one measurement.
const MESSAGES: u64 = 800;
/// Two cores cannot show what more servers do. With this, workers wait for the database instead.
const COMMIT_DELAY: Duration = Duration::from_millis(300);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const TIMEOUT: Duration = Duration::from_secs(300);
/// Each stored message is one change.
const CHANGES: &str = "SELECT CAST(SUM(last) AS SIGNED) FROM feeds";

/// Returns the versions of the servers.
pub(crate) async fn measure_workers(workload: &Workload, results: &mut Results) -> Result<String> {
    let size = Size {
        apis: 1,
        workers: 4,
    };
    let mut system = System::start_sized(size, &[], &[]).await?;
    let address = system.setting("CHAT_MYSQL_URL")?.to_owned();
    let mut database = Database::connect(&address, "messages").await?;
    let mut apps = Vec::new();
    for _ in 0..APPLICATIONS {
        let application = Application::create(system.api()?, ADMIN_KEY, 1).await?;
        apps.push(database.app_id(&application.token).await?);
    }
    database.wait_for_rows(APPLICATIONS, "chats").await?;
    system.stop_workers().await?;
    let proxy = Proxy::before(host_and_port(&address)).await;
    proxy.delay_commits(COMMIT_DELAY);
    let workers = system.cluster.members(&[Role::Messages]);
    for worker in &workers {
        let address = proxy.instead_of(&address) + "?ssl-mode=DISABLED";
        system.cluster.set(*worker, "CHAT_MYSQL_URL", &address);
    }
    let (broker, publisher) = (
        system.broker().await?,
        CommandPublisher::connect(&system).await?,
    );
    let (mut text, mut numbers) = (TextGenerator::new(5), 1..);
    for round in 1..=workload.rounds {
        for workers in [&workers[..1], &workers] {
            progress(&format!("workers, round {round}: {}", workers.len()));
            let mut commands = Vec::new();
            for number in numbers.by_ref().take(usize::try_from(MESSAGES)?) {
                for app in &apps {
                    commands.push(create_message(
                        message_key(*app, 1, number)?,
                        &text.sentence(),
                    ));
                }
            }
            publisher.publish(commands.into_iter()).await?;
            let before = database.query_number(CHANGES.to_owned()).await?;
            let end = before + i64::try_from(APPLICATIONS * MESSAGES)?;
            system.cluster.start_again(workers).await;
            let (start, first) = wait_for_changes(&mut database, before + 1).await?;
            let (finish, _) = wait_for_changes(&mut database, end).await?;
            let rate = (end - first) as f64 / (finish - start).as_secs_f64();
            results.add(&format!("workers {}", workers.len()), "1/s", rate);
            system.cluster.stop_members(workers).await;
            broker.purge_indexing().await?;
        }
    }
    Ok(versions(&system).await)
}

/// Returns when there are at least this many, and how many there are.
async fn wait_for_changes(database: &mut Database, changes: i64) -> Result<(Instant, i64)> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let now = database.query_number(CHANGES.to_owned()).await?;
        if now >= changes {
            return Ok((Instant::now(), now));
        }
        ensure!(Instant::now() < deadline, "only {now} of {changes} changes");
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Returns the versions of the servers.
pub(crate) async fn measure_backlog(
    workload: &Workload,
    backlog: u64,
    results: &mut Results,
) -> Result<String> {
    let mut system = System::start(&[]).await?;
    let address = system.setting("CHAT_MYSQL_URL")?.to_owned();
    let mut database = Database::connect(&address, "messages").await?;
    let partition = |app| Partitions::DEFAULT.of(AppId::from_stored(app));
    let flooding = Application::create(system.api()?, ADMIN_KEY, CHATS).await?;
    let flooding = database.app_id(&flooding.token).await?;
    let other = loop {
        let other = Application::create(system.api()?, ADMIN_KEY, 1).await?;
        if partition(database.app_id(&other.token).await?) == partition(flooding) {
            break other;
        }
    };
    let (broker, publisher) = (
        system.broker().await?,
        CommandPublisher::connect(&system).await?,
    );
    let mut text = TextGenerator::new(5);
    for round in 0..workload.rounds as u64 {
        progress(&format!("backlog, round {}", round + 1));
        system.stop(Role::Messages).await?;
        broker.purge_messages().await?;
        broker.purge_indexing().await?;
        let flood = creates(flooding, round, backlog, &mut text)?;
        publisher.publish(flood.into_iter()).await?;
        let before = database.query_number(CHANGES.to_owned()).await?;
        system.start_again(Role::Messages).await?;
        wait_for_changes(&mut database, before + 1).await?;

        let mut connection = Connection::open(other.address).await?;
        let word = format!("{:016x}", model::clock::random_u64());
        let start = Instant::now();
        let created = connection
            .request(&other.create_with(1, &word), 201)
            .await?;
        let created: Value = serde_json::from_slice(created)?;
        let number = created["number"]
            .as_u64()
            .context("a message has a number")?;
        let list = get(&format!(
            "{}/chats/1/messages?after={}",
            other.path,
            number - 1
        ));
        while !String::from_utf8_lossy(connection.request(&list, 200).await?).contains(&word) {
            ensure!(start.elapsed() < TIMEOUT, "the message was not stored");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        results.add("behind backlog, stored", "s", start.elapsed().as_secs_f64());
        wait_until_found(&mut connection, &other, &word).await?;
        results.add("behind backlog, found", "s", start.elapsed().as_secs_f64());
    }
    Ok(versions(&system).await)
}

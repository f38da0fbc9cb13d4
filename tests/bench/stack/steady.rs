//! A steady stream of messages through the whole system, and the time from the answer to a create
//! until a search finds the message.

use super::progress;
use super::system::System;
use super::versions::versions;
use crate::Workload;
use crate::application::{ADMIN_KEY, Application};
use crate::connection::{Connection, get};
use crate::load::{Load, LoadModel, Until, run};
use crate::results::Results;
use crate::text::TextGenerator;
use anyhow::Result;
use serde_json::Value;
use std::time::{Duration, Instant};
use testkit::cluster::Role;

pub(crate) const RATE: f64 = 2_000.0;
/// Duration of one round.
const MEASURED: Duration = Duration::from_secs(20);
const CONNECTIONS: usize = 64;
const CHATS: u64 = 16;
const REQUESTS: usize = 4_096;
const PROBE_INTERVAL: Duration = Duration::from_millis(500);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Timeout of the search for a message. If it is reached, the system cannot keep up, and the lag is
/// recorded as this time.
const TIMEOUT: Duration = Duration::from_secs(30);

/// 2^64 divided by the golden ratio (Knuth, The Art of Computer Programming, volume 3, 6.4).
const WORD_MULTIPLIER: u64 = 0x9E37_79B9_7F4A_7C15;

/// Returns the versions of the servers.
pub(crate) async fn measure(workload: &Workload, results: &mut Results) -> Result<String> {
    let system = System::start(&[]).await?;
    let servers = versions(&system).await;
    let application = Application::create(system.api()?, ADMIN_KEY, CHATS).await?;
    let requests = application.creates(REQUESTS, &mut TextGenerator::new(6));
    for round in 1..=workload.rounds {
        progress(&format!("indexing, round {round}"));
        let load = run(Load {
            address: application.address,
            connections: CONNECTIONS,
            requests: requests.clone(),
            status: Some(201),
            until: Until::Time {
                warm_up: Duration::ZERO,
                measured: MEASURED,
            },
            model: LoadModel::Open(RATE),
        });
        let indexed = async || {
            let metrics = system.metrics(Role::Indexing).await?;
            metrics.sum("chat_index_writes_total")
        };
        let before = indexed().await?;
        let (measured, lags) = tokio::join!(load, measure_lags(&application, round));
        let measured = measured?;
        let written = indexed().await? - before;
        measured.record("steady", results);
        let rate = written / MEASURED.as_secs_f64();
        results.add("steady indexed", "1/s", rate);
        let mut lags = lags?;
        lags.sort_unstable();
        let lag = |index: usize| lags[index].as_secs_f64() * 1_000.0;
        results.add("steady lag p50", "ms", lag(lags.len() / 2));
        results.add("steady lag max", "ms", lag(lags.len() - 1));
    }
    Ok(servers)
}

/// Measures repeatedly how long after the answer to a create a search finds the message.
async fn measure_lags(application: &Application, round: usize) -> Result<Vec<Duration>> {
    let mut connection = Connection::open(application.address).await?;
    let start = Instant::now();
    let mut lags = Vec::new();
    while start.elapsed() < MEASURED {
        // Consecutive words differ so much that the search does not take one for a typo of another.
        let word = format!(
            "{:016x}",
            WORD_MULTIPLIER.wrapping_mul((round * 1_000 + lags.len() + 1) as u64)
        );
        let create = application.create_with(1, &word);
        connection.request(&create, 201).await?;
        let answered = Instant::now();
        wait_until_found(&mut connection, application, &word).await?;
        lags.push(answered.elapsed());
        tokio::time::sleep(PROBE_INTERVAL).await;
    }
    Ok(lags)
}

/// Returns once a search in the first chat finds the word, or after `TIMEOUT`.
pub(super) async fn wait_until_found(
    connection: &mut Connection,
    application: &Application,
    word: &str,
) -> Result<()> {
    let (path, start) = (&application.path, Instant::now());
    let search = get(&format!("{path}/chats/1/messages/search?query={word}"));
    while start.elapsed() < TIMEOUT {
        let found: Value = serde_json::from_slice(connection.request(&search, 200).await?)?;
        if found["total"].as_u64() > Some(0) {
            break;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

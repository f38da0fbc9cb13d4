//! Load and random kills on a cluster for a given time: `make soak MINUTES=60`.

use crate::cluster::{ClusterUnderLoad, check_cluster};
use crate::under_load::{CLIENTS, summary};
use std::time::{Duration, Instant};
use testkit::cluster::Database;
use testkit::load::Load;
use testkit::seed::Seed;

/// Each round writes to new applications, because a search shows at most 1,000 messages of a chat
/// with the same word.
const CREATES_PER_ROUND: u64 = 20_000;
const CREATES_BETWEEN_KILLS: u64 = 200;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes SOAK_MINUTES, and some minutes for the checks"]
async fn a_soak_breaks_no_promise() {
    let deadline = Instant::now() + duration();
    let mut seed = Seed::of_this_run();
    let Some(mut system) =
        ClusterUnderLoad::start(Database::Mysql, seed, Load::new(CREATES_PER_ROUND)).await
    else {
        return;
    };
    let (mut rounds, mut kills, mut requests) = (0, 0, 0);
    let cluster = loop {
        let mut rng = seed.rng(u64::from(CLIENTS));
        let load = system.writers.load.clone();
        while !load.is_over() {
            if Instant::now() > deadline {
                load.end();
            }
            kills += system.kill_random_processes(&mut rng).await;
            system
                .writers
                .wait_for_more_creates_or_end(CREATES_BETWEEN_KILLS)
                .await;
        }
        let (cluster, client, history) = system.finish().await;
        println!("round {rounds}: {}", summary(&history));
        check_cluster(&cluster, &client, &history, seed).await;
        rounds += 1;
        requests += history.len();
        if Instant::now() > deadline {
            break cluster;
        }
        seed = seed.next();
        system = ClusterUnderLoad::on(cluster, seed, Load::new(CREATES_PER_ROUND)).await;
    };
    cluster.stop().await;
    println!("found: {rounds} rounds, {requests} requests, {kills} kills, 0 violations");
}

#[expect(
    clippy::disallowed_methods,
    reason = "the duration is set in the environment"
)]
fn duration() -> Duration {
    let minutes = std::env::var("SOAK_MINUTES").unwrap_or_else(|_| "2".to_owned());
    let minutes: u64 = minutes.parse().expect("SOAK_MINUTES is a number");
    Duration::from_secs(60 * minutes)
}

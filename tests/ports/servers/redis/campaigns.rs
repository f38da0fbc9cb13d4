//! Failovers and moving slots under load: no number is given twice, and numbers come from the new
//! primary in time. They take too long for every change: `make test-long` runs them.

use super::takers::{APPLICATIONS, TIMEOUT, Takers, open};
use std::time::{Duration, Instant};
use testkit::eventually::eventually;
use testkit::private_server::PrivateServer;
use testkit::replicated::redis::{RedisCluster, RedisSentinel, run, send};

#[derive(Clone, Copy, Debug)]
enum Fault {
    Killed,
    Suspended,
    /// An administrator asks for the failover, and the old primary keeps running.
    Demoted,
}

const FAULTS: [Fault; 3] = [Fault::Killed, Fault::Suspended, Fault::Demoted];

impl Fault {
    /// The time from the promotion to the first number of the new primary.
    fn limit(self) -> Duration {
        match self {
            Self::Killed | Self::Demoted => Duration::from_secs(5),
            Self::Suspended => Duration::from_secs(30),
        }
    }

    async fn end(self, old_primary: &mut PrivateServer) {
        match self {
            Self::Killed => old_primary.start_again().await,
            Self::Suspended => old_primary.resume(),
            Self::Demoted => {}
        }
    }
}

/// Waits until this primary gives numbers. Returns a text with the time that this took.
async fn recovery(
    takers: &Takers,
    primary: &PrivateServer,
    application: usize,
    fault: Fault,
) -> String {
    let promoted_at = Instant::now();
    takers
        .wait_for_node(primary, application, fault.limit())
        .await;
    format!("{fault:?} {} ms", promoted_at.elapsed().as_millis())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes a minute: make test-long"]
async fn no_number_is_given_twice_in_failovers_of_a_cluster() {
    let Some(mut cluster) = RedisCluster::start().await else {
        return;
    };
    // The URL names only the node that fails first.
    let takers = Takers::start(&cluster.nodes[0].address(testkit::servers::REDIS)).await;
    let mut found = Vec::new();
    for (round, fault) in FAULTS.into_iter().cycle().take(6).enumerate() {
        let shard = round / 2;
        let old = cluster.primaries().await[shard];
        let new = (old + 3) % 6;
        match fault {
            Fault::Killed => cluster.nodes[old].kill(),
            Fault::Suspended => cluster.nodes[old].pause(),
            Fault::Demoted => run(&cluster.nodes[new], &["CLUSTER", "FAILOVER"]).await,
        }
        wait_for_promotion(&cluster.nodes[new]).await;
        found.push(recovery(&takers, &cluster.nodes[new], shard, fault).await);
        takers.wait_for_more(&[0, 1, 2]).await;
        fault.end(&mut cluster.nodes[old]).await;
        cluster.wait_until_healthy().await;
    }
    println!(
        "found: {} numbers; {}",
        takers.finish().await,
        found.join(", ")
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes minutes: make test-long"]
async fn no_number_is_given_twice_in_failovers_by_sentinels() {
    let Some(mut group) = RedisSentinel::start().await else {
        return;
    };
    let takers = Takers::start(&group.url()).await;
    let mut found = Vec::new();
    for fault in FAULTS.into_iter().cycle().take(6) {
        let old = group.primary().await;
        match fault {
            Fault::Killed => group.nodes[old].kill(),
            Fault::Suspended => group.nodes[old].pause(),
            Fault::Demoted => {
                run(
                    &group.sentinels[0],
                    &["SENTINEL", "FAILOVER", RedisSentinel::NAME],
                )
                .await
            }
        }
        wait_for_promotion(&group.nodes[1 - old]).await;
        found.push(recovery(&takers, &group.nodes[1 - old], 0, fault).await);
        takers.wait_for_more(&[0, 1, 2]).await;
        fault.end(&mut group.nodes[old]).await;
        group.wait_until_healthy().await;
    }
    println!(
        "found: {} numbers; {}",
        takers.finish().await,
        found.join(", ")
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "waits for a failover: make test-long"]
async fn an_idle_process_becomes_ready_again_after_a_suspended_primary_was_replaced() {
    let Some(cluster) = RedisCluster::start().await else {
        return;
    };
    let server = open(&cluster.url());
    server.ready().await.unwrap();
    cluster.nodes[0].pause();
    wait_for_promotion(&cluster.nodes[3]).await;
    let probe = || tokio::time::timeout(Duration::from_millis(500), server.ready());
    let is_ready = eventually(Fault::Suspended.limit(), probe, |ready| {
        matches!(ready, Ok(Ok(())))
    });
    is_ready.await.unwrap().unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "has many rounds: make test-long"]
async fn no_number_is_given_twice_while_slots_move() {
    let Some(cluster) = RedisCluster::start().await else {
        return;
    };
    let takers = Takers::start(&cluster.url()).await;
    let (_, slot) = APPLICATIONS[0];
    for (from, to) in [(0, 1), (1, 0), (0, 2), (2, 1), (1, 0)].repeat(4) {
        cluster.begin_move(slot, from, to).await;
        cluster.move_keys(slot, from, to).await;
        cluster.end_move(slot, from, to).await;
        takers.wait_for_more(&[0]).await;
    }
    println!("found: {} numbers", takers.finish().await);
}

async fn wait_for_promotion(replica: &PrivateServer) {
    let is_primary = || async {
        let info = send::<String>(replica, &["INFO", "replication"]).await;
        info.is_ok_and(|info| info.contains("role:master"))
    };
    eventually(TIMEOUT, is_primary, |is_primary| *is_primary).await;
}

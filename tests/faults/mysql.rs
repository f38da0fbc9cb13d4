//! The faults of MySQL. The test does what an operator of MySQL would do: it promotes the replica,
//! moves the address, and replaces the old primary.

use crate::note;
use crate::round::{Effects, outage};
use crate::schedule::Failure;
use crate::system::System;
use rand::RngExt;
use rand::rngs::SmallRng;
use std::time::{Duration, Instant};
use testkit::addresses::Addresses;
use testkit::client::Client;
use testkit::cluster::Role;
use testkit::eventually::eventually;
use testkit::metrics::Metrics;
use testkit::replicated::mysql::{Backup, Replication};
use tokio::time::sleep;

const REPLAY_TIMEOUT: Duration = Duration::from_secs(180);

/// Whether the replica takes over after this failure of the primary. It does not if it still
/// follows the primary, or if the primary is well and only waits for it.
pub(crate) fn fails_over(failure: Failure, replication: Replication) -> bool {
    match failure {
        Failure::Killed | Failure::Suspended | Failure::CutOff => true,
        Failure::CutFromPeers => replication == Replication::Asynchronous,
        Failure::CutFromPrograms => false,
    }
}

pub(crate) async fn fail(system: &mut System, failure: Failure, rng: &mut SmallRng) -> Effects {
    let start = Instant::now();
    fail_primary(system, failure);
    if !fails_over(failure, system.setup.replication) {
        sleep(outage(rng)).await;
        system.network.end_partition();
        return Effects::of(system.probe.time_to_recover().await);
    }
    if failure == Failure::CutFromPeers {
        // The programs still reach it, so it is made read-only. Their connections stay open.
        sleep(Duration::from_secs(1)).await;
        system.mysql.demote_primary().await;
    }
    let loses_commits = system.setup.replication == Replication::Asynchronous;
    system.mysql.promote_replica().await;
    let effects = recover(system, loses_commits.then_some(start)).await;
    replace_old_primary(system).await;
    effects
}

/// A replay ends before a replica is rebuilt. So the programs get the address of the second primary
/// only when that has a replica again.
pub(crate) async fn kill_during_replay(system: &mut System, rng: &mut SmallRng) -> Effects {
    let start = Instant::now();
    let workers = client_of_workers(system);
    let replayed = async || {
        let metrics = Metrics::of(&workers).await;
        metrics.sum("chat_journal_replayed_commands_total")
    };
    fail_primary(system, Failure::Killed);
    system.network.route_database(None);
    system.mysql.promote_replica().await;
    system.mysql.rebuild_replica().await;
    // The third primary has nothing of the replay, or its beginning.
    if rng.random_bool(0.5) {
        system.mysql.hold_back_replication().await;
    }
    if system.has_journal {
        let before = replayed().await;
        route_to_primary(system);
        let now = eventually(REPLAY_TIMEOUT, replayed, |now| *now > before).await;
        note(&format!("{} commands are replayed so far", now - before));
    }
    fail_primary(system, Failure::Killed);
    system.mysql.promote_replica().await;
    let effects = recover(system, Some(start)).await;
    replace_old_primary(system).await;
    effects
}

/// Puts the database back while all programs run, and without `migrate --after-restore`.
pub(crate) async fn restore(system: &mut System, backup: &Backup) -> Effects {
    let start = Instant::now();
    system.network.route_database(None);
    system.mysql.restore(backup).await;
    recover(system, Some(start)).await
}

fn fail_primary(system: &mut System, failure: Failure) {
    let primary = system.mysql.primary();
    note(&format!("mysql-{primary} is {failure:?}"));
    system
        .network
        .fail(&mut system.mysql.nodes[primary], failure);
}

fn route_to_primary(system: &System) {
    let primary = &system.mysql.nodes[system.mysql.primary()];
    system.network.route_database(Some(primary));
}

/// Gives the programs the new primary. `went_back`: when the database lost commits, if it did.
async fn recover(system: &System, went_back: Option<Instant>) -> Effects {
    route_to_primary(system);
    note("there is a new primary");
    let mut effects = Effects::of(system.probe.time_to_recover().await);
    if let Some(start) = went_back {
        if system.has_journal {
            wait_for_replay(system).await;
        }
        effects.database_is_behind = Some(start..Instant::now());
    }
    effects
}

/// Returns once the workers report that the database has everything that is in the journal now.
async fn wait_for_replay(system: &System) {
    let now_seconds = model::clock::now().get() as f64 / 1_000.0;
    let workers = client_of_workers(system);
    let checked = async || {
        let metrics = Metrics::of(&workers).await;
        metrics.max("chat_journal_checked_timestamp_seconds")
    };
    eventually(REPLAY_TIMEOUT, checked, |time| *time >= Some(now_seconds)).await;
    note("the journal is replayed");
}

/// A client for the admin ports of the workers that check the journal.
fn client_of_workers(system: &System) -> Client {
    let addresses = system.cluster.addresses();
    let workers = system.cluster.members(&[Role::Messages]).into_iter();
    let admins = workers.map(|member| addresses.admins[member].clone());
    let admins = admins.collect();
    system.client.at(&Addresses {
        admins,
        ..addresses
    })
}

/// The old primary ends before its partition does, so the programs never reach it again.
async fn replace_old_primary(system: &mut System) {
    let old = system.mysql.replica();
    if system.mysql.nodes[old].is_running() {
        system.mysql.nodes[old].kill();
    }
    system.network.end_partition();
    system.mysql.rebuild_replica().await;
}

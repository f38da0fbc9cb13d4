//! One round: starts a system, causes one fault after the other under load, and checks the result.

use crate::check::check_round;
use crate::clients::{Clients, Recording};
use crate::schedule::{Fault, Setup};
use crate::settings::Settings;
use crate::system::System;
use crate::{mysql, note, rabbitmq, redis};
use rand::RngExt;
use rand::rngs::SmallRng;
use std::mem::ManuallyDrop;
use std::ops::Range;
use std::time::{Duration, Instant};
use testkit::replicated::mysql::Backup;
use testkit::seed::Seed;
use tokio::time::sleep;

/// The file in which a round leaves its `Outcome`.
pub(crate) const OUTCOME: &str = "outcome.json";
/// How long the clients run before the replica lags, and after a fault is healed.
const MARGIN: Duration = Duration::from_secs(1);

/// What a fault has done to the system.
pub(crate) struct Effects {
    /// From the moment at which the servers could serve again until the probe succeeded.
    pub(crate) recovery: Duration,
    /// See `Expectations` for both.
    pub(crate) database_is_behind: Option<Range<Instant>>,
    pub(crate) two_redis_primaries: Option<Range<Instant>>,
}

/// A fault that has happened.
pub(crate) struct Step {
    pub(crate) fault: Fault,
    pub(crate) effects: Effects,
    pub(crate) recording: Recording,
}

impl Effects {
    pub(crate) fn of(recovery: Duration) -> Self {
        note(&format!("recovered after {recovery:.1?}"));
        Self {
            recovery,
            database_is_behind: None,
            two_redis_primaries: None,
        }
    }
}

/// The faults of a round, and the random numbers for all that follows.
pub(crate) fn plan(settings: &Settings, round: u64) -> (Vec<Fault>, SmallRng) {
    let mut rng = Seed::of(settings.seed).rng(round);
    (Setup::of_round(round).faults(&settings.only, &mut rng), rng)
}

/// All files of the round are in the temporary directory, which the campaign has chosen.
pub(crate) async fn run(settings: &Settings) {
    let round = settings.round.expect("the campaign names the round");
    let (setup, dir) = (Setup::of_round(round), std::env::temp_dir());
    let (faults, mut rng) = plan(settings, round);
    note(&format!("round {round} starts: {setup:?}"));
    // Dropping it would delete the logs. Its processes end with the namespace of the round.
    let mut system = ManuallyDrop::new(System::start(setup, settings, &dir).await);
    let mut steps = Vec::new();
    for fault in faults {
        steps.push(step(&mut system, fault, settings.rate, Seed::of(rng.random())).await);
    }
    let outcome = check_round(&system, steps, &dir).await;
    let outcome = serde_json::to_string(&outcome).expect("it has only plain values");
    std::fs::write(dir.join(OUTCOME), outcome).expect("the directory can be written");
}

/// How long a fault lasts that no failover ends.
pub(crate) fn outage(rng: &mut SmallRng) -> Duration {
    Duration::from_millis(rng.random_range(2_000..8_000))
}

async fn step(system: &mut System, fault: Fault, rate: u32, seed: Seed) -> Step {
    note(&fault.name());
    let mut rng = seed.rng(u64::MAX);
    // The database goes back to before the applications of the clients, or to among their writes.
    let is_early = rng.random_bool(0.3);
    let mut backup = None;
    if is_early {
        backup = fall_behind(system, fault).await;
    }
    let clients = Clients::start(&system.client, rate, seed).await;
    sleep(MARGIN).await;
    if !is_early {
        backup = fall_behind(system, fault).await;
    }
    sleep(Duration::from_millis(rng.random_range(1_000..4_000))).await;
    let effects = match fault {
        Fault::Mysql(failure) => mysql::fail(system, failure, &mut rng).await,
        Fault::MysqlKilledDuringReplay => mysql::kill_during_replay(system, &mut rng).await,
        Fault::MysqlRestored => mysql::restore(system, &backup.expect("it was made")).await,
        Fault::Rabbitmq(failure) => rabbitmq::fail(system, failure, &mut rng).await,
        Fault::Redis(failure) => redis::fail(system, failure, &mut rng).await,
        Fault::RedisEmptied => redis::empty(system).await,
    };
    sleep(MARGIN).await;
    let recording = clients.stop().await;
    note(&format!(
        "healed; {} creates were accepted",
        recording.load.accepted()
    ));
    Step {
        fault,
        effects,
        recording,
    }
}

/// Lets the replica lag, or makes a backup, if the fault needs that.
async fn fall_behind(system: &System, fault: Fault) -> Option<Backup> {
    let lags = match fault {
        Fault::MysqlRestored => return Some(system.mysql.backup().await),
        Fault::Mysql(failure) => mysql::fails_over(failure, system.setup.replication),
        other => other == Fault::MysqlKilledDuringReplay,
    };
    if lags {
        system.mysql.hold_back_replication().await;
    }
    None
}

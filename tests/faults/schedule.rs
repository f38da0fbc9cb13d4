//! The kinds of faults, and which servers and faults a round has.

use rand::rngs::SmallRng;
use rand::seq::SliceRandom;
use testkit::replicated::mysql::Replication;

/// What happens to a primary or leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    Killed,
    Suspended,
    /// From the other nodes and from the programs.
    CutOff,
    CutFromPeers,
    CutFromPrograms,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    Mysql(Failure),
    /// The new primary is killed, too, while the journal is replayed.
    MysqlKilledDuringReplay,
    MysqlRestored,
    Rabbitmq(Failure),
    Redis(Failure),
    RedisEmptied,
}

/// How the servers of a round are replicated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Setup {
    pub(crate) replication: Replication,
    /// Otherwise Redis has Sentinels.
    pub(crate) has_redis_cluster: bool,
}

impl Failure {
    const ALL: [Self; 5] = [
        Self::Killed,
        Self::Suspended,
        Self::CutOff,
        Self::CutFromPeers,
        Self::CutFromPrograms,
    ];

    fn name(self) -> &'static str {
        match self {
            Self::Killed => "killed",
            Self::Suspended => "suspended",
            Self::CutOff => "cut-off",
            Self::CutFromPeers => "cut-from-peers",
            Self::CutFromPrograms => "cut-from-programs",
        }
    }
}

impl Fault {
    /// A round has these a second time. They destroy data, and are healed quickly.
    const REPEATED: [Self; 7] = [
        Self::Mysql(Failure::Killed),
        Self::MysqlRestored,
        Self::Rabbitmq(Failure::Killed),
        Self::Redis(Failure::Killed),
        Self::Redis(Failure::Suspended),
        Self::Redis(Failure::CutFromPeers),
        Self::RedisEmptied,
    ];

    pub(crate) fn all() -> Vec<Self> {
        [
            &Failure::ALL.map(Self::Mysql)[..],
            &[Self::MysqlKilledDuringReplay, Self::MysqlRestored],
            &Failure::ALL.map(Self::Rabbitmq),
            &Failure::ALL.map(Self::Redis),
            &[Self::RedisEmptied],
        ]
        .concat()
    }

    /// Panics if there is no such fault.
    pub(crate) fn named(name: &str) -> Self {
        let found = Self::all().into_iter().find(|fault| fault.name() == name);
        found.unwrap_or_else(|| {
            let names: Vec<String> = Self::all().into_iter().map(Self::name).collect();
            panic!("{name:?} is no fault: choose from {}", names.join(","))
        })
    }

    pub(crate) fn name(self) -> String {
        match self {
            Self::Mysql(failure) => format!("mysql-{}", failure.name()),
            Self::MysqlKilledDuringReplay => "mysql-killed-during-replay".to_owned(),
            Self::MysqlRestored => "mysql-restored".to_owned(),
            Self::Rabbitmq(failure) => format!("rabbitmq-{}", failure.name()),
            Self::Redis(failure) => format!("redis-{}", failure.name()),
            Self::RedisEmptied => "redis-emptied".to_owned(),
        }
    }

    /// The limit for the time from a new primary or leader until the system works again. It is
    /// longer if connections stay open and silent.
    pub(crate) fn recovery_limit_seconds(self) -> u64 {
        match self {
            Self::Mysql(failure) | Self::Rabbitmq(failure) | Self::Redis(failure)
                if failure != Failure::Killed =>
            {
                30
            }
            _ => 5,
        }
    }
}

impl Setup {
    /// The first two rounds have each kind of server, and the first four each combination.
    pub(crate) fn of_round(round: u64) -> Self {
        let replication = if round % 2 == 1 {
            Replication::Asynchronous
        } else {
            Replication::SemiSynchronous
        };
        Self {
            replication,
            has_redis_cluster: round % 4 >= 2,
        }
    }

    /// How the server that has this fault is replicated.
    pub(crate) fn describe(self, fault: Fault) -> &'static str {
        match fault {
            Fault::Rabbitmq(_) => "three nodes",
            Fault::Redis(_) | Fault::RedisEmptied if self.has_redis_cluster => "cluster mode",
            Fault::Redis(_) | Fault::RedisEmptied => "Sentinel",
            _ if self.replication == Replication::Asynchronous => "asynchronous",
            _ => "semi-synchronous",
        }
    }

    /// The faults of a round: those in `only`, or else all in a random order.
    pub(crate) fn faults(self, only: &[Fault], rng: &mut SmallRng) -> Vec<Fault> {
        let mut faults = only.to_vec();
        if faults.is_empty() {
            faults = [&Fault::all()[..], &Fault::REPEATED].concat();
            faults.shuffle(rng);
        }
        // After a failover that loses nothing, there is no replay.
        if self.replication == Replication::SemiSynchronous {
            faults.retain(|fault| *fault != Fault::MysqlKilledDuringReplay);
        }
        faults
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use testkit::repository::repository;
    use testkit::seed::Seed;

    #[test]
    fn two_rounds_cause_every_fault_on_every_kind_of_server() {
        let rows = |rounds: std::ops::RangeInclusive<u64>| -> BTreeSet<_> {
            let rows = rounds.map(Setup::of_round).flat_map(|setup| {
                let faults = setup.faults(&[], &mut Seed::of(1).rng(0)).into_iter();
                faults.map(move |fault| (fault.name(), setup.describe(fault)))
            });
            rows.collect()
        };
        assert_eq!(rows(1..=2).len(), 30);
        assert_eq!(rows(1..=2), rows(1..=8));
    }

    #[test]
    fn the_page_describes_every_fault_under_its_name() {
        let page = std::fs::read_to_string(repository("docs/faults.md")).unwrap();
        for fault in Fault::all() {
            let name = fault.name();
            assert_eq!(Fault::named(&name), fault);
            assert!(
                page.contains(&format!("| `{name}` | ")),
                "{name} is missing"
            );
        }
    }
}

//! The faults of Redis, with Sentinel or in cluster mode. A replica takes over by itself.

use crate::note;
use crate::round::{Effects, outage};
use crate::schedule::{Failure, Setup};
use crate::system::System;
use futures::future::join_all;
use rand::rngs::SmallRng;
use std::time::{Duration, Instant};
use testkit::eventually::eventually;
use testkit::private_server::PrivateServer;
use testkit::replicated::redis::{RedisCluster, RedisSentinel, run, send};
use tokio::time::sleep;

const FAILOVER_TIMEOUT: Duration = Duration::from_secs(120);

pub(crate) enum Redis {
    Cluster(RedisCluster),
    Sentinel(RedisSentinel),
}

pub(crate) async fn fail(system: &mut System, failure: Failure, rng: &mut SmallRng) -> Effects {
    let System {
        redis,
        network,
        probe,
        ..
    } = system;
    let victim = redis.busiest_primary().await;
    note(&format!("redis-{victim} is {failure:?}"));
    let start = Instant::now();
    network.fail(redis.node(victim), failure);
    if failure == Failure::CutFromPrograms {
        sleep(outage(rng)).await;
        network.end_partition();
        return Effects::of(probe.time_to_recover().await);
    }
    eventually(FAILOVER_TIMEOUT, || redis.has_replaced(victim), |has| *has).await;
    note("there is a new primary");
    let mut effects = Effects::of(probe.time_to_recover().await);
    network.heal(redis.node(victim)).await;
    redis.wait_until_healthy().await;
    if failure != Failure::Killed {
        effects.two_redis_primaries = Some(start..Instant::now());
    }
    effects
}

pub(crate) async fn empty(system: &System) -> Effects {
    match &system.redis {
        Redis::Cluster(cluster) => cluster.flush().await,
        Redis::Sentinel(group) => group.flush().await,
    }
    Effects::of(system.probe.time_to_recover().await)
}

impl Redis {
    pub(crate) async fn start(setup: Setup) -> Option<Self> {
        if setup.has_redis_cluster {
            return RedisCluster::start().await.map(Self::Cluster);
        }
        let group = RedisSentinel::start().await?;
        // Otherwise an old primary that returns stays one for 20 s.
        let periods = [
            "SENTINEL",
            "DEBUG",
            "INFO-PERIOD",
            "1000",
            "PUBLISH-PERIOD",
            "1000",
        ];
        for sentinel in &group.sentinels {
            run(sentinel, &periods).await;
        }
        Some(Self::Sentinel(group))
    }

    pub(crate) fn url(&self) -> String {
        match self {
            Self::Cluster(cluster) => cluster.url(),
            Self::Sentinel(group) => group.url(),
        }
    }

    /// The primaries and their replicas.
    pub(crate) fn nodes(&self) -> &[PrivateServer] {
        match self {
            Self::Cluster(cluster) => &cluster.nodes,
            Self::Sentinel(group) => &group.nodes,
        }
    }

    pub(crate) fn sentinels(&self) -> &[PrivateServer] {
        match self {
            Self::Cluster(_) => &[],
            Self::Sentinel(group) => &group.sentinels,
        }
    }

    fn node(&mut self, index: usize) -> &mut PrivateServer {
        match self {
            Self::Cluster(cluster) => &mut cluster.nodes[index],
            Self::Sentinel(group) => &mut group.nodes[index],
        }
    }

    async fn wait_until_healthy(&self) {
        match self {
            Self::Cluster(cluster) => cluster.wait_until_healthy().await,
            Self::Sentinel(group) => group.wait_until_healthy().await,
        }
    }

    /// In cluster mode, the clients may use only some of the primaries.
    async fn busiest_primary(&self) -> usize {
        let mut rates = Vec::new();
        for (index, node) in self.nodes().iter().enumerate() {
            if is_primary(node).await {
                let rate = info(node, "instantaneous_ops_per_sec").await;
                rates.push((rate.and_then(|rate| rate.parse::<u64>().ok()), index));
            }
        }
        rates.into_iter().max().expect("there is a primary").1
    }

    /// Whether there are enough primaries without this node. Each primary has one replica.
    async fn has_replaced(&self, victim: usize) -> bool {
        let others = self.nodes().iter().enumerate();
        let others = others.filter(|(index, _)| *index != victim);
        let roles = join_all(others.map(|(_, node)| is_primary(node))).await;
        roles.into_iter().filter(|is| *is).count() >= self.nodes().len() / 2
    }
}

async fn is_primary(node: &PrivateServer) -> bool {
    info(node, "role").await.as_deref() == Some("master")
}

/// A field of `INFO`. `None` if the node does not answer.
async fn info(node: &PrivateServer, field: &str) -> Option<String> {
    let info: String = send(node, &["INFO"]).await.ok()?;
    let mut fields = info.lines().filter_map(|line| line.split_once(':'));
    let (_, value) = fields.find(|(name, _)| *name == field)?;
    Some(value.to_owned())
}

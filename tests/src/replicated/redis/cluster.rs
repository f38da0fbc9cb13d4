//! Redis in cluster mode: three primaries with a replica each.

use super::{TIMEOUT, is_replicating, port, run, send, start_nodes, url_of};
use crate::eventually::eventually;
use crate::private_server::PrivateServer;
use crate::servers::REDIS;
use futures::future::join_all;

/// The first and the last slot of each shard, until a test moves slots.
const SHARDS: [(u16, u16); 3] = [(0, 5460), (5461, 10922), (10923, 16383)];

/// A primary counts as failed after two seconds. Meanwhile the other shards keep serving.
const ARGUMENTS: &[&str] = &[
    "--cluster-enabled yes",
    "--cluster-node-timeout 2000",
    "--cluster-require-full-coverage no",
    "--cluster-replica-validity-factor 0",
    "--cluster-allow-replica-migration no",
    "--repl-diskless-sync-delay 0",
];

pub struct RedisCluster {
    /// At first, nodes 0 to 2 are the primaries, and nodes 3 to 5 their replicas.
    pub nodes: Vec<PrivateServer>,
}

/// A line of `CLUSTER NODES`.
#[derive(Debug)]
struct Member {
    port: String,
    epoch: u64,
    slots: Vec<(u16, u16)>,
}

impl RedisCluster {
    /// Returns once it is healthy. `None`, with a printed notice, if tests have no servers.
    pub async fn start() -> Option<Self> {
        let nodes = start_nodes(2 * SHARDS.len(), ARGUMENTS).await?;
        for (index, (node, (first, last))) in nodes.iter().zip(SHARDS).enumerate() {
            let (first, last) = (first.to_string(), last.to_string());
            run(node, &["CLUSTER", "ADDSLOTSRANGE", &first, &last]).await;
            let epoch = (index + 1).to_string();
            run(node, &["CLUSTER", "SET-CONFIG-EPOCH", &epoch]).await;
        }
        // Each pair meets, which is faster than waiting for gossip.
        for (index, node) in nodes.iter().enumerate() {
            let bus = send(node, &["CONFIG", "GET", "cluster-port"]).await;
            let (_, bus): (String, String) = bus.expect("the node answers");
            let port = port(node, REDIS);
            for other in &nodes[..index] {
                run(other, &["CLUSTER", "MEET", "127.0.0.1", &port, &bus]).await;
            }
        }
        let cluster = Self { nodes };
        for (primary, replica) in cluster.nodes[SHARDS.len()..].iter().enumerate() {
            let replicate = ["CLUSTER", "REPLICATE", &cluster.id(primary).await];
            eventually(TIMEOUT, || send::<()>(replica, &replicate), Result::is_ok)
                .await
                .expect("it is `Ok`");
        }
        cluster.wait_until_healthy().await;
        Some(cluster)
    }

    /// `CHAT_REDIS_URL`, with the addresses of all nodes.
    pub fn url(&self) -> String {
        url_of(&self.nodes, REDIS)
    }

    /// The name of a node in commands.
    pub async fn id(&self, node: usize) -> String {
        let id = send(&self.nodes[node], &["CLUSTER", "MYID"]).await;
        id.expect("the node answers")
    }

    /// The index of the node that serves `slot`, by the newest claim that any node knows. A failed
    /// primary counts until its replica has taken over.
    pub async fn primary_of(&self, slot: u16) -> usize {
        self.owner(&self.members().await, slot)
    }

    /// The index of the primary of each shard, as `primary_of` finds it.
    pub async fn primaries(&self) -> [usize; 3] {
        let members = self.members().await;
        SHARDS.map(|(first, _)| self.owner(&members, first))
    }

    /// Waits until all nodes run and serve, and each primary has a replica that can take over.
    pub async fn wait_until_healthy(&self) {
        eventually(TIMEOUT, || self.is_healthy(), |is_healthy| *is_healthy).await;
    }

    /// Deletes the keys on all primaries.
    pub async fn flush(&self) {
        for primary in self.primaries().await {
            run(&self.nodes[primary], &["FLUSHALL"]).await;
        }
    }

    /// The first step of moving a slot between two primaries.
    pub async fn begin_move(&self, slot: u16, from: usize, to: usize) {
        let slot = slot.to_string();
        for (node, state, other) in [(to, "IMPORTING", from), (from, "MIGRATING", to)] {
            let other = self.id(other).await;
            run(
                &self.nodes[node],
                &["CLUSTER", "SETSLOT", &slot, state, &other],
            )
            .await;
        }
    }

    /// The second step: moves all keys, a few at a time.
    pub async fn move_keys(&self, slot: u16, from: usize, to: usize) {
        let (slot, port) = (slot.to_string(), port(&self.nodes[to], REDIS));
        loop {
            let keys = send(
                &self.nodes[from],
                &["CLUSTER", "GETKEYSINSLOT", &slot, "100"],
            )
            .await;
            let keys: Vec<String> = keys.expect("the node answers");
            if keys.is_empty() {
                return;
            }
            let mut migrate = vec!["MIGRATE", "127.0.0.1", &port, "", "0", "60000", "KEYS"];
            migrate.extend(keys.iter().map(String::as_str));
            run(&self.nodes[from], &migrate).await;
        }
    }

    /// The last step.
    pub async fn end_move(&self, slot: u16, from: usize, to: usize) {
        let (slot, owner) = (slot.to_string(), self.id(to).await);
        for node in [to, from] {
            run(
                &self.nodes[node],
                &["CLUSTER", "SETSLOT", &slot, "NODE", &owner],
            )
            .await;
        }
    }

    async fn is_healthy(&self) -> bool {
        let is_healthy = async |node| {
            let info = send::<String>(node, &["CLUSTER", "INFO"]).await;
            let members = send::<String>(node, &["CLUSTER", "NODES"]).await;
            let members = members.unwrap_or_default();
            info.is_ok_and(|info| info.contains("cluster_state:ok"))
                && members.matches("slave").count() == SHARDS.len()
                && !members.contains("fail")
        };
        let healthy = join_all(self.nodes.iter().map(is_healthy)).await;
        !healthy.contains(&false) && is_replicating(&self.nodes, SHARDS.len()).await
    }

    /// What all nodes that answer know about each node.
    async fn members(&self) -> Vec<Member> {
        let asked = self
            .nodes
            .iter()
            .map(|node| send(node, &["CLUSTER", "NODES"]));
        let lists: Vec<String> = join_all(asked).await.into_iter().flatten().collect();
        let lines = lists.iter().flat_map(|list| list.lines());
        lines.filter_map(Member::parse).collect()
    }

    fn owner(&self, members: &[Member], slot: u16) -> usize {
        let owners = members.iter().filter(|member| {
            let mut slots = member.slots.iter();
            slots.any(|(first, last)| (*first..=*last).contains(&slot))
        });
        let owner = owners.max_by_key(|member| member.epoch);
        let owner = owner.expect("a node knows who serves the slot");
        let mut nodes = self.nodes.iter();
        let index = nodes.position(|node| port(node, REDIS) == owner.port);
        index.expect("the owner is one of the nodes")
    }
}

impl Member {
    fn parse(line: &str) -> Option<Self> {
        let words: Vec<&str> = line.split(' ').collect();
        let (_, port) = words.get(1)?.split_once('@')?.0.rsplit_once(':')?;
        let range = |word: &&str| {
            let (first, last) = word.split_once('-').unwrap_or((word, word));
            Some((first.parse().ok()?, last.parse().ok()?))
        };
        Some(Self {
            port: port.to_owned(),
            epoch: words.get(6)?.parse().ok()?,
            slots: words.get(8..)?.iter().filter_map(range).collect(),
        })
    }
}

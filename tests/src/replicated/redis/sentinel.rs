//! A primary, its replica, and three Sentinels that monitor them.

use super::{TIMEOUT, is_replicating, port, run, send, start_nodes, url_of};
use crate::eventually::eventually;
use crate::private_server::PrivateServer;
use crate::servers::{REDIS, REDIS_TLS};
use futures::future::join_all;
use std::collections::HashMap;

type Fields = HashMap<String, String>;

pub struct RedisSentinel {
    /// At first, node 0 is the primary.
    pub nodes: Vec<PrivateServer>,
    pub sentinels: Vec<PrivateServer>,
    /// `REDIS` or `REDIS_TLS`: the addresses by which the servers know each other.
    addresses: &'static str,
}

impl RedisSentinel {
    /// The name under which the Sentinels monitor the primary.
    pub const NAME: &str = "chat";

    /// Returns once the group is healthy. `None`, with a printed notice, if tests have no servers.
    pub async fn start() -> Option<Self> {
        let (nodes, sentinels) = tokio::join!(
            start_nodes(2, &["--repl-diskless-sync-delay 0"]),
            start_nodes(3, &["--sentinel"]),
        );
        Some(Self::form(nodes?, sentinels?, REDIS).await)
    }

    /// The same, but all connections use TLS.
    pub async fn start_with_tls() -> Option<Self> {
        let (nodes, sentinels) = tokio::join!(
            start_nodes(
                2,
                &["--repl-diskless-sync-delay 0", "--tls-replication yes"]
            ),
            start_nodes(3, &["--sentinel", "--tls-replication yes"]),
        );
        Some(Self::form(nodes?, sentinels?, REDIS_TLS).await)
    }

    async fn form(
        nodes: Vec<PrivateServer>,
        sentinels: Vec<PrivateServer>,
        addresses: &'static str,
    ) -> Self {
        let port = port(&nodes[0], addresses);
        run(&nodes[1], &["REPLICAOF", "127.0.0.1", &port]).await;
        // A Sentinel asks for replicas at once, and then only every ten seconds.
        eventually(TIMEOUT, || is_replicating(&nodes, 1), |is| *is).await;
        for sentinel in &sentinels {
            run(
                sentinel,
                &["SENTINEL", "MONITOR", Self::NAME, "127.0.0.1", &port, "2"],
            )
            .await;
            for (name, ms) in [
                ("down-after-milliseconds", "2000"),
                ("failover-timeout", "5000"),
            ] {
                run(sentinel, &["SENTINEL", "SET", Self::NAME, name, ms]).await;
            }
        }
        let group = Self {
            nodes,
            sentinels,
            addresses,
        };
        group.wait_until_healthy().await;
        group
    }

    /// `CHAT_REDIS_URL`, with the addresses of all Sentinels.
    pub fn url(&self) -> String {
        let sentinels = url_of(&self.sentinels, self.addresses);
        format!("{sentinels}?sentinel_master={}", Self::NAME)
    }

    /// The index of the primary, by the newest configuration that any Sentinel knows. A failed
    /// primary counts until its replica has taken over.
    pub async fn primary(&self) -> usize {
        let view = async |sentinel| {
            let master: Fields = ask(sentinel, "MASTER").await?;
            let epoch: u64 = master.get("config-epoch")?.parse().ok()?;
            let (_, port): (String, String) = ask(sentinel, "GET-MASTER-ADDR-BY-NAME").await?;
            Some((epoch, port))
        };
        let views = join_all(self.sentinels.iter().map(view)).await;
        let (_, newest) = views
            .into_iter()
            .flatten()
            .max()
            .expect("a Sentinel answers");
        let mut nodes = self.nodes.iter();
        let index = nodes.position(|node| port(node, self.addresses) == newest);
        index.expect("the primary is one of the nodes")
    }

    /// Waits until all servers run, and each Sentinel knows the others and a replica that can take
    /// over. An old primary that returns becomes a replica only after about ten seconds.
    pub async fn wait_until_healthy(&self) {
        eventually(TIMEOUT, || self.is_healthy(), |is_healthy| *is_healthy).await;
    }

    /// Deletes all keys.
    pub async fn flush(&self) {
        run(&self.nodes[self.primary().await], &["FLUSHALL"]).await;
    }

    async fn is_healthy(&self) -> bool {
        let is_healthy = async |sentinel| {
            let master: Fields = ask(sentinel, "MASTER").await?;
            let replicas: Vec<Fields> = ask(sentinel, "REPLICAS").await?;
            let others: Vec<Fields> = ask(sentinel, "SENTINELS").await?;
            Some(
                master["flags"] == "master"
                    && replicas.len() == 1
                    && replicas[0]["flags"] == "slave"
                    && replicas[0]["master-link-status"] == "ok"
                    && others.len() == 2
                    && others.iter().all(|other| other["flags"] == "sentinel"),
            )
        };
        let healthy = join_all(self.sentinels.iter().map(is_healthy)).await;
        healthy.iter().all(|is| *is == Some(true)) && is_replicating(&self.nodes, 1).await
    }
}

async fn ask<T: redis::FromRedisValue>(sentinel: &PrivateServer, question: &str) -> Option<T> {
    let words = ["SENTINEL", question, RedisSentinel::NAME];
    send(sentinel, &words).await.ok()
}

//! Finds out what the URL leads to, and which nodes are the primaries now.

use super::connection::Connection;
use super::errors::{describe, summarize};
use super::sentinels::Sentinels;
use super::topology::{SlotRange, Topology};
use super::url::{Address, RedisUrl};
use ::redis::{ErrorKind, ServerErrorKind, Value};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use model::clock;
use parking_lot::Mutex;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// If a node has not answered after this time, the next one is asked too.
const STAGGER: Duration = Duration::from_millis(50);

pub(super) struct Discovery {
    url: RedisUrl,
    sentinels: Option<Sentinels>,
    connections: Mutex<HashMap<Address, Arc<Connection>>>,
}

impl Discovery {
    pub(super) fn new(url: RedisUrl) -> Self {
        let sentinels = url.sentinel.as_ref();
        Self {
            sentinels: sentinels.map(|settings| Sentinels::new(&url, settings)),
            url,
            connections: Mutex::default(),
        }
    }

    /// The one connection to this node.
    pub(super) fn connection(&self, address: &Address) -> Arc<Connection> {
        let new = || Arc::new(Connection::new(&self.url.login, address.clone()));
        let mut connections = self.connections.lock();
        connections
            .entry(address.clone())
            .or_insert_with(new)
            .clone()
    }

    /// The error names a node, and says what to do.
    pub(super) async fn discover(&self, known: Option<&Topology>) -> Result<Topology, String> {
        let topology = match &self.sentinels {
            Some(sentinels) => Topology::Sentinel(self.connection(&sentinels.primary().await?)),
            None => self.ask_any(known.map_or(&[], Topology::nodes)).await?,
        };
        let mut connections = self.connections.lock();
        connections
            .retain(|node, _| topology.nodes().contains(node) || self.url.hosts.contains(node));
        Ok(topology)
    }

    /// Asks the hosts of the URL too, because all known nodes may have got other addresses. The
    /// order is random, so that a node with an outdated view is not asked again and again.
    async fn ask_any(&self, known: &[Address]) -> Result<Topology, String> {
        let nodes: BTreeSet<&Address> = known.iter().chain(&self.url.hosts).collect();
        let mut nodes = Vec::from_iter(nodes);
        nodes.sort_by_cached_key(|_| clock::random_u64());
        let mut answers = FuturesUnordered::new();
        for (node, place) in nodes.into_iter().zip(0..) {
            answers.push(async move {
                if place > 0 {
                    sleep(STAGGER * place).await;
                }
                self.ask(self.connection(node)).await
            });
        }
        let mut errors = BTreeSet::new();
        while let Some(answer) = answers.next().await {
            match answer {
                Ok(topology) => return Ok(topology),
                Err(error) => errors.insert(error),
            };
        }
        Err(summarize(errors))
    }

    async fn ask(&self, node: Arc<Connection>) -> Result<Topology, String> {
        let info = match node.read(::redis::cmd("INFO").arg("server")).await {
            Ok(info) => info,
            // `RedisServer::ready` explains why the account needs this permission.
            Err(error) if error.kind() == ErrorKind::Server(ServerErrorKind::NoPerm) => {
                String::new()
            }
            Err(error) => return Err(describe(&node, &error)),
        };
        match mode(&info) {
            Some("cluster") => self.ask_for_slots(&node).await,
            Some("sentinel") => Err(format!(
                "{node}: it is a Sentinel; add ?sentinel_master=NAME to CHAT_REDIS_URL"
            )),
            _ if self.url.hosts == std::slice::from_ref(&node.address) => {
                Ok(Topology::Single(node))
            }
            _ => Err(format!(
                "{node}: it is not in cluster mode; CHAT_REDIS_URL must name one primary, nodes of a cluster, or Sentinels"
            )),
        }
    }

    async fn ask_for_slots(&self, node: &Connection) -> Result<Topology, String> {
        let entries = node.read(::redis::cmd("CLUSTER").arg("SLOTS")).await;
        let entries: Vec<Value> = entries.map_err(|error| describe(node, &error))?;
        let (host, _) = &node.address;
        let (mut primaries, mut nodes) = (Vec::new(), BTreeSet::new());
        for entry in &entries {
            let range = entry
                .as_sequence()
                .and_then(|entry| SlotRange::parse(entry, host));
            let range =
                range.ok_or_else(|| format!("{node}: its answer to CLUSTER SLOTS is not valid"))?;
            primaries.push((range.slots, self.connection(&range.primary)));
            nodes.insert(range.primary);
            nodes.extend(range.replicas);
        }
        if primaries.is_empty() {
            return Err(format!(
                "{node}: its cluster has no slots; form it with redis-cli --cluster create"
            ));
        }
        let nodes = Vec::from_iter(nodes);
        Ok(Topology::Cluster { primaries, nodes })
    }
}

/// The mode in an answer to `INFO server`. Valkey has its own name for the field.
fn mode(info: &str) -> Option<&str> {
    let mut fields = info.lines().filter_map(|line| line.split_once(':'));
    let (_, mode) = fields.find(|(name, _)| ["redis_mode", "server_mode"].contains(name))?;
    Some(mode)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mode_of_redis_and_of_valkey_is_recognized() {
        assert_eq!(mode("# Server\r\nredis_mode:cluster\r\n"), Some("cluster"));
        assert_eq!(
            mode("os:Linux\r\nserver_mode:sentinel\r\n"),
            Some("sentinel")
        );
        assert_eq!(mode(""), None);
    }
}

//! Redis with replicas that take over by themselves: in cluster mode, and with Sentinel.
//!
//! Each node is a `PrivateServer`. A node that is started again or resumed rejoins by itself.
//! Clients learn the addresses of the nodes from the servers, so they bypass a proxy in the URL.

mod cluster;
mod sentinel;

pub use cluster::RedisCluster;
pub use sentinel::RedisSentinel;

use crate::private_server::PrivateServer;
use crate::servers::{REDIS, REDIS_TLS};
use futures::future::join_all;
use redis::{AsyncConnectionConfig, FromRedisValue, RedisResult};
use std::time::Duration;

/// How long a group may take to form or to recover.
const TIMEOUT: Duration = Duration::from_secs(120);
/// A node that takes longer to answer counts as unavailable.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// Sends a command to one node.
pub async fn send<T: FromRedisValue>(node: &PrivateServer, words: &[&str]) -> RedisResult<T> {
    let client = redis::Client::open(node.address(REDIS))?;
    let config = AsyncConnectionConfig::new()
        .set_connection_timeout(Some(ANSWER_TIMEOUT))
        .set_response_timeout(Some(ANSWER_TIMEOUT));
    let connecting = client.get_multiplexed_async_connection_with_config(&config);
    let mut connection = connecting.await?;
    let mut command = redis::cmd(words[0]);
    command.arg(&words[1..]).query_async(&mut connection).await
}

/// Sends a command that has to succeed.
pub async fn run(node: &PrivateServer, words: &[&str]) {
    let result = send::<redis::Value>(node, words).await;
    result.unwrap_or_else(|error| panic!("{words:?}: {error}"));
}

async fn start_nodes(
    count: usize,
    arguments: &'static [&'static str],
) -> Option<Vec<PrivateServer>> {
    let nodes = (0..count).map(|_| PrivateServer::start_with(REDIS, arguments));
    join_all(nodes).await.into_iter().collect()
}

/// The port of the address `name`, which is `REDIS` or `REDIS_TLS`.
fn port(node: &PrivateServer, name: &str) -> String {
    let address = node.address(name);
    let (_, port) = address.rsplit_once(':').expect("an address has a port");
    port.to_owned()
}

/// A URL with the addresses of all these nodes.
fn url_of(nodes: &[PrivateServer], name: &str) -> String {
    let scheme = if name == REDIS_TLS { "rediss" } else { "redis" };
    let host = |node| format!("127.0.0.1:{}", port(node, name));
    let hosts: Vec<_> = nodes.iter().map(host).collect();
    format!("{scheme}://{}", hosts.join(","))
}

/// Whether `primaries` of the nodes are primaries, and all others are replicas that follow one.
async fn is_replicating(nodes: &[PrivateServer], primaries: usize) -> bool {
    let states = join_all(
        nodes
            .iter()
            .map(|node| send(node, &["INFO", "replication"])),
    )
    .await;
    let states: Vec<String> = states.into_iter().flatten().collect();
    let count = |line| states.iter().filter(|state| state.contains(line)).count();
    count("role:master") == primaries && count("master_link_status:up") == nodes.len() - primaries
}

//! A cluster of three RabbitMQ nodes, which pauses a minority.

use crate::eventually::eventually;
use crate::http::http;
use crate::private_server::PrivateServer;
use crate::proxy::host_and_port;
use crate::servers::{RABBITMQ, RABBITMQ_MANAGEMENT};
use crate::skip::OFFLINE;
use crate::url::encoded;
use futures::future::{join_all, select_ok};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

/// The addresses at which the nodes reach each other. Clients connect to 127.0.0.1.
const ADDRESSES: [&str; 3] = ["127.0.0.2", "127.0.0.3", "127.0.0.4"];
/// A node answers only when it has heard from all others, or has given them up.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const TIMEOUT: Duration = Duration::from_secs(180);

pub struct RabbitCluster {
    pub nodes: Vec<PrivateServer>,
    /// Reserves the port at which the nodes reach each other.
    _port: TempDir,
}

#[derive(Debug, Deserialize)]
struct Node {
    running: bool,
    #[serde(default)]
    partitions: Vec<String>,
}

#[derive(Debug, Deserialize)]
struct Queue {
    leader: Option<String>,
    #[serde(default)]
    members: Vec<String>,
    #[serde(default)]
    online: Vec<String>,
}

impl RabbitCluster {
    /// `None`, with a printed notice, if tests have no servers.
    pub async fn start() -> Option<Self> {
        let cluster = Self::start_apart().await?;
        cluster.join().await;
        Some(cluster)
    }

    /// Starts nodes that are no cluster until `join`, which keeps the data of the first.
    pub async fn start_apart() -> Option<Self> {
        let reservation = tempfile::tempdir().expect("a directory");
        let mut reserve = Command::new(format!("{OFFLINE}/ports"));
        let reserved = reserve.arg(reservation.path()).arg("1").output();
        let port = reserved.expect("`ports` runs").stdout;
        let port = String::from_utf8_lossy(&port);
        let start = async |address| {
            let arguments = [port.trim(), address];
            PrivateServer::start_with(RABBITMQ, &arguments).await
        };
        let nodes = join_all(ADDRESSES.map(start)).await;
        Some(Self {
            nodes: nodes.into_iter().collect::<Option<_>>()?,
            _port: reservation,
        })
    }

    /// Lets the other nodes join the first.
    pub async fn join(&self) {
        for node in &self.nodes[1..] {
            node.client(&["rabbitmqctl", "stop_app"]);
            node.client(&["rabbitmqctl", "join_cluster", &Self::node_name(0)]);
            node.client(&["rabbitmqctl", "start_app"]);
        }
        self.wait_until_healthy().await;
    }

    /// The URL for the programs, with the addresses of all nodes and without a virtual host.
    pub fn url(&self) -> String {
        self.url_of_all(RABBITMQ)
    }

    /// The same for the management API.
    pub fn management_url(&self) -> String {
        self.url_of_all(RABBITMQ_MANAGEMENT)
    }

    /// What RabbitMQ calls the node with this index.
    pub fn node_name(node: usize) -> String {
        format!("rabbit@{}", ADDRESSES[node])
    }

    /// The index of the node that leads a quorum queue or a stream, according to the first node
    /// that knows a leader. RabbitMQ reports a new leader some seconds late.
    pub async fn leader(&self, vhost: &str, queue: &str) -> usize {
        let path = format!("queues/{}/{queue}", encoded(vhost));
        let ask = async |node| {
            let queue: Queue = self.get(node, &path).await.ok_or(())?;
            let leads = |node: &usize| queue.leader == Some(Self::node_name(*node));
            (0..ADDRESSES.len()).find(leads).ok_or(())
        };
        let ask_all = async || {
            let answers = (0..ADDRESSES.len()).map(|node| Box::pin(ask(node)));
            select_ok(answers).await.ok().map(|(leader, _)| leader)
        };
        let leader = eventually(TIMEOUT, ask_all, Option::is_some).await;
        leader.expect("there is a leader")
    }

    /// Starts the nodes that were killed, and waits until the cluster is healthy.
    pub async fn start_killed_nodes(&mut self) {
        let killed = self.nodes.iter_mut().filter(|node| !node.is_running());
        join_all(killed.map(PrivateServer::start_again)).await;
        self.wait_until_healthy().await;
    }

    /// Returns once each node sees all others, and all members of all queues are online.
    pub async fn wait_until_healthy(&self) {
        for node in 0..ADDRESSES.len() {
            let nodes = || self.get::<Vec<Node>>(node, "nodes?columns=running,partitions");
            let works = |node: &&Node| node.running && node.partitions.is_empty();
            eventually(TIMEOUT, nodes, |nodes| {
                nodes.iter().flatten().filter(works).count() == ADDRESSES.len()
            })
            .await;
        }
        let queues = || self.get::<Vec<Queue>>(0, "queues?columns=name,members,online");
        let is_complete = |queue: &Queue| queue.online.len() == queue.members.len();
        eventually(TIMEOUT, queues, |queues| {
            let queues = queues.as_ref();
            queues.is_some_and(|queues| queues.iter().all(is_complete))
        })
        .await;
    }

    fn url_of_all(&self, name: &str) -> String {
        let urls: Vec<_> = self.nodes.iter().map(|node| node.address(name)).collect();
        let hosts: Vec<_> = urls.iter().map(|url| host_and_port(url)).collect();
        urls[0].replace(hosts[0], &hosts.join(","))
    }

    /// `None` if the management API of this node does not answer.
    async fn get<T: DeserializeOwned>(&self, node: usize, path: &str) -> Option<T> {
        let url = self.nodes[node].address(RABBITMQ_MANAGEMENT);
        let request = http().get(format!("{url}/api/{path}"));
        let response = request.timeout(REQUEST_TIMEOUT).send().await.ok()?;
        response.error_for_status().ok()?.json().await.ok()
    }
}

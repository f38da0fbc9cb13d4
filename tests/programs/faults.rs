//! Every server of a cluster fails in several ways, one fault after the other in random order,
//! while clients use the cluster. At the end, the checker verifies the recorded history.

use crate::cluster::check_cluster;
use crate::deliveries::wait_until_empty;
use crate::under_load::{CLIENTS, PAUSE, Writers, summary};
use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;
use sqlx::{Connection, Executor, MySqlConnection};
use std::time::{Duration, Instant};
use testkit::client::Client;
use testkit::cluster::{Cluster, PrivateServers, Size as Processes};
use testkit::load::Load;
use testkit::private_server::PrivateServer;
use testkit::queues::Queues;
use testkit::seed::Seed;
use testkit::servers::MYSQL;

const TWO_OF_EACH: Processes = Processes {
    apis: 2,
    workers: 2,
};
/// Creates that must be accepted before and after each fault.
const CREATES_BETWEEN_FAULTS: u64 = 150;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    RedisFlushed,
    RedisReplacedByEmptyOne,
    RedisRestoredFromOlderCopy,
    RedisUnavailable,
    RedisSuspended,
    BrokerKilled,
    BrokerSuspended,
    ExchangesDeleted,
    QueuesDeleted,
    DatabaseKilled,
    DatabaseReadOnly,
    DatabaseSuspended,
    SearchUnavailable,
    IndexDeleted,
}

/// At least one fault of each server.
const SHORT_TEST_FAULTS: [Fault; 5] = [
    Fault::RedisReplacedByEmptyOne,
    Fault::BrokerKilled,
    Fault::DatabaseKilled,
    Fault::SearchUnavailable,
    Fault::IndexDeleted,
];
pub(crate) const ALL_FAULTS: [Fault; 14] = [
    Fault::RedisFlushed,
    Fault::RedisReplacedByEmptyOne,
    Fault::RedisRestoredFromOlderCopy,
    Fault::RedisUnavailable,
    Fault::RedisSuspended,
    Fault::BrokerKilled,
    Fault::BrokerSuspended,
    Fault::ExchangesDeleted,
    Fault::QueuesDeleted,
    Fault::DatabaseKilled,
    Fault::DatabaseReadOnly,
    Fault::DatabaseSuspended,
    Fault::SearchUnavailable,
    Fault::IndexDeleted,
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failure_of_every_server_under_load_breaks_no_promise() {
    run_with_faults(&SHORT_TEST_FAULTS).await;
}

#[expect(
    clippy::print_stdout,
    reason = "people read how far a long test has come"
)]
pub(crate) async fn run_with_faults(faults: &[Fault]) {
    let seed = Seed::of_this_run();
    let mut rng = seed.rng(u64::from(CLIENTS));
    let started = Instant::now();
    let Some(servers) = PrivateServers::start().await else {
        return;
    };
    let mut system = ClusterOnOwnServers::start(servers, seed).await;
    println!("everything runs after {:?}", started.elapsed());
    let mut faults = faults.to_vec();
    faults.shuffle(&mut rng);
    for fault in faults {
        system
            .writers
            .wait_for_more_creates(CREATES_BETWEEN_FAULTS)
            .await;
        let since = Instant::now();
        system.cause(fault, &mut rng).await;
        // Creates are accepted again, by the same processes: none of them was restarted.
        system
            .writers
            .wait_for_more_creates(CREATES_BETWEEN_FAULTS)
            .await;
        println!("{fault:?}: {:?}", since.elapsed());
    }
    system.writers.load.end();
    let history = system.writers.finish().await;
    println!("{:?}: {}", started.elapsed(), summary(&history));
    let client = system.client.at(&system.cluster.addresses());
    check_cluster(&system.cluster, &client, &history, seed).await;
    println!("checked after {:?}", started.elapsed());
    system.cluster.stop().await;
}

struct ClusterOnOwnServers {
    // Declared before `servers`, so that it is dropped first.
    cluster: Cluster,
    client: Client,
    writers: Writers,
    servers: PrivateServers,
}

impl ClusterOnOwnServers {
    async fn start(servers: PrivateServers, seed: Seed) -> Self {
        let settings = [("CHAT_NUMBER_BLOCK", "16")];
        let cluster = Cluster::start_on(servers.addresses(), TWO_OF_EACH, &[], &settings).await;
        let client = Client::new(&cluster.addresses()).await;
        let mut load = Load::new(u64::MAX).with_pause(PAUSE);
        load.prepare(&client, 2, 5).await;
        Self {
            writers: Writers::of(load, &client, seed).await,
            cluster,
            client,
            servers,
        }
    }

    /// Causes the fault and ends it: afterwards all servers work again.
    async fn cause(&mut self, fault: Fault, rng: &mut SmallRng) {
        let outage = Duration::from_millis(rng.random_range(500..3_000));
        match fault {
            Fault::RedisFlushed => {
                for _ in 0..3 {
                    self.redis(&["FLUSHALL"]).await;
                    self.writers
                        .wait_for_more_creates(CREATES_BETWEEN_FAULTS / 3)
                        .await;
                }
            }
            Fault::RedisReplacedByEmptyOne => {
                self.servers.redis.kill();
                self.servers.redis.delete_data();
                self.servers.redis.start_again().await;
            }
            Fault::RedisRestoredFromOlderCopy => {
                self.redis(&["SAVE"]).await;
                self.writers
                    .wait_for_more_creates(3 * CREATES_BETWEEN_FAULTS)
                    .await;
                self.servers.redis.kill();
                self.servers.redis.start_again().await;
            }
            Fault::RedisUnavailable => {
                self.servers.redis.kill();
                // The APIs must stay ready without Redis. Otherwise a load balancer would send them
                // no reads either.
                self.cluster.wait_for_apis().await;
                tokio::time::sleep(outage).await;
                self.servers.redis.start_again().await;
            }
            Fault::RedisSuspended => suspend(&self.servers.redis, outage).await,
            Fault::BrokerKilled => {
                kill_and_restart(&mut self.servers.rabbitmq, Duration::ZERO).await
            }
            // Long enough for every connection to miss its heartbeats.
            Fault::BrokerSuspended => {
                suspend(&self.servers.rabbitmq, Duration::from_secs(12)).await;
            }
            Fault::ExchangesDeleted => self.delete_exchanges().await,
            Fault::QueuesDeleted => self.delete_queues().await,
            Fault::DatabaseKilled => kill_and_restart(&mut self.servers.mysql, outage).await,
            Fault::DatabaseReadOnly => {
                self.mysql("SET GLOBAL super_read_only = 1").await;
                tokio::time::sleep(outage).await;
                self.mysql("SET GLOBAL super_read_only = 0; SET GLOBAL read_only = 0")
                    .await;
            }
            Fault::DatabaseSuspended => suspend(&self.servers.mysql, outage).await,
            Fault::SearchUnavailable => {
                self.servers.elasticsearch.kill();
                self.writers
                    .wait_for_more_creates(5 * CREATES_BETWEEN_FAULTS)
                    .await;
                self.servers.elasticsearch.start_again().await;
            }
            Fault::IndexDeleted => self.delete_index().await,
        }
    }

    async fn redis(&self, words: &[&str]) {
        let done = self.servers.send_to_redis(words).await;
        done.expect("Redis executes the command");
    }

    async fn mysql(&self, statements: &'static str) {
        let mysql = MySqlConnection::connect(&self.servers.mysql.address(MYSQL)).await;
        let mut mysql = mysql.expect("MySQL accepts connections");
        let done = mysql.execute(sqlx::raw_sql(statements)).await;
        done.expect("MySQL executes the statements");
    }

    /// Deletes the exchanges while they are in use. Messages in the queues are not affected.
    async fn delete_exchanges(&self) {
        let queues = self.queues();
        for exchange in ["chat.cmd", "chat.unrouted", "chat.dlx"] {
            queues.delete_exchange(exchange).await;
        }
    }

    /// Deletes the queues. Their messages would be lost, so the clients first pause until the
    /// queues are empty. All programs keep running.
    async fn delete_queues(&self) {
        self.writers.set_client(None);
        let queues = self.queues();
        let names = queues.names().await;
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        wait_until_empty(&self.client, &names).await;
        for queue in names {
            queues.delete(queue).await;
        }
        self.writers.set_client(Some(self.client.clone()));
    }

    async fn delete_index(&self) {
        let deleted = self.servers.delete_indices().await;
        assert!(deleted > 0, "there is an index");
    }

    fn queues(&self) -> Queues {
        let addresses = self.cluster.addresses();
        addresses.queues.expect("a cluster has queues")
    }
}

async fn kill_and_restart(server: &mut PrivateServer, time: Duration) {
    server.kill();
    tokio::time::sleep(time).await;
    server.start_again().await;
}

async fn suspend(server: &PrivateServer, time: Duration) {
    server.pause();
    tokio::time::sleep(time).await;
    server.resume();
}

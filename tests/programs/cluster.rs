//! The processes of a cluster are killed, stopped and paused while clients use it. At the end, the
//! checker verifies the recorded history.

use crate::kill::{check_that_deleted_chats_are_not_found, check_that_stored_messages_are_found};
use crate::under_load::{CLIENTS, PAUSE, Writers, judge, summary};
use rand::RngExt;
use rand::rngs::SmallRng;
use std::time::{Duration, Instant};
use testkit::checker::{FinalState, Operation};
use testkit::client::Client;
use testkit::cluster::{Cluster, Database, Role, Size as Processes};
use testkit::eventually::eventually;
use testkit::load::{HUNG_UP, Load};
use testkit::metrics::wait_until_idle;
use testkit::seed::Seed;

pub(crate) const TWO_OF_EACH: Processes = Processes {
    apis: 2,
    workers: 2,
};
const EVERY_ROLE: [Role; 5] = [
    Role::Api,
    Role::Chats,
    Role::Messages,
    Role::Indexing,
    Role::Upkeep,
];
/// Time to process what is still in the queues when the clients are done. On a busy machine,
/// RabbitMQ's statistics can be more than a minute old.
const TIMEOUT: Duration = Duration::from_secs(300);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn kills_of_any_process_under_load_break_no_promise() {
    kill_processes_under_load(1_400, 6).await;
}

/// Returns how many messages of deleted chats were searched for at the end.
pub(crate) async fn kill_processes_under_load(creates: u64, max_kills: u64) -> usize {
    match start_cluster(Database::Mysql).await {
        Some(cluster) => kill_processes_of(cluster, creates, max_kills).await,
        None => 0,
    }
}

#[expect(
    clippy::print_stdout,
    reason = "people read how far a long test has come"
)]
pub(crate) async fn kill_processes_of(cluster: Cluster, creates: u64, max_kills: u64) -> usize {
    let seed = Seed::of_this_run();
    let mut system = ClusterUnderLoad::on(cluster, seed, Load::new(creates)).await;
    system.writers.add_users(seed).await;
    let mut rng = seed.rng(u64::from(CLIENTS));
    let started = Instant::now();
    let mut kills = 0;
    while kills < max_kills {
        system
            .writers
            .wait_for_creates((kills + 1) * creates / (max_kills + 1))
            .await;
        kills += system.kill_random_processes(&mut rng).await;
    }
    let (cluster, client, history) = system.finish().await;
    println!(
        "{kills} kills in {:?}: {}",
        started.elapsed(),
        summary(&history)
    );
    let final_state = check_cluster(&cluster, &client, &history, seed).await;
    check_that_stored_messages_are_found(&client, &final_state, &mut rng).await;
    let searched = check_that_deleted_chats_are_not_found(&client, &history, &final_state).await;
    println!("checked after {:?}", started.elapsed());
    cluster.stop().await;
    searched
}

/// Tests start in the order of their names. The next ones have no writers, so they can run beside
/// this one.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_a_rolling_restart_no_request_fails_and_nothing_is_delivered_twice() {
    let seed = Seed::of_this_run();
    let load = Load::new(u64::MAX).with_pause(PAUSE).alone();
    let Some(mut system) = ClusterUnderLoad::start(Database::Mariadb, seed, load).await else {
        return;
    };
    for member in system.cluster.members(&EVERY_ROLE) {
        // The clients stop using this process before it is stopped. Once this many more creates
        // were accepted, it has answered all requests that it had received.
        system.send_clients_elsewhere(member);
        system
            .writers
            .wait_for_more_creates(4 * u64::from(CLIENTS))
            .await;
        system.cluster.stop_members(&[member]).await;
        system.cluster.start_again(&[member]).await;
        system.update_clients();
    }
    system.writers.load.end();
    let (cluster, client, history) = system.finish().await;
    let failed: Vec<&Operation> = history.iter().filter(|op| op.has_failed()).collect();
    let log = cluster.log(Role::Api);
    let reasons: Vec<&str> = log
        .lines()
        .filter(|line| line.contains("refused"))
        .collect();
    assert!(
        failed.is_empty(),
        "{seed:?}: {} requests failed: {failed:#?}\n{reasons:#?}",
        failed.len()
    );
    check_cluster(&cluster, &client, &history, seed).await;
    // The broker's own figure also counts messages that were in flight when a worker cancelled its
    // consumer: they return to the queue unprocessed
    // (https://github.com/rabbitmq/rabbitmq-server/issues/3729).
    let mut received = cluster.received();
    let all = received.len();
    received.sort_unstable();
    received.dedup();
    assert_eq!(
        received.len(),
        all,
        "{seed:?}: a message was delivered twice"
    );
    assert!(all > 0, "no delivery was logged");
    cluster.stop().await;
}

/// The counterpart of the test above: it shows that commands are redelivered when a worker does not
/// stop cleanly.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unacknowledged_deliveries_of_a_killed_worker_are_redelivered() {
    const CREATES: u64 = 400;
    let seed = Seed::of_this_run();
    let Some(mut system) = ClusterUnderLoad::start(Database::Mysql, seed, Load::new(CREATES)).await
    else {
        return;
    };
    system.writers.wait_for_creates(CREATES / 2).await;
    let workers = system.cluster.members(&[Role::Messages]);
    for worker in &workers {
        system.cluster.pause(*worker);
    }
    // The paused workers hold what is delivered meanwhile.
    system.writers.wait_for_creates(CREATES * 3 / 4).await;
    for worker in &workers {
        system.cluster.kill(*worker);
    }
    system.cluster.start_again(&workers).await;
    system.update_clients();
    let (cluster, client, history) = system.finish().await;
    check_cluster(&cluster, &client, &history, seed).await;
    let counted = |count: &Option<u64>| count.is_some_and(|count| count > 0);
    eventually(TIMEOUT, || client.redelivered(), counted).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_that_disconnect_leave_no_request_half_done() {
    let seed = Seed::of_this_run();
    let load = Load::new(600).with_hang_ups(0.4);
    let Some(system) = ClusterUnderLoad::start(Database::Mariadb, seed, load).await else {
        return;
    };
    let (cluster, client, history) = system.finish().await;
    println!("{}", summary(&history));
    let was_aborted = |op: &&Operation| op.reason.as_deref() == Some(HUNG_UP);
    let aborted = history.iter().filter(was_aborted).count();
    assert!(aborted > 100, "only {aborted} requests were aborted");
    check_cluster(&cluster, &client, &history, seed).await;
    cluster.stop().await;
}

/// A cluster with clients that use it.
pub(crate) struct ClusterUnderLoad {
    pub(crate) cluster: Cluster,
    client: Client,
    pub(crate) writers: Writers,
}

async fn start_cluster(database: Database) -> Option<Cluster> {
    // The blocks are small, because each number that a kill leaves unused is read at the end.
    let settings = [("CHAT_NUMBER_BLOCK", "64")];
    Cluster::start_with(database, TWO_OF_EACH, &settings).await
}

impl ClusterUnderLoad {
    /// `None` if there are no servers.
    pub(crate) async fn start(database: Database, seed: Seed, load: Load) -> Option<Self> {
        Some(Self::on(start_cluster(database).await?, seed, load).await)
    }

    /// Starts clients on a running cluster, with new applications.
    pub(crate) async fn on(cluster: Cluster, seed: Seed, mut load: Load) -> Self {
        let client = Client::new(&cluster.addresses()).await;
        load.prepare(&client, 2, 5).await;
        Self {
            writers: Writers::of(load, &client, seed).await,
            cluster,
            client,
        }
    }

    /// Kills a random process, sometimes two, with `kill -9`, and starts them again. Returns how
    /// many were killed.
    pub(crate) async fn kill_random_processes(&mut self, rng: &mut SmallRng) -> u64 {
        let members = self.cluster.members(&EVERY_ROLE);
        let first = rng.random_range(0..members.len());
        let mut killed = vec![members[first]];
        // The other one may be the only remaining process with the same role.
        if rng.random_bool(0.4) {
            let other = first + rng.random_range(1..members.len());
            killed.push(members[other % members.len()]);
        }
        for member in &killed {
            self.cluster.kill(*member);
        }
        self.update_clients();
        self.cluster.start_again(&killed).await;
        self.update_clients();
        killed.len() as u64
    }

    /// Gives the clients the current addresses of the system.
    pub(crate) fn update_clients(&self) {
        self.update_addresses(&self.cluster.addresses());
    }

    fn send_clients_elsewhere(&self, member: usize) {
        self.update_addresses(&self.cluster.addresses_without(member));
    }

    fn update_addresses(&self, addresses: &testkit::addresses::Addresses) {
        let up = !addresses.apis.is_empty();
        self.writers
            .set_client(up.then(|| self.client.at(addresses)));
    }

    /// Waits for the clients to be done.
    pub(crate) async fn finish(self) -> (Cluster, Client, Vec<Operation>) {
        let history = self.writers.finish().await;
        let client = self.client.at(&self.cluster.addresses());
        (self.cluster, client, history)
    }
}

/// Waits until the system is at rest, and checks the history against its final state. Panics if a
/// guarantee was broken.
pub(crate) async fn check_cluster(
    cluster: &Cluster,
    client: &Client,
    history: &[Operation],
    seed: Seed,
) -> FinalState {
    wait_until_idle(client, TIMEOUT).await;
    cluster.explain_numbers().await;
    let final_state = judge(client, history, seed).await;
    cluster.run(&["audit"]).await;
    final_state
}

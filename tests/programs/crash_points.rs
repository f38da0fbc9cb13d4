//! Kills each program with `kill -9` at every step listed in `Step`, while clients use the system.
//! At the end, the checker verifies the recorded history.
//!
//! The programs are built without changes for this test. A lock in the database, or a proxy that
//! holds back what the program sends or receives, makes it wait at a step. It is killed once it
//! waits there. `reconcile` is also paused there while another process does its work.

use crate::cluster::{ClusterUnderLoad, check_cluster};
use crate::under_load::{CLIENTS, PAUSE, summary};
use rand::seq::SliceRandom;
use std::time::Duration;
use testkit::cluster::{Cluster, Database, Role, Size};
use testkit::gate::{Gate, Gates};
use testkit::load::Load;
use testkit::proxy::{ACK, Hold, PUBLISH, Proxy, host_and_port};
use testkit::seed::Seed;

const ONE_OF_EACH: Size = Size {
    apis: 1,
    workers: 1,
};
/// Time for a program to reach a step while clients use the system.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Bytes that identify a bulk request to Elasticsearch, and its response.
const BULK: &[u8] = b"_bulk";
const BULK_RESPONSE: &[u8] = b"{\"items\"";
/// The command with which `chat-api` calls its scripts in Redis.
const SCRIPT: &[u8] = b"EVALSHA";

/// Where a program is killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    // Workers that store chats and messages.
    AfterBegin,
    AfterDecision,
    BeforeLogging,
    BeforeCommit,
    AfterCommit,
    AfterIndexPublish,
    BeforeAck,
    WhileDraining,
    // Workers that write to the index.
    BeforeBulk,
    AfterBulk,
    BeforeIndexAck,
    // Upkeep.
    BeforeFoldCommit,
    // The API.
    BeforeReserve,
    AfterReserve,
    AfterNumber,
    AfterPublish,
    BeforeSettling,
}

const STEPS: [Step; 17] = [
    Step::AfterBegin,
    Step::AfterDecision,
    Step::BeforeLogging,
    Step::BeforeCommit,
    Step::AfterCommit,
    Step::AfterIndexPublish,
    Step::BeforeAck,
    Step::WhileDraining,
    Step::BeforeBulk,
    Step::AfterBulk,
    Step::BeforeIndexAck,
    Step::BeforeFoldCommit,
    Step::BeforeReserve,
    Step::AfterReserve,
    Step::AfterNumber,
    Step::AfterPublish,
    Step::BeforeSettling,
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_kill_at_any_step_breaks_no_promise() {
    kill_at_every_step(1).await;
}

/// Kills programs at every step, in a new order in each round.
#[expect(
    clippy::print_stdout,
    reason = "people read how far a long test has come"
)]
pub(crate) async fn kill_at_every_step(rounds: usize) {
    let seed = Seed::of_this_run();
    let mut rng = seed.rng(u64::from(CLIENTS));
    let Some(mut system) = ClusterBehindProxies::start(seed).await else {
        return;
    };
    for _ in 0..rounds {
        let mut steps = STEPS;
        steps.shuffle(&mut rng);
        for step in steps {
            println!("{step:?}");
            system.under_load.writers.wait_for_more_creates(50).await;
            system.kill_at(step).await;
        }
        system.pause_a_fold().await;
    }
    println!("{}", system.stop_and_check(seed).await);
}

/// A cluster with one process of each kind, and with proxies between the programs and their
/// servers.
struct ClusterBehindProxies {
    // Declared before `under_load`: the database cannot be dropped while `gates` holds a lock in
    // it.
    gates: Gates,
    under_load: ClusterUnderLoad,
    messages_to_rabbitmq: Proxy,
    indexing_to_rabbitmq: Proxy,
    indexing_to_elasticsearch: Proxy,
    api_to_rabbitmq: Proxy,
    api_to_redis: Proxy,
}

impl ClusterBehindProxies {
    /// `None` if there are no servers.
    async fn start(seed: Seed) -> Option<Self> {
        let settings = [("CHAT_NUMBER_BLOCK", "16")];
        let cluster = Cluster::start_with(Database::Mysql, ONE_OF_EACH, &settings).await?;
        let before = |name| Proxy::before(host_and_port(cluster.setting(name)));
        let (messages_to_rabbitmq, indexing_to_rabbitmq, api_to_rabbitmq) = (
            before("CHAT_RABBITMQ_URL").await,
            before("CHAT_RABBITMQ_URL").await,
            before("CHAT_RABBITMQ_URL").await,
        );
        let indexing_to_elasticsearch = before("CHAT_ELASTICSEARCH_URL").await;
        let api_to_redis = before("CHAT_REDIS_URL").await;
        let gates = Gates::build(cluster.setting("CHAT_MYSQL_URL")).await;
        let load = Load::new(u64::MAX).with_pause(PAUSE);
        let mut system = Self {
            under_load: ClusterUnderLoad::on(cluster, seed, load).await,
            gates,
            messages_to_rabbitmq,
            indexing_to_rabbitmq,
            indexing_to_elasticsearch,
            api_to_rabbitmq,
            api_to_redis,
        };
        let cluster = &mut system.under_load.cluster;
        for (role, setting, proxy) in [
            (
                Role::Messages,
                "CHAT_RABBITMQ_URL",
                &system.messages_to_rabbitmq,
            ),
            (
                Role::Indexing,
                "CHAT_RABBITMQ_URL",
                &system.indexing_to_rabbitmq,
            ),
            (
                Role::Indexing,
                "CHAT_ELASTICSEARCH_URL",
                &system.indexing_to_elasticsearch,
            ),
            (Role::Api, "CHAT_RABBITMQ_URL", &system.api_to_rabbitmq),
            (Role::Api, "CHAT_REDIS_URL", &system.api_to_redis),
        ] {
            let through = proxy.instead_of(cluster.setting(setting));
            cluster.set(cluster.members(&[role])[0], setting, &through);
        }
        system
            .restart(&[Role::Messages, Role::Indexing, Role::Api])
            .await;
        Some(system)
    }

    fn member(&self, role: Role) -> usize {
        self.under_load.cluster.members(&[role])[0]
    }

    /// Stops the clients, and panics if any guarantee was broken. Returns a summary of the
    /// requests.
    async fn stop_and_check(self, seed: Seed) -> String {
        self.under_load.writers.load.end();
        let (cluster, client, history) = self.under_load.finish().await;
        check_cluster(&cluster, &client, &history, seed).await;
        cluster.stop().await;
        summary(&history)
    }

    /// Kills a program at this step. Returns once everything runs again.
    async fn kill_at(&mut self, step: Step) {
        // Roles whose processes run the same statement, so that any of them may wait at the gate.
        const STORING: [Role; 2] = [Role::Chats, Role::Messages];
        const COUNTING: [Role; 3] = [Role::Chats, Role::Messages, Role::Upkeep];
        match step {
            Step::AfterBegin => self.kill_at_gate(Gate::Begun, &STORING).await,
            Step::AfterDecision => self.kill_at_gate(Gate::Inserting, &[Role::Messages]).await,
            Step::BeforeLogging => self.kill_at_gate(Gate::Written, &COUNTING).await,
            Step::BeforeCommit => self.kill_at_gate(Gate::Logged, &STORING).await,
            Step::BeforeFoldCommit => self.kill_at_gate(Gate::Added, &[Role::Upkeep]).await,
            Step::BeforeReserve => self.kill_at_gate(Gate::Reserving, &[Role::Api]).await,
            Step::AfterCommit => self.kill_after_commit(Hold::ToServer, PUBLISH).await,
            Step::AfterIndexPublish => self.kill_after_commit(Hold::ToClient, ACK).await,
            Step::BeforeAck => {
                wait_until_held(&self.messages_to_rabbitmq, Hold::ByConsumer, ACK).await;
                self.restart(&[Role::Messages]).await;
            }
            Step::WhileDraining => {
                self.gates.close(Gate::Inserting).await;
                self.gates.wait(Gate::Inserting, TIMEOUT).await;
                self.under_load
                    .cluster
                    .terminate_without_waiting(self.member(Role::Messages));
                self.under_load.writers.wait_for_more_creates(50).await;
                self.kill(&[Role::Messages]);
                self.gates.open().await;
                self.start_again(&[Role::Messages]).await;
            }
            Step::BeforeBulk => {
                wait_until_held(&self.indexing_to_elasticsearch, Hold::ToServer, BULK).await;
                self.restart(&[Role::Indexing]).await;
            }
            Step::AfterBulk => {
                wait_until_held(
                    &self.indexing_to_elasticsearch,
                    Hold::ToClient,
                    BULK_RESPONSE,
                )
                .await;
                self.restart(&[Role::Indexing]).await;
            }
            Step::BeforeIndexAck => {
                wait_until_held(&self.indexing_to_rabbitmq, Hold::ByConsumer, ACK).await;
                self.restart(&[Role::Indexing]).await;
            }
            Step::AfterNumber => {
                wait_until_held(&self.api_to_rabbitmq, Hold::ToServer, PUBLISH).await;
                self.restart(&[Role::Api]).await;
            }
            Step::AfterPublish => {
                wait_until_held(&self.api_to_rabbitmq, Hold::ToClient, ACK).await;
                self.restart(&[Role::Api]).await;
            }
            Step::BeforeSettling => {
                wait_until_held(&self.api_to_rabbitmq, Hold::ToClient, ACK).await;
                self.api_to_redis.hold(Hold::ToServer);
                self.api_to_rabbitmq.release();
                self.api_to_redis.wait_until_held(SCRIPT, TIMEOUT).await;
                self.restart(&[Role::Api]).await;
            }
            Step::AfterReserve => {
                const RESERVED: &str = "SELECT CAST(SUM(hi) AS SIGNED) FROM sequences";
                self.gates.close(Gate::Reserving).await;
                self.gates.wait(Gate::Reserving, TIMEOUT).await;
                let before = self.gates.ask(RESERVED).await;
                self.api_to_redis.hold(Hold::ToServer);
                self.gates.open().await;
                let more = |now| now > before;
                self.gates.until(RESERVED, more, TIMEOUT).await;
                self.api_to_redis.wait_until_held(SCRIPT, TIMEOUT).await;
                self.restart(&[Role::Api]).await;
            }
        }
    }

    /// Pauses upkeep (SIGSTOP) between reading and committing a fold, and resumes it after another
    /// process had time to fold. The check at the end finds whatever is counted twice.
    async fn pause_a_fold(&mut self) {
        self.under_load.writers.wait_for_more_creates(50).await;
        self.gates.close(Gate::Added).await;
        self.gates.wait(Gate::Added, TIMEOUT).await;
        let upkeep = self.member(Role::Upkeep);
        let under_load = &self.under_load;
        under_load.cluster.pause(upkeep);
        self.gates.open().await;
        let another = under_load.cluster.run(&["reconcile"]);
        let meanwhile = async {
            under_load.writers.wait_for_more_creates(200).await;
            under_load.cluster.resume(upkeep);
        };
        tokio::join!(another, meanwhile);
    }

    /// Kills all processes of these roles, once one of them waits at the gate and the others had
    /// time to arrive.
    async fn kill_at_gate(&mut self, gate: Gate, roles: &[Role]) {
        self.gates.close(gate).await;
        self.gates.wait(gate, TIMEOUT).await;
        if roles.len() > 1 {
            self.under_load.writers.wait_for_more_creates(50).await;
        }
        self.kill(roles);
        self.gates.open().await;
        self.start_again(roles).await;
    }

    /// Kills the `messages` worker after its commit, while the data that it sends or receives next
    /// is held back.
    async fn kill_after_commit(&mut self, hold: Hold, bytes: &[u8]) {
        self.gates.close(Gate::Inserting).await;
        self.gates.wait(Gate::Inserting, TIMEOUT).await;
        self.messages_to_rabbitmq.hold(hold);
        self.gates.open().await;
        self.messages_to_rabbitmq
            .wait_until_held(bytes, TIMEOUT)
            .await;
        self.restart(&[Role::Messages]).await;
    }

    async fn restart(&mut self, roles: &[Role]) {
        self.kill(roles);
        self.start_again(roles).await;
    }

    /// Kills all processes of these roles. What the proxies hold back is discarded.
    fn kill(&mut self, roles: &[Role]) {
        for member in self.under_load.cluster.members(roles) {
            self.under_load.cluster.kill(member);
        }
        self.under_load.update_clients();
        let proxies = [
            &self.messages_to_rabbitmq,
            &self.indexing_to_rabbitmq,
            &self.indexing_to_elasticsearch,
            &self.api_to_rabbitmq,
            &self.api_to_redis,
        ];
        for proxy in proxies.into_iter().filter(|proxy| proxy.holds_back()) {
            proxy.cut();
        }
    }

    async fn start_again(&mut self, roles: &[Role]) {
        let members = self.under_load.cluster.members(roles);
        self.under_load.cluster.start_again(&members).await;
        self.under_load.update_clients();
    }
}

/// Returns once the proxy holds back data that contains these bytes.
async fn wait_until_held(proxy: &Proxy, hold: Hold, bytes: &[u8]) {
    proxy.reach(hold, bytes, TIMEOUT).await;
}

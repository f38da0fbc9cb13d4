//! The replica of MySQL takes over, while all programs keep running.

use crate::recovery::{ClusterUnderLoad, ONE_OF_EACH};
use reqwest::Method;
use serde_json::json;
use std::ops::RangeInclusive;
use std::time::Duration;
use testkit::client::Client;
use testkit::cluster::{Cluster, Servers};
use testkit::eventually::eventually;
use testkit::replicated::mysql::{ReplicatedMysql, Replication};
use testkit::response::Response;

const TIMEOUT: Duration = Duration::from_secs(60);
/// The messages up to this number reach the replica.
const REPLICATED: u64 = 8;
const ACCEPTED: u64 = 28;

/// A cluster whose database has just lost the messages after `REPLICATED`.
struct AfterLoss {
    // Declared before `_mysql`, so that it is dropped first.
    cluster: Cluster,
    client: Client,
    messages: String,
    _mysql: ReplicatedMysql,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_that_a_failover_has_lost_are_stored_again() {
    let Some(system) = AfterLoss::start(&[]).await else {
        return;
    };
    let (client, messages) = (&system.client, &system.messages);
    let next = system.store_next_message().await;
    let expected: Vec<_> = (1..=ACCEPTED).chain([next]).collect();
    eventually(TIMEOUT, || system.stored(), |stored| *stored == expected).await;

    let repeated = send(client, messages, ACCEPTED).await.expect(201);
    assert_eq!(repeated.number(), ACCEPTED);
    let read = client.get(&repeated.location()).await.expect(200);
    assert_eq!(read.body["content"], format!("message {ACCEPTED}"));
    system.cluster.stop().await;
}

pub(crate) async fn lose_messages_without_the_journal() {
    let Some(system) = AfterLoss::start(&[("CHAT_JOURNAL", "off")]).await else {
        return;
    };
    let next = system.store_next_message().await;
    system.cluster.explain_numbers().await;
    let expected: Vec<_> = (1..=REPLICATED).chain([next]).collect();
    assert_eq!(system.stored().await, expected);
    system.cluster.stop().await;
}

/// One failover after each kind of fault. The replica has received every commit, but lags in
/// applying them.
pub(crate) async fn fail_over_without_loss() {
    let Some(mut mysql) = ReplicatedMysql::start(Replication::SemiSynchronous).await else {
        return;
    };
    let started = ClusterUnderLoad::start(|servers| servers.database = mysql.url());
    let Some(mut system) = started.await else {
        return;
    };
    for fault in ["killed", "demoted", "suspended"] {
        mysql.hold_back_replication().await;
        system.wait_for_more_creates().await;
        let primary = mysql.primary();
        match fault {
            "killed" => mysql.nodes[primary].kill(),
            "demoted" => mysql.demote_primary().await,
            _ => mysql.nodes[primary].pause(),
        }
        mysql.promote_replica().await;
        system.measure_recovery(fault).await;
        mysql.rebuild_replica().await;
    }
    system.finish().await;
}

impl AfterLoss {
    /// The old primary becomes read-only and keeps its connections, on which all messages can still
    /// be read.
    async fn start(settings: &[(&str, &str)]) -> Option<Self> {
        let mut mysql = ReplicatedMysql::start(Replication::Asynchronous).await?;
        let replace = |servers: &mut Servers| servers.database = mysql.url();
        let cluster = Cluster::start_replacing(replace, ONE_OF_EACH, settings, &[]).await?;
        let client = Client::new(&cluster.addresses()).await;
        let chat = client.create_chat().await;
        client.read_when_stored(&chat).await;
        let messages = format!("{chat}/messages");
        store(&client, &messages, 1..=REPLICATED).await;
        mysql.wait_for_replica().await;
        mysql.hold_back_replication().await;
        store(&client, &messages, REPLICATED + 1..=ACCEPTED).await;
        mysql.demote_primary().await;
        mysql.promote_replica().await;
        Some(Self {
            cluster,
            client,
            messages,
            _mysql: mysql,
        })
    }

    /// Returns the number of a new message once it can be read, which shows that both workers and
    /// the API use the new primary.
    async fn store_next_message(&self) -> u64 {
        let send_next = || send(&self.client, &self.messages, ACCEPTED + 1);
        let sent = eventually(TIMEOUT, send_next, |sent| sent.status == 201).await;
        let path = sent.location();
        self.client.get_until(&path, |it| it.status == 200).await;
        sent.number()
    }

    async fn stored(&self) -> Vec<u64> {
        let page = format!("{}?limit=100", self.messages);
        self.client.read(&page).await.expect(200).numbers()
    }
}

async fn store(client: &Client, messages: &str, numbers: RangeInclusive<u64>) {
    for number in numbers.clone() {
        let sent = send(client, messages, number).await.expect(201);
        assert_eq!(sent.number(), number);
    }
    for number in numbers {
        let path = format!("{messages}/{number}");
        client.read_when_stored(&path).await;
    }
}

async fn send(client: &Client, messages: &str, nth: u64) -> Response {
    let call = client.call(Method::POST, messages);
    let call = call.idempotency_key(&format!("key-{nth}"));
    let body = json!({ "content": format!("message {nth}") });
    call.json(body).send().await
}

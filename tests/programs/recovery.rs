//! Measures how soon a cluster under load works again after a failover, and checks its promises.

use crate::cluster::check_cluster;
use crate::under_load::{PAUSE, Writers};
use reqwest::Method;
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use testkit::client::Client;
use testkit::cluster::{Cluster, Servers, Size};
use testkit::eventually::eventually;
use testkit::load::Load;
use testkit::seed::Seed;

pub(crate) const ONE_OF_EACH: Size = Size {
    apis: 1,
    workers: 1,
};
/// A client repeats a request that takes longer.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(120);
/// Creates that must be accepted before and after each failover.
const CREATES: u64 = 150;

pub(crate) struct ClusterUnderLoad {
    pub(crate) cluster: Cluster,
    client: Client,
    application: String,
    writers: Writers,
    seed: Seed,
    /// Each failover, and the time of its recovery.
    recoveries: Vec<String>,
}

impl ClusterUnderLoad {
    /// Starts on the shared servers, except those that `replace` replaces.
    pub(crate) async fn start(replace: impl FnOnce(&mut Servers)) -> Option<Self> {
        let blocks = [("CHAT_NUMBER_BLOCK", "16")];
        let cluster = Cluster::start_replacing(replace, ONE_OF_EACH, &[], &blocks).await?;
        let client = Client::new(&cluster.addresses()).await;
        let seed = Seed::of_this_run();
        let mut load = Load::new(u64::MAX).with_pause(3 * PAUSE);
        load.prepare(&client, 2, 5).await;
        let writers = Writers::of(load, &client, seed).await;
        writers.wait_for_more_creates(CREATES).await;
        Some(Self {
            cluster,
            application: client.create_application().await,
            client,
            writers,
            seed,
            recoveries: Vec::new(),
        })
    }

    /// Measures the time from now until a message to a new chat is accepted and can be read.
    pub(crate) async fn measure_recovery(&mut self, failover: &str) {
        let started = Instant::now();
        let chats = format!("{}/chats", self.application);
        let chat = self
            .repeat(Method::POST, &chats, Some(json!({})), 201)
            .await;
        let (messages, body) = (format!("{chat}/messages"), json!({ "content": "again" }));
        let message = self.repeat(Method::POST, &messages, Some(body), 201).await;
        self.repeat(Method::GET, &message, None, 200).await;
        let recovery = format!("{failover}: {:.1?}", started.elapsed());
        self.recoveries.push(recovery);
        self.wait_for_more_creates().await;
    }

    /// After a process was started again, at another address.
    pub(crate) fn update_clients(&mut self) {
        self.client = self.client.at(&self.cluster.addresses());
        self.writers.set_client(Some(self.client.clone()));
    }

    pub(crate) async fn wait_for_more_creates(&self) {
        self.writers.wait_for_more_creates(CREATES).await;
    }

    /// Checks that no promise was broken. The times are only printed, because they depend on the
    /// machine: `make faults` compares them with their limits.
    #[expect(clippy::print_stdout, reason = "`make test-long` lists what was found")]
    pub(crate) async fn finish(self) {
        println!("found: {}", self.recoveries.join(", "));
        self.writers.load.end();
        let history = self.writers.finish().await;
        check_cluster(&self.cluster, &self.client, &history, self.seed).await;
        self.cluster.stop().await;
    }

    /// Repeats a request until it has this status. Returns the path of what it has created.
    async fn repeat(&self, method: Method, path: &str, body: Option<Value>, status: u16) -> String {
        let send = async || {
            let mut call = self.client.call(method.clone(), path);
            if let Some(body) = &body {
                call = call.json(body);
            }
            let response = tokio::time::timeout(REQUEST_TIMEOUT, call.send()).await;
            response.ok().filter(|response| response.status == status)
        };
        let response = eventually(TIMEOUT, send, Option::is_some).await;
        let created = response.filter(|_| status == 201);
        created.map(|it| it.location()).unwrap_or_default()
    }
}

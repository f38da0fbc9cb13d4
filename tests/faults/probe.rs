//! Measures how long it takes until a message to a new chat is accepted and can be read.

use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use reqwest::Method;
use serde_json::json;
use std::time::{Duration, Instant};
use testkit::addresses::Addresses;
use testkit::client::{Call, Client};
use testkit::response::Response;
use tokio::time::{MissedTickBehavior, interval, timeout};

/// Enough that each shard of Redis almost certainly has one.
const APPLICATIONS: usize = 8;
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// A system that takes longer does not recover by itself.
const TIMEOUT: Duration = Duration::from_secs(180);

pub(crate) struct Probe {
    /// One for each API.
    clients: Vec<Client>,
    applications: Vec<String>,
}

impl Probe {
    pub(crate) async fn new(client: &Client, addresses: &Addresses) -> Self {
        let clients = addresses.apis.iter().map(|api| {
            let apis = vec![api.clone()];
            client.at(&Addresses {
                apis,
                ..addresses.clone()
            })
        });
        let applications = (0..APPLICATIONS).map(|_| client.create_application());
        Self {
            clients: clients.collect(),
            applications: join_all(applications).await,
        }
    }

    /// The time from now until it has worked for each application through each API.
    pub(crate) async fn time_to_recover(&self) -> Duration {
        let start = Instant::now();
        let probes = self.clients.iter().flat_map(|client| {
            let applications = self.applications.iter();
            applications.map(move |application| write_and_read(client, application))
        });
        join_all(probes).await;
        start.elapsed()
    }
}

async fn write_and_read(client: &Client, application: &str) {
    let create = async |list: String, body| {
        let create = || client.call(Method::POST, &list).json(&body);
        retry(create, 201).await.location()
    };
    let chat = create(format!("{application}/chats"), json!({})).await;
    let message = create(format!("{chat}/messages"), json!({ "content": "probe" })).await;
    retry(|| client.call(Method::GET, &message), 200).await;
}

/// Repeats a request until a response has this status. It does not wait for earlier attempts, which
/// may be stuck on a server that has failed.
async fn retry(call: impl Fn() -> Call, status: u16) -> Response {
    let mut attempts = FuturesUnordered::new();
    let mut ticks = interval(RETRY_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut last = None;
    let retrying = async {
        loop {
            tokio::select! {
                _ = ticks.tick() => attempts.push(call().try_send()),
                Some(result) = attempts.next() => match result {
                    Ok(response) if response.status == status => return response,
                    other => last = Some(other),
                },
            }
        }
    };
    let response = timeout(TIMEOUT, retrying).await;
    response.unwrap_or_else(|_| panic!("no {status} within {TIMEOUT:?}, but {last:?}"))
}

//! What RabbitMQ's management API says about the queues.
//!
//! Its figures of quorum queues are up to 8 s old (measured: 2.8 to 7.3 s), and after a restart
//! they are absent for a while: absent means unknown, never 0.

use super::topology::QUEUES;
use futures::future::select_ok;
use model::endpoint::{Endpoint, urls_of_hosts};
use model::error::{Error, Result};
use model::{InvalidValue, Millis};
use reqwest::{RequestBuilder, Response, Url};
use secrecy::ExposeSecret;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(2);
/// With several hosts, each is asked this much later than the one before, unless that has answered.
const NEXT_HOST_DELAY: Duration = Duration::from_millis(500);
/// The members that a queue needs to survive the loss of a node. RabbitMQ gives a quorum queue no
/// more by default, also in a larger cluster.
const WANTED_MEMBERS: usize = 3;
/// The maximum age of a figure, with a margin.
const LAG_MS: i64 = 10_000;

/// The number of messages in one queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Depth {
    pub queue: String,
    /// Waiting for delivery; `None` when RabbitMQ does not know.
    pub ready: Option<u64>,
    /// Delivered and not settled; `None` when RabbitMQ does not know.
    pub unacked: Option<u64>,
}

#[derive(Clone)]
pub(super) struct Management {
    client: reqwest::Client,
    /// One for each host in the address.
    urls: Vec<Url>,
    vhost: String,
    address: Arc<str>,
}

#[derive(Deserialize)]
struct QueueFigures {
    name: String,
    messages_ready: Option<u64>,
    messages_unacknowledged: Option<u64>,
    /// The nodes that have a copy of a quorum queue or a stream.
    members: Option<Vec<String>>,
    /// Those of them that the answering node can reach.
    online: Option<Vec<String>>,
}

impl Management {
    pub(super) fn new(endpoint: &Endpoint, vhost: &str) -> Result<Self> {
        let address = endpoint.address();
        let invalid = |problem| Error::invalid("CHAT_RABBITMQ_MANAGEMENT_URL", problem);
        endpoint.uses_tls("https").map_err(invalid)?;
        let urls = urls_of_hosts(endpoint.url.expose_secret());
        let urls: Result<_, _> = urls.iter().map(|url| Url::parse(url)).collect();
        let urls = urls.map_err(|why| {
            let problem = format!("{address} is not a URL: {why}");
            invalid(InvalidValue::new(
                problem,
                "write https://USER:PASSWORD@HOST:PORT",
            ))
        })?;
        let client = client(endpoint).map_err(|why| {
            let problem = format!("the CA certificates for {address} cannot be used: {why}");
            invalid(InvalidValue::new(problem, "check the CA file"))
        })?;
        Ok(Self {
            client,
            urls,
            vhost: vhost.to_owned(),
            address: address.into(),
        })
    }

    /// Sets the policy for one queue, which is named like it, or removes that policy.
    pub(super) async fn set_policy(&self, queue: &str, definition: Option<&Value>) -> Result<()> {
        let request = |url| match definition {
            Some(definition) => {
                let pattern = pattern(queue);
                let policy =
                    json!({ "pattern": pattern, "apply-to": "queues", "definition": definition });
                self.client.put(url).json(&policy)
            }
            None => self.client.delete(url),
        };
        let path = ["policies", &self.vhost, queue];
        self.send(&path, request).await.map(drop)
    }

    /// The number of messages in each queue of this virtual host.
    pub(super) async fn depths(&self) -> Result<Vec<Depth>> {
        Ok(self.queues().await?.into_iter().map(Depth::from).collect())
    }

    /// How many more members the cluster could give each queue, up to `WANTED_MEMBERS`.
    pub(super) async fn missing_members(&self) -> Result<BTreeMap<String, usize>> {
        let nodes: Vec<IgnoredAny> = self.get(&["nodes"], "name").await?;
        Ok(missing_members(self.queues().await?, nodes.len()))
    }

    async fn queues(&self) -> Result<Vec<QueueFigures>> {
        let columns = "name,messages_ready,messages_unacknowledged,members,online";
        self.get(&["queues", &self.vhost], columns).await
    }

    async fn get<T: DeserializeOwned>(&self, path: &[&str], columns: &str) -> Result<T> {
        let request = |mut url: Url| {
            url.query_pairs_mut().append_pair("columns", columns);
            self.client.get(url)
        };
        let answer = self.send(path, request).await?.json().await;
        answer.map_err(|error| self.unavailable(error))
    }

    /// The first successful response of any host. More than one may get the request.
    async fn send(
        &self,
        path: &[&str],
        request: impl Fn(Url) -> RequestBuilder,
    ) -> Result<Response> {
        let mut attempts = Vec::new();
        for (position, url) in (0..).zip(&self.urls) {
            let mut url = url.clone();
            url.path_segments_mut()
                .expect("a URL of this scheme has a path")
                .pop_if_empty()
                .push("api")
                .extend(path);
            let request = request(url);
            attempts.push(Box::pin(async move {
                tokio::time::sleep(NEXT_HOST_DELAY * position).await;
                request.send().await?.error_for_status()
            }));
        }
        let response = select_ok(attempts).await.map(|(response, _)| response);
        response.map_err(|error| self.unavailable(error))
    }

    fn unavailable(&self, error: reqwest::Error) -> Error {
        let address = &self.address;
        // The URL in the error contains the password.
        let error = error.without_url();
        Error::unavailable("queue", format!("management API at {address}: {error}"))
    }
}

impl From<QueueFigures> for Depth {
    fn from(figures: QueueFigures) -> Self {
        // A node that is cut off from the majority keeps reporting the figures from before.
        let is_current = match (&figures.members, &figures.online) {
            (Some(members), Some(online)) => 2 * online.len() > members.len(),
            _ => true,
        };
        Self {
            queue: figures.name,
            ready: figures.messages_ready.filter(|_| is_current),
            unacked: figures.messages_unacknowledged.filter(|_| is_current),
        }
    }
}

/// The pattern of a policy that applies to this queue only.
pub(super) fn pattern(queue: &str) -> String {
    format!("^{}$", queue.replace('.', "\\."))
}

/// For each queue of this system whose members are known.
fn missing_members(queues: Vec<QueueFigures>, nodes: usize) -> BTreeMap<String, usize> {
    let missing = |queue: QueueFigures| {
        let members = queue.members?.len();
        Some((
            queue.name,
            nodes.min(WANTED_MEMBERS).saturating_sub(members),
        ))
    };
    let queues = queues.into_iter();
    let own = queues.filter(|queue| queue.name.starts_with("chat."));
    own.filter_map(missing).collect()
}

fn client(endpoint: &Endpoint) -> reqwest::Result<reqwest::Client> {
    // This fails if one is installed already, which is fine.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let builder = reqwest::Client::builder().timeout(TIMEOUT);
    match &endpoint.trust.ca_pem {
        None => builder.build(),
        Some(pem) => builder
            .tls_certs_only(reqwest::Certificate::from_pem_bundle(pem)?)
            .build(),
    }
}

/// The latest moment at which all queues were certainly empty, with nothing unacknowledged,
/// according to figures received at `now`. `None` if a queue is not empty or a figure is unknown.
pub(super) fn last_idle(depths: &[Depth], now: Millis) -> Option<Millis> {
    let is_empty = |queue: &str| {
        depths
            .iter()
            .any(|depth| depth.queue == queue && depth.ready == Some(0) && depth.unacked == Some(0))
    };
    QUEUES.into_iter().all(is_empty).then(|| now.plus(-LAG_MS))
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::testing::mutated;
    use proptest::prelude::*;
    use serde_json::{Value, json};

    fn empty() -> Vec<Depth> {
        let depth = |queue: &str| Depth {
            queue: queue.to_owned(),
            ready: Some(0),
            unacked: Some(0),
        };
        QUEUES.into_iter().map(depth).collect()
    }

    #[test]
    fn figures_prove_only_that_the_queues_were_idle_a_while_ago() {
        let now = Millis::new(100_000);
        assert_eq!(last_idle(&empty(), now), Some(Millis::new(90_000)));
    }

    #[test]
    fn a_queue_with_waiting_or_unacknowledged_messages_or_without_figures_is_not_idle() {
        let now = Millis::new(100_000);
        for queue in 0..QUEUES.len() {
            for (ready, unacked) in [
                (Some(1), Some(0)),
                (Some(0), Some(1)),
                (None, Some(0)),
                (Some(0), None),
            ] {
                let mut depths = empty();
                depths[queue].ready = ready;
                depths[queue].unacked = unacked;
                assert_eq!(last_idle(&depths, now), None);
            }
            let mut depths = empty();
            depths.remove(queue);
            assert_eq!(last_idle(&depths, now), None);
        }
    }

    fn queue(name: &str, members: usize, online: usize) -> QueueFigures {
        QueueFigures {
            name: name.to_owned(),
            messages_ready: Some(0),
            messages_unacknowledged: Some(0),
            members: Some(vec![String::new(); members]),
            online: Some(vec![String::new(); online]),
        }
    }

    #[test]
    fn the_figures_of_a_minority_are_unknown() {
        for (members, online, ready) in [(1, 1, Some(0)), (3, 2, Some(0)), (3, 1, None)] {
            assert_eq!(Depth::from(queue("a", members, online)).ready, ready);
        }
    }

    #[test]
    fn a_queue_misses_members_until_it_has_three_or_one_on_each_node() {
        for (members, nodes, missing) in [(1, 1, 0), (1, 3, 2), (2, 5, 1), (3, 5, 0), (5, 5, 0)] {
            let queues = vec![queue("chat.dead", members, 1), queue("other", 1, 1)];
            let expected = [("chat.dead".to_owned(), missing)].into();
            assert_eq!(missing_members(queues, nodes), expected);
        }
    }

    fn answer() -> Vec<u8> {
        let queue =
            |name| json!({ "name": name, "messages_ready": 0, "messages_unacknowledged": 0 });
        Value::from(QUEUES.map(queue).to_vec())
            .to_string()
            .into_bytes()
    }

    proptest! {
        #[test]
        fn the_queues_are_idle_only_if_every_figure_is_zero(body in mutated(vec![answer()])) {
            let mut text = String::from_utf8_lossy(&body).into_owned();
            text.retain(|c| !c.is_whitespace());
            let zeros = text.matches(":0").count();
            if let Ok(figures) = serde_json::from_slice::<Vec<QueueFigures>>(&body) {
                let depths: Vec<Depth> = figures.into_iter().map(Depth::from).collect();
                let is_idle = last_idle(&depths, Millis::new(100_000)).is_some();
                prop_assert!(!is_idle || zeros >= 2 * QUEUES.len());
            }
        }
    }
}

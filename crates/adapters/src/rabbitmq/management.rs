//! What RabbitMQ's management API says about the members of the queues, and its policies.

use futures::future::select_ok;
use model::InvalidValue;
use model::endpoint::{Endpoint, urls_of_hosts};
use model::error::{Error, Result};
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

#[derive(Clone)]
pub(super) struct Management {
    client: reqwest::Client,
    /// One for each host in the address.
    urls: Vec<Url>,
    vhost: String,
    address: Arc<str>,
}

#[derive(Deserialize)]
struct QueueMembers {
    name: String,
    /// The nodes that have a copy of a quorum queue or a stream.
    members: Option<Vec<String>>,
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

    /// How many more members the cluster could give each queue, up to `WANTED_MEMBERS`.
    pub(super) async fn missing_members(&self) -> Result<BTreeMap<String, usize>> {
        let nodes: Vec<IgnoredAny> = self.get(&["nodes"], "name").await?;
        let queues = self.get(&["queues", &self.vhost], "name,members").await?;
        Ok(missing_members(queues, nodes.len()))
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

/// The pattern of a policy that applies to this queue only.
pub(super) fn pattern(queue: &str) -> String {
    format!("^{}$", queue.replace('.', "\\."))
}

/// For each queue of this system whose members are known.
fn missing_members(queues: Vec<QueueMembers>, nodes: usize) -> BTreeMap<String, usize> {
    let missing = |queue: QueueMembers| {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_queue_misses_members_until_it_has_three_or_one_on_each_node() {
        let queue = |name: &str, members| QueueMembers {
            name: name.to_owned(),
            members: Some(vec![String::new(); members]),
        };
        for (members, nodes, missing) in [(1, 1, 0), (1, 3, 2), (2, 5, 1), (3, 5, 0), (5, 5, 0)] {
            let queues = vec![queue("chat.dead", members), queue("other", 1)];
            let expected = [("chat.dead".to_owned(), missing)].into();
            assert_eq!(missing_members(queues, nodes), expected);
        }
    }
}

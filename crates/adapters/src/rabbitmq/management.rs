//! What RabbitMQ's management API says about the queues.
//!
//! Its figures of quorum queues are up to 8 s old (measured: 2.8 to 7.3 s), and after a restart
//! they are absent for a while: absent means unknown, never 0.

use super::topology::QUEUES;
use crate::http_client;
use model::endpoint::Endpoint;
use model::error::{Error, Result};
use model::{InvalidValue, Millis};
use secrecy::ExposeSecret;
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(2);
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
    queues: reqwest::Url,
    address: Arc<str>,
}

#[derive(Deserialize)]
struct QueueFigures {
    name: String,
    messages_ready: Option<u64>,
    messages_unacknowledged: Option<u64>,
}

impl Management {
    pub(super) fn new(endpoint: &Endpoint, vhost: &str) -> Result<Self> {
        let address = endpoint.address();
        let invalid = |problem| Error::invalid("CHAT_RABBITMQ_MANAGEMENT_URL", problem);
        endpoint.uses_tls("https").map_err(invalid)?;
        let queues = endpoint.url.expose_secret().parse::<reqwest::Url>();
        let mut queues = queues.map_err(|why| {
            let problem = format!("{address} is not a URL: {why}");
            invalid(InvalidValue::new(
                problem,
                "write https://USER:PASSWORD@HOST:PORT",
            ))
        })?;
        queues
            .path_segments_mut()
            .expect("a URL of this scheme has a path")
            .pop_if_empty()
            .extend(["api", "queues", vhost]);
        let columns = "name,messages_ready,messages_unacknowledged";
        queues.query_pairs_mut().append_pair("columns", columns);
        let client = client(endpoint).map_err(|why| {
            let problem = format!("the CA certificates for {address} cannot be used: {why}");
            invalid(InvalidValue::new(problem, "check the CA file"))
        })?;
        Ok(Self {
            client,
            queues,
            address: address.into(),
        })
    }

    /// Sets the policy for one queue, which is named like it, or removes that policy.
    pub(super) async fn set_policy(&self, queue: &str, definition: Option<&Value>) -> Result<()> {
        let mut url = self.queues.clone();
        url.set_query(None);
        url.set_path(&self.queues.path().replace("/api/queues/", "/api/policies/"));
        url.set_path(&format!("{}/{queue}", url.path()));
        let request = match definition {
            Some(definition) => self.client.put(url).json(&json!({ "pattern": pattern(queue), "apply-to": "queues", "definition": definition })),
            None => self.client.delete(url),
        };
        request
            .send()
            .await
            .and_then(reqwest::Response::error_for_status)
            .map(drop)
            .map_err(|error| Error::unavailable("queue", error.without_url()))
    }

    /// The number of messages in each queue of this virtual host.
    pub(super) async fn depths(&self) -> Result<Vec<Depth>> {
        let unavailable = |error: reqwest::Error| {
            let address = &self.address;
            // The URL in the error contains the password.
            let error = error.without_url();
            Error::unavailable("queue", format!("management API at {address}: {error}"))
        };
        let answer = self.client.get(self.queues.clone()).send().await;
        let answer = answer.and_then(reqwest::Response::error_for_status);
        let figures: Vec<QueueFigures> = answer
            .map_err(unavailable)?
            .json()
            .await
            .map_err(unavailable)?;
        Ok(figures.into_iter().map(Depth::from).collect())
    }
}

impl From<QueueFigures> for Depth {
    fn from(figures: QueueFigures) -> Self {
        Self {
            queue: figures.name,
            ready: figures.messages_ready,
            unacked: figures.messages_unacknowledged,
        }
    }
}

/// The pattern of a policy that applies to this queue only.
pub(super) fn pattern(queue: &str) -> String {
    format!("^{}$", queue.replace('.', "\\."))
}

fn client(endpoint: &Endpoint) -> reqwest::Result<reqwest::Client> {
    let builder = http_client::builder().timeout(TIMEOUT);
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

//! The queues of a cluster, read and changed through the management API of RabbitMQ.

use crate::http::http;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

/// The maximum age of the statistics of quorum queues (measured: up to 7.3 s).
pub const LAG: Duration = Duration::from_secs(10);
/// The queue of dead letters: commands that no worker could process.
pub const DEAD: &str = "chat.dead";

/// The stream of the journal, which is never empty.
pub const JOURNAL: &str = "chat.journal";

/// The queues of one virtual host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Queues {
    /// `http://user:password@host:port/api/queues/vhost`
    url: String,
}

/// A message in the format of the management API.
#[derive(Clone, Debug, Deserialize)]
pub struct Message {
    pub routing_key: String,
    pub properties: Value,
    pub payload: String,
}

#[derive(Clone, Debug, Deserialize)]
struct QueueStatistics {
    name: String,
    messages_ready: Option<u64>,
    messages_unacknowledged: Option<u64>,
    message_stats: Option<MessageStatistics>,
}

#[derive(Clone, Debug, Deserialize)]
struct MessageStatistics {
    #[serde(default)]
    redeliver: u64,
}

impl Queues {
    /// `management` is the URL of the management API, with credentials.
    pub fn new(management: &str, vhost: &str) -> Self {
        let management = management.trim_end_matches('/');
        Self {
            url: format!("{management}/api/queues/{vhost}"),
        }
    }

    /// The number of messages in each queue, ready or unacknowledged. `None` while RabbitMQ does
    /// not report the number of every queue.
    pub async fn depths(&self, http: &reqwest::Client) -> Option<BTreeMap<String, u64>> {
        let depth = |queue: QueueStatistics| {
            let depth = queue.messages_ready? + queue.messages_unacknowledged?;
            Some((queue.name, depth))
        };
        let statistics = self.statistics(http).await?;
        statistics.into_iter().map(depth).collect()
    }

    /// The number of redeliveries in all queues so far. `None` while RabbitMQ does not answer.
    pub async fn redelivered(&self, http: &reqwest::Client) -> Option<u64> {
        let statistics = self.statistics(http).await?;
        let redelivered = |queue: &QueueStatistics| {
            queue
                .message_stats
                .as_ref()
                .map_or(0, |stats| stats.redeliver)
        };
        Some(statistics.iter().map(redelivered).sum())
    }

    /// The names of all queues.
    pub async fn names(&self) -> Vec<String> {
        let statistics = self.statistics(&http()).await;
        let statistics = statistics.expect("RabbitMQ answers");
        statistics.into_iter().map(|queue| queue.name).collect()
    }

    /// Deletes a queue with all its messages.
    pub async fn delete(&self, queue: &str) {
        let deleted = http().delete(self.queue_url(queue)).send().await;
        expect_success(deleted);
    }

    pub async fn delete_exchange(&self, exchange: &str) {
        let url = self.url.replace("/api/queues/", "/api/exchanges/");
        let deleted = http().delete(format!("{url}/{exchange}")).send().await;
        expect_success(deleted);
    }

    /// Removes all ready messages from a queue, and returns them.
    pub async fn take_all(&self, queue: &str) -> Vec<Message> {
        let options = json!({ "count": 1_000, "ackmode": "ack_requeue_false", "encoding": "auto" });
        let mut taken = Vec::new();
        loop {
            let url = format!("{}/get", self.queue_url(queue));
            let response = expect_success(http().post(url).json(&options).send().await);
            let messages: Vec<Message> = response.json().await.expect("messages are JSON");
            if messages.is_empty() {
                return taken;
            }
            taken.extend(messages);
        }
    }

    /// Publishes the message as a new one, to the queue that its routing key names.
    pub async fn put(&self, message: &Message) {
        let url = self.url.replace("/api/queues/", "/api/exchanges/");
        let published = json!({
            "properties": message.properties,
            "routing_key": message.routing_key,
            "payload": message.payload,
            "payload_encoding": "string",
        });
        let url = format!("{url}/amq.default/publish");
        let response = expect_success(http().post(url).json(&published).send().await);
        let result: Value = response.json().await.expect("the response is JSON");
        assert_eq!(result["routed"], true, "{message:?}");
    }

    fn queue_url(&self, queue: &str) -> String {
        format!("{}/{queue}", self.url)
    }

    /// `None` while RabbitMQ does not answer. Queues for notifications, which belong to one process
    /// each, and the journal are left out.
    async fn statistics(&self, http: &reqwest::Client) -> Option<Vec<QueueStatistics>> {
        let columns = "name,messages_ready,messages_unacknowledged,message_stats.redeliver";
        let request = http.get(format!("{}?columns={columns}", self.url));
        let response = request.send().await.ok()?.error_for_status().ok()?;
        let mut statistics: Vec<QueueStatistics> = response.json().await.ok()?;
        statistics.retain(|queue| queue.name.starts_with("chat.") && queue.name != JOURNAL);
        Some(statistics)
    }
}

fn expect_success(response: reqwest::Result<reqwest::Response>) -> reqwest::Response {
    let response = response.expect("RabbitMQ answers");
    response.error_for_status().expect("the request succeeds")
}

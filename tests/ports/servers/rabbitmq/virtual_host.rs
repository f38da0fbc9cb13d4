//! A virtual host for one test, deleted at the end of the test even if it fails.

use adapters::identity::Identity;
use adapters::rabbitmq::{RabbitQueue, RabbitSettings};
use model::SystemId;
use model::endpoint::{Endpoint, Trust};
use ports::Publisher;
use std::future::Future;
use std::time::{Duration, Instant};
use testkit::private_server::PrivateServer;
use testkit::servers::{self, RABBITMQ, RABBITMQ_MANAGEMENT};

/// How long a test waits for the server.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);
/// The system that the queues of tests belong to.
pub(crate) const SYSTEM: SystemId = SystemId::from_random(1);

#[derive(Clone)]
pub(crate) struct VirtualHost {
    /// `amqp://user:password@host:port`.
    pub(crate) server: String,
    pub(crate) management: String,
    pub(crate) vhost: String,
    client: reqwest::Client,
}

/// Runs a test in its own virtual host. Skips the test if there is no server.
pub(crate) async fn in_virtual_host<F, T>(test: F)
where
    F: FnOnce(VirtualHost) -> T,
    T: Future<Output = ()> + Send + 'static,
{
    let (Some(server), Some(management)) = (
        servers::address(RABBITMQ),
        servers::address(RABBITMQ_MANAGEMENT),
    ) else {
        return;
    };
    VirtualHost::new(&server, &management).run(test).await;
}

impl VirtualHost {
    /// A virtual host that still has to be created.
    pub(crate) fn of(server: &PrivateServer) -> Self {
        Self::new(
            &server.address(RABBITMQ),
            &server.address(RABBITMQ_MANAGEMENT),
        )
    }

    pub(crate) fn new(server: &str, management: &str) -> Self {
        // reqwest panics without a crypto provider. An error means that one is installed already,
        // which is fine.
        let _ = rustls::crypto::ring::default_provider().install_default();
        Self {
            server: server.trim_end_matches('/').to_owned(),
            management: management.trim_end_matches('/').to_owned(),
            vhost: format!("test-{:016x}", rand::random::<u64>()),
            client: reqwest::Client::new(),
        }
    }

    pub(crate) async fn run<F, T>(self, test: F)
    where
        F: FnOnce(Self) -> T,
        T: Future<Output = ()> + Send + 'static,
    {
        self.create().await;
        let outcome = tokio::spawn(test(self.clone())).await;
        let path = format!("vhosts/{}", self.vhost);
        self.call(reqwest::Method::DELETE, &path, None).await;
        if let Err(error) = outcome {
            std::panic::resume_unwind(error.into_panic());
        }
    }

    /// Creates the virtual host. Only `run` deletes it again.
    pub(crate) async fn create(&self) {
        let path = format!("vhosts/{}", self.vhost);
        self.call(reqwest::Method::PUT, &path, None).await;
    }

    /// Calls the management API. Returns the JSON of the response, or null if there is none.
    pub(crate) async fn call(
        &self,
        method: reqwest::Method,
        path: &str,
        body: Option<serde_json::Value>,
    ) -> serde_json::Value {
        let mut request = self
            .client
            .request(method, format!("{}/api/{path}", self.management));
        if let Some(body) = body {
            request = request.json(&body);
        }
        let response = request.send().await.unwrap().error_for_status().unwrap();
        response.json().await.unwrap_or_default()
    }

    pub(crate) fn settings(&self) -> RabbitSettings {
        let endpoint = |url: String| Endpoint {
            url: url.into(),
            trust: Trust {
                ca_pem: None,
                plaintext: true,
            },
        };
        RabbitSettings {
            endpoint: endpoint(format!("{}/{}", self.server, self.vhost)),
            identity: Identity::known(SYSTEM),
            management: Some(endpoint(self.management.clone())),
            declares: true,
            max_queue_bytes: RabbitSettings::MAX_QUEUE_BYTES,
            journal: None,
            partitions: model::Partitions::ONE,
        }
    }

    /// Opens the queue and waits until it is ready.
    pub(crate) async fn ready(&self) -> RabbitQueue {
        let queue = RabbitQueue::open(self.settings()).unwrap();
        wait_until_ready(&queue).await;
        queue
    }
}

pub(crate) async fn wait_until_ready(queue: &RabbitQueue) {
    let deadline = Instant::now() + TIMEOUT;
    while let Err(error) = queue.ready().await {
        assert!(Instant::now() < deadline, "not ready: {error}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

//! An index for one test, removed at the end of the test.

use adapters::elasticsearch::ElasticIndex;
use model::clock;
use model::endpoint::{Endpoint, Trust};
use reqwest::{Method, StatusCode};
use serde_json::Value;
use testkit::servers;
use tokio::sync::OnceCell;

/// The age at which another test removes the indices that a killed test left behind.
const LEFTOVER_MS: i64 = 3_600_000;
const START: &str = "test-";

/// Indices with a prefix that only one test uses.
pub(super) struct TestIndex {
    pub(super) prefix: String,
    pub(super) server: RestApi,
}

impl TestIndex {
    /// Prints `SKIPPED` and returns `None` if there is no server.
    pub(super) async fn new() -> Option<Self> {
        static CLEANED: OnceCell<()> = OnceCell::const_new();
        let server = RestApi {
            url: servers::address(servers::ELASTICSEARCH)?,
        };
        CLEANED.get_or_init(|| server.remove_leftovers()).await;
        let (now, random) = (clock::now().get(), clock::random_u64() >> 32);
        let prefix = format!("{START}{now}-{random:x}");
        Some(Self { prefix, server })
    }

    /// Opens the index as one program does, without creating it.
    pub(super) fn open_at(&self, url: &str) -> ElasticIndex {
        ElasticIndex::open(&endpoint(url), &self.prefix).unwrap()
    }

    /// Opens the index, and creates it if it does not exist.
    pub(super) async fn open(&self) -> ElasticIndex {
        let index = self.open_at(&self.server.url);
        index.ensure().await.unwrap();
        index
    }
}

impl Drop for TestIndex {
    fn drop(&mut self) {
        let (server, prefix) = (self.server.clone(), self.prefix.clone());
        let removal = move || {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build();
            runtime.unwrap().block_on(async {
                for name in server.indices(&prefix).await {
                    server.remove(&name).await;
                }
            });
        };
        // A thread of its own, because a runtime cannot block inside the runtime of the test.
        let _ = std::thread::spawn(removal).join();
    }
}

pub(super) fn endpoint(url: &str) -> Endpoint {
    Endpoint {
        url: url.to_owned().into(),
        trust: Trust {
            ca_pem: None,
            plaintext: true,
        },
    }
}

/// Direct access to the server's REST API.
#[derive(Clone)]
pub(super) struct RestApi {
    pub(super) url: String,
}

impl RestApi {
    pub(super) async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<&str>,
    ) -> (StatusCode, Value) {
        let _ = rustls::crypto::ring::default_provider().install_default();
        let http = reqwest::Client::builder()
            .tls_certs_only([])
            .no_proxy()
            .build()
            .unwrap();
        let url = format!("{}/{path}", self.url.trim_end_matches('/'));
        let request = http
            .request(method, url)
            .header("content-type", "application/json");
        let request = request.body(body.unwrap_or_default().to_owned());
        let response = request.send().await.unwrap();
        let status = response.status();
        (status, response.json().await.unwrap_or_default())
    }

    pub(super) async fn indices(&self, prefix: &str) -> Vec<String> {
        let path = format!("{prefix}*?filter_path=*.aliases");
        let (_, indices) = self.send(Method::GET, &path, None).await;
        let names = indices
            .as_object()
            .into_iter()
            .flat_map(|indices| indices.keys());
        names.cloned().collect()
    }

    pub(super) async fn remove(&self, index: &str) {
        self.send(Method::DELETE, index, None).await;
    }

    async fn remove_leftovers(&self) {
        let age_ms = |name: &str| {
            let created_at = name
                .strip_prefix(START)?
                .split('-')
                .next()?
                .parse::<i64>()
                .ok()?;
            Some(clock::now().get() - created_at)
        };
        for name in self.indices(START).await {
            if age_ms(&name).is_some_and(|age_ms| age_ms > LEFTOVER_MS) {
                self.remove(&name).await;
            }
        }
    }
}

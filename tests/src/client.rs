//! The client of all tests, for a system on the network or a router in this process. It checks
//! every response against the contract, so every test also tests the OpenAPI document.

mod call;
mod objects;

use crate::addresses::Addresses;
use crate::contract::Contract;
use crate::eventually::eventually;
use crate::response::Response;
use axum::Router;
pub use call::Call;
pub use objects::{application_of, token_of};
use reqwest::{Method, redirect};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// Timeout of a request. Longer than the server's own, so that its 504 arrives.
const TIMEOUT: Duration = Duration::from_secs(20);
/// How long an unused connection stays open. A program that stops waits up to a second for the
/// clients of such connections.
const IDLE_TIMEOUT: Duration = Duration::from_millis(100);
/// Time for workers and the index to catch up, on a machine that is busy with other tests.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(60);

/// A client of one system with one key. Cheap to clone: connections and the contract are shared.
#[derive(Clone)]
pub struct Client {
    http: reqwest::Client,
    addresses: Addresses,
    /// Answers all requests instead of the addresses.
    router: Option<Router>,
    /// The number of requests so far. It selects the API for the next one, in turn.
    requests: Arc<AtomicUsize>,
    key: Option<String>,
    contract: Arc<Contract>,
    checks_only_errors: bool,
}

impl Client {
    /// Uses the administrator's key if the system has one. Reads the contract from `/openapi.json`.
    pub async fn new(addresses: &Addresses) -> Self {
        let http = http();
        let document = document_of(&http, addresses).await;
        Self {
            http,
            addresses: addresses.clone(),
            router: None,
            requests: Arc::default(),
            key: addresses.admin_key.clone(),
            contract: Arc::new(Contract::new(&document)),
            checks_only_errors: false,
        }
    }

    /// A client without a key, whose requests go to the router without a connection.
    pub fn of_router(router: Router, contract: Arc<Contract>) -> Self {
        Self {
            http: http(),
            addresses: Addresses {
                apis: vec!["http://localhost".to_owned()],
                admins: Vec::new(),
                admin_key: None,
                queues: None,
            },
            router: Some(router),
            requests: Arc::default(),
            key: None,
            contract,
            checks_only_errors: false,
        }
    }

    /// The same client with other addresses, which a system may have after a restart.
    pub fn at(&self, addresses: &Addresses) -> Self {
        Self {
            addresses: addresses.clone(),
            ..self.clone()
        }
    }

    pub fn with_key(&self, key: &str) -> Self {
        Self {
            key: Some(key.to_owned()),
            ..self.clone()
        }
    }

    pub fn without_key(&self) -> Self {
        Self {
            key: None,
            ..self.clone()
        }
    }

    /// A client that checks only errors against the contract. Checking a million successful
    /// responses would take the processors from the system under test.
    pub fn checking_only_errors(&self) -> Self {
        Self {
            checks_only_errors: true,
            ..self.clone()
        }
    }

    /// The OpenAPI document as it is served now.
    pub async fn document(&self) -> Value {
        document_of(&self.http, &self.addresses).await
    }

    /// Sends a GET of `path` to the admin port of each process, which the contract does not
    /// describe. Returns status and text.
    pub async fn get_admin_ports(&self, path: &str) -> Vec<(u16, String)> {
        let mut responses = Vec::new();
        for admin in &self.addresses.admins {
            let response = self.http.get(format!("{admin}{path}")).send().await;
            let response = response.expect("the admin port answers");
            let status = response.status().as_u16();
            let text = response.text().await;
            responses.push((status, text.expect("the response is text")));
        }
        responses
    }

    /// The number of messages in each queue. Empty for a single process, which has no queues.
    /// `None` while RabbitMQ does not report the number of every queue.
    pub async fn depths(&self) -> Option<BTreeMap<String, u64>> {
        match &self.addresses.queues {
            Some(queues) => queues.depths(&self.http).await,
            None => Some(BTreeMap::new()),
        }
    }

    /// The number of redeliveries so far. `None` while RabbitMQ does not answer.
    pub async fn redelivered(&self) -> Option<u64> {
        match &self.addresses.queues {
            Some(queues) => queues.redelivered(&self.http).await,
            None => Some(0),
        }
    }

    /// Whether creates are accepted only after their commit.
    pub fn stores_on_accept(&self) -> bool {
        self.addresses.queues.is_none()
    }

    pub fn contract(&self) -> &Contract {
        &self.contract
    }

    /// Prepares a request. `path` starts with a slash and is sent unchanged.
    pub fn call(&self, method: Method, path: &str) -> Call {
        let number = self.requests.fetch_add(1, Ordering::Relaxed);
        let api = &self.addresses.apis[number % self.addresses.apis.len()];
        let call = Call {
            contract: self.contract.clone(),
            checks_only_errors: self.checks_only_errors,
            router: self.router.clone(),
            request: self.http.request(method.clone(), format!("{api}{path}")),
            method,
            path: path.to_owned(),
        };
        match &self.key {
            Some(key) => call.key(key),
            None => call,
        }
    }

    pub async fn get(&self, path: &str) -> Response {
        self.call(Method::GET, path).send().await
    }

    /// Like `get`, but retries after a 503, as clients should. Only for searches: other reads of a
    /// system at rest must succeed immediately.
    pub async fn read(&self, path: &str) -> Response {
        self.get_until(path, |read| read.status != 503).await
    }

    /// Repeats `get` until the response meets the condition.
    #[track_caller]
    pub fn get_until(
        &self,
        path: &str,
        condition: impl Fn(&Response) -> bool,
    ) -> impl Future<Output = Response> {
        eventually(CATCH_UP_TIMEOUT, || self.get(path), condition)
    }

    pub async fn post(&self, path: &str, body: Value) -> Response {
        self.call(Method::POST, path).json(body).send().await
    }

    pub async fn patch(&self, path: &str, body: Value) -> Response {
        self.call(Method::PATCH, path).json(body).send().await
    }

    pub async fn put(&self, path: &str, body: Value) -> Response {
        self.call(Method::PUT, path).json(body).send().await
    }

    pub async fn delete(&self, path: &str) -> Response {
        self.call(Method::DELETE, path).send().await
    }

    /// Reads all pages of a list or of a search, by following their `Link` headers.
    pub async fn pages(&self, path: &str) -> Vec<Response> {
        let is_search = path.contains("/search?");
        let mut pages = Vec::new();
        let mut next = Some(path.to_owned());
        while let Some(path) = next {
            let page = self.get_until(&path, |page| !is_search || page.status != 503);
            let page = page.await.expect(200);
            next = page.next_link();
            pages.push(page);
        }
        pages
    }

    /// The objects on all pages of a list.
    pub async fn list(&self, path: &str) -> Vec<Value> {
        let data = |page: Response| page.body["data"].as_array().cloned();
        let pages = self.pages(path).await.into_iter();
        pages
            .flat_map(|page| data(page).expect("a list has data"))
            .collect()
    }

    /// The numbers on each page of a list or of a search.
    pub async fn numbers(&self, path: &str) -> Vec<Vec<u64>> {
        let pages = self.pages(path).await;
        pages.iter().map(Response::numbers).collect()
    }
}

fn http() -> reqwest::Client {
    crate::http::builder()
        .timeout(TIMEOUT)
        .pool_idle_timeout(IDLE_TIMEOUT)
        .tcp_nodelay(true)
        .redirect(redirect::Policy::none())
        .build()
        .expect("a client for plain HTTP can be built")
}

async fn document_of(http: &reqwest::Client, addresses: &Addresses) -> Value {
    let response = http
        .get(format!("http://{}/openapi.json", addresses.api_host()))
        .send()
        .await;
    let document = response.expect("the system answers").json().await;
    document.expect("the document is JSON")
}

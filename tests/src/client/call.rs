//! A request that has not been sent yet. Its response is checked against the contract.

use crate::contract::Contract;
use crate::response::Response;
use axum::Router;
use axum::body::{Body, to_bytes};
use reqwest::header::CONTENT_TYPE;
use reqwest::{Method, RequestBuilder};
use serde_json::Value;
use std::borrow::Borrow;
use std::sync::Arc;
use tower::ServiceExt;

pub struct Call {
    pub(super) contract: Arc<Contract>,
    pub(super) checks_only_errors: bool,
    /// Answers the request without a connection. `None`: the request goes to its URL.
    pub(super) router: Option<Router>,
    pub(super) method: Method,
    pub(super) path: String,
    pub(super) request: RequestBuilder,
}

impl Call {
    pub fn json(self, body: impl Borrow<Value>) -> Self {
        self.raw("application/json", body.borrow().to_string())
    }

    pub fn raw(mut self, media: &str, body: impl Into<Vec<u8>>) -> Self {
        self.request = self.request.header(CONTENT_TYPE, media).body(body.into());
        self
    }

    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.request = self.request.header(name, value);
        self
    }

    /// Adds a key or a token. The client must not have one.
    pub fn key(self, key: &str) -> Self {
        self.header("Authorization", &format!("Bearer {key}"))
    }

    pub fn idempotency_key(self, key: &str) -> Self {
        self.header("Idempotency-Key", key)
    }

    /// Adds the header `Prefer: wait=N`.
    pub fn wait(self, seconds: u8) -> Self {
        self.header("Prefer", &format!("wait={seconds}"))
    }

    /// Sends the request for a stream of events. Its response is not checked, and ends with the
    /// timeout of the client.
    pub async fn open_stream(self) -> reqwest::Result<reqwest::Response> {
        self.header("Accept", "text/event-stream")
            .request
            .send()
            .await
    }

    /// Panics if the system does not answer, or if the response violates the contract.
    pub async fn send(self) -> Response {
        let request = format!("{} {}", self.method, self.path);
        match self.try_send().await {
            Ok(response) => response,
            Err(error) => panic!("{request}: {error:?}"),
        }
    }

    /// Like `send`, but returns an error if the system does not answer.
    pub async fn try_send(self) -> reqwest::Result<Response> {
        let (method, path) = (self.method, self.path);
        let response = match self.router {
            Some(router) => ask_router(router, &path, self.request.build()?).await,
            None => ask_server(self.request).await?,
        };
        if self.checks_only_errors && response.status < 400 {
            return Ok(response);
        }
        let faults = self.contract.faults(&method, &path, &response);
        assert!(
            faults.is_empty(),
            "{method} {path}: {faults:?} in {response:?}"
        );
        Ok(response)
    }
}

async fn ask_server(request: RequestBuilder) -> reqwest::Result<Response> {
    let received = request.send().await?;
    let (status, headers) = (received.status().as_u16(), received.headers().clone());
    Ok(Response::new(status, headers, received.bytes().await?))
}

/// The router gets `path` as it is, without the normalization of a URL.
async fn ask_router(router: Router, path: &str, request: reqwest::Request) -> Response {
    let body = request.body().and_then(reqwest::Body::as_bytes);
    let mut sent = axum::http::Request::new(Body::from(body.unwrap_or_default().to_vec()));
    *sent.method_mut() = request.method().clone();
    *sent.uri_mut() = path.parse().expect("the path is a URI");
    *sent.headers_mut() = request.headers().clone();
    let Ok(received) = router.oneshot(sent).await;
    let (head, body) = received.into_parts();
    let bytes = to_bytes(body, usize::MAX).await.expect("the body ends");

    Response::new(head.status.as_u16(), head.headers, bytes)
}

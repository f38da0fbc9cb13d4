//! A complete system in a temporary directory, and a client that checks each response against the OpenAPI
//! document.

use crate::contract;
use adapters::memory::limiter::MemoryLimiter;
use adapters::{Embedded, EmbeddedSettings, open_embedded};
use api::ApiSettings;
use axum::Router;
use axum::body::Body;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request};
use http_body_util::BodyExt;
use model::rates::Rates;
use model::user_tokens::SigningKeys;
use process::settings::Auth;
use serde_json::{Value, json};
use sqlx::{AnyConnection, Connection, Executor};
use std::sync::Arc;
use std::time::Duration;
use tower::ServiceExt;
use worker::WorkerTasks;

pub(crate) const ADMIN_KEY: &str = "an-admin-key-of-some-length";
/// The path prefix of systems that have one. The OpenAPI document describes the paths below it.
pub(crate) const PATH_PREFIX: &str = "/team/chat";

pub(crate) fn without_keys() -> ApiSettings {
    ApiSettings {
        auth: Auth::None,
        signing_keys: SigningKeys::new(vec!["a-signing-key".into()]),
        rates: Rates::OFF,
        trusted_proxies: 0,
        path_prefix: None,
        cors_origins: Vec::new(),
        max_streams: 100,
        webhook_networks: Vec::new(),
        page: false,
    }
}

pub(crate) fn with_keys() -> ApiSettings {
    ApiSettings {
        auth: Auth::Keys {
            admin_keys: vec![ADMIN_KEY.into()],
        },
        ..without_keys()
    }
}

pub(crate) struct System {
    pub(crate) router: Router,
    pub(crate) embedded: Embedded,
    _running: WorkerTasks,
    dir: tempfile::TempDir,
}

/// A system without keys and rate limits.
pub(crate) async fn start_system() -> System {
    System::with(without_keys()).await
}

impl System {
    pub(crate) async fn with(settings: ApiSettings) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let backends = EmbeddedSettings {
            data_dir: dir.path().to_owned(),
            number_block: 256,
            max_pages: None,
        };
        let embedded = open_embedded(&backends).await.unwrap();
        let running = worker::start(
            &embedded.worker_ports,
            embedded.take_overflow(),
            Duration::from_millis(100),
        )
        .await
        .unwrap();
        let router = api::router(
            ops::Ops::new(embedded.ports.clone()),
            Arc::new(MemoryLimiter::default()),
            settings,
        );
        Self {
            router,
            embedded,
            _running: running,
            dir,
        }
    }

    /// Executes a statement in the database directly, without the system.
    pub(crate) async fn execute(&self, sql: &'static str) {
        let file = self.dir.path().join("chat.db");
        let mut conn = AnyConnection::connect(&format!("sqlite://{}", file.display()))
            .await
            .unwrap();
        let result = conn.execute(sql).await.unwrap();
        assert!(result.rows_affected() > 0, "{sql}");
        conn.close().await.unwrap();
    }

    /// Executes a `SELECT COUNT(*)` in the database directly.
    pub(crate) async fn count(&self, sql: &'static str) -> i64 {
        let file = self.dir.path().join("chat.db");
        let mut conn = AnyConnection::connect(&format!("sqlite://{}", file.display()))
            .await
            .unwrap();
        let count = sqlx::query_scalar(sql).fetch_one(&mut conn).await.unwrap();
        conn.close().await.unwrap();
        count
    }

    pub(crate) fn call(&self, method: Method, path: &str) -> Call {
        call(&self.router, method, path)
    }

    pub(crate) async fn get(&self, path: &str) -> Response {
        self.call(Method::GET, path).send().await
    }

    pub(crate) async fn post(&self, path: &str, body: Value) -> Response {
        self.call(Method::POST, path).json(body).send().await
    }

    pub(crate) async fn patch(&self, path: &str, body: Value) -> Response {
        self.call(Method::PATCH, path).json(body).send().await
    }

    pub(crate) async fn delete(&self, path: &str) -> Response {
        self.call(Method::DELETE, path).send().await
    }

    /// Creates an application with the admin key. The response contains its first key.
    pub(crate) async fn create_application_with_key(&self) -> Response {
        let create = self.call(Method::POST, "/api/v1/applications");
        let create = create.key(ADMIN_KEY).json(json!({ "name": "a" }));
        create.send().await.expect(201)
    }

    /// Returns the path of the new application.
    pub(crate) async fn create_application(&self) -> String {
        let created = self
            .post("/api/v1/applications", json!({ "name": "an application" }))
            .await
            .expect(201);
        format!(
            "/api/v1/applications/{}",
            created.body["token"].as_str().unwrap()
        )
    }

    /// Creates a chat in a new application and returns its path.
    pub(crate) async fn create_chat(&self) -> String {
        let application = self.create_application().await;
        let created = self
            .post(&format!("{application}/chats"), json!({}))
            .await
            .expect(201);
        created.location()
    }

    /// Sends a message to the chat and returns its path.
    pub(crate) async fn create_message(&self, chat: &str, content: &str) -> String {
        self.post(&format!("{chat}/messages"), json!({ "content": content }))
            .await
            .expect(201)
            .location()
    }
}

pub(crate) fn call(router: &Router, method: Method, path: &str) -> Call {
    Call {
        router: router.clone(),
        method,
        path: path.to_owned(),
        headers: HeaderMap::new(),
        body: Vec::new(),
    }
}

pub(crate) struct Call {
    router: Router,
    method: Method,
    path: String,
    headers: HeaderMap,
    body: Vec<u8>,
}

impl Call {
    pub(crate) fn header(mut self, name: &'static str, value: &str) -> Self {
        self.headers.append(
            HeaderName::from_static(name),
            HeaderValue::from_bytes(value.as_bytes()).unwrap(),
        );
        self
    }

    pub(crate) fn key(self, key: &str) -> Self {
        self.header("authorization", &format!("Bearer {key}"))
    }

    pub(crate) fn json(self, body: Value) -> Self {
        self.raw("application/json", body.to_string())
    }

    pub(crate) fn raw(self, media: &str, body: impl Into<Vec<u8>>) -> Self {
        Self {
            body: body.into(),
            ..self
        }
        .header("content-type", media)
    }

    /// Sends the request and checks the response against the OpenAPI document.
    pub(crate) async fn send(self) -> Response {
        let mut request = Request::new(Body::from(self.body));
        *request.method_mut() = self.method.clone();
        *request.uri_mut() = self.path.parse().unwrap();
        *request.headers_mut() = self.headers;
        let (parts, body) = self.router.oneshot(request).await.unwrap().into_parts();
        let bytes = body.collect().await.unwrap().to_bytes();
        let text = String::from_utf8(bytes.to_vec()).unwrap();
        let body = serde_json::from_str(&text).unwrap_or_default();
        let response = Response {
            status: parts.status.as_u16(),
            headers: parts.headers,
            body,
            text,
        };
        let path = self.path.strip_prefix(PATH_PREFIX).unwrap_or(&self.path);
        contract::check(&self.method, path, &response);
        response
    }
}

#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) status: u16,
    pub(crate) headers: HeaderMap,
    /// Null if the body is not JSON.
    pub(crate) body: Value,
    pub(crate) text: String,
}

impl Response {
    #[track_caller]
    pub(crate) fn expect(self, status: u16) -> Self {
        assert_eq!(self.status, status, "{self:?}");
        self
    }

    /// Expects problem details with this status and a type that ends in `slug`.
    #[track_caller]
    pub(crate) fn expect_problem(self, status: u16, slug: &str) -> Self {
        let response = self.expect(status);
        assert_eq!(
            response.body["type"],
            format!("urn:chatsystem:problem:{slug}"),
            "{response:?}"
        );
        response
    }

    #[track_caller]
    pub(crate) fn expect_detail(self, part: &str) -> Self {
        let detail = self.body["detail"].as_str().unwrap_or_default();
        assert!(detail.contains(part), "{part:?} is not in {self:?}");
        self
    }

    /// Expects problem details with exactly these invalid fields.
    #[track_caller]
    pub(crate) fn expect_invalid(self, fields: &[&str]) -> Self {
        let response = self.expect_problem(400, "invalid-request");
        let errors = response.body["errors"].as_array().unwrap();
        let invalid: Vec<&str> = errors
            .iter()
            .map(|error| error["field"].as_str().unwrap())
            .collect();
        assert_eq!(invalid, fields, "{response:?}");
        response
    }

    pub(crate) fn header(&self, name: &str) -> &str {
        self.headers
            .get(name)
            .map_or("", |value| value.to_str().unwrap())
    }

    #[track_caller]
    pub(crate) fn location(&self) -> String {
        assert!(self.headers.contains_key("location"), "{self:?}");
        self.header("location").to_owned()
    }

    /// Path and query of the next page.
    pub(crate) fn next_link(&self) -> Option<String> {
        let link = self.header("link");
        let target = link.strip_prefix('<')?.strip_suffix(">; rel=\"next\"")?;
        Some(target.to_owned())
    }
}

/// Moves the clock of the test's runtime forward, so that a timeout expires at once.
pub(crate) async fn skip(duration: Duration) {
    tokio::time::pause();
    tokio::time::advance(duration).await;
    tokio::time::resume();
}

/// Repeats the request until `is_expected` accepts the response. Panics after 20 seconds.
pub(crate) async fn eventually<F: Future<Output = Response>>(
    send: impl Fn() -> F,
    is_expected: impl Fn(&Response) -> bool,
) -> Response {
    let deadline = tokio::time::Instant::now() + Duration::from_secs(20);
    loop {
        let response = send().await;
        if is_expected(&response) {
            return response;
        }
        assert!(
            tokio::time::Instant::now() < deadline,
            "no expected response within 20 seconds, the last one was {response:?}"
        );
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

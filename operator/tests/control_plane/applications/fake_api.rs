//! A fake of the routes of the API that the operator uses for ChatApplications.

use crate::fake_kubelet::create_ready_pod;
use crate::namespace::TestNamespace;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{delete, get, post, put};
use axum::{Json, Router};
use operator::names::Component;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

pub(super) const ADMIN_KEY: &str = "the-admin-key-of-acme";
/// As many keys as an application can have in the real API.
const MAX_KEYS: usize = 2;

/// A fake of the API of the ChatSystem `acme`, with its routes for applications and their keys.
/// Like the real one, it creates at most one application for each idempotency key, and shows a key
/// only once.
#[derive(Clone, Default)]
pub(super) struct FakeChatApi {
    /// By idempotency key.
    pub(super) applications: Arc<Mutex<BTreeMap<String, FakeApplication>>>,
    /// The number of applications that were ever created.
    created: Arc<AtomicUsize>,
    /// Whether every second create is refused with 429.
    pub(super) is_rate_limited: Arc<AtomicBool>,
    has_refused: Arc<AtomicBool>,
    /// Whether requests that show an application or set its quota are refused with 429.
    pub(super) is_overloaded: Arc<AtomicBool>,
}

#[derive(Clone, Default)]
pub(super) struct FakeApplication {
    name: Value,
    pub(super) token: String,
    pub(super) quota: Value,
    /// `None` until it is set.
    pub(super) rate_limit: Option<Value>,
    pub(super) retention_days: Value,
    pub(super) is_deleted: bool,
    /// Each key, and whether it was revoked.
    pub(super) keys: Vec<(String, bool)>,
}

impl FakeApplication {
    pub(super) fn active_keys(&self) -> Vec<String> {
        let active = self.keys.iter().filter(|(_, is_revoked)| !is_revoked);
        active.map(|(key, _)| key.clone()).collect()
    }

    fn json(&self) -> Value {
        let rates = self.rate_limit.clone().unwrap_or_else(|| json!({}));
        json!({
            "token": self.token,
            "quota": self.quota,
            "rate_limit": rates,
            "retention_days": self.retention_days,
        })
    }

    fn add_key(&mut self) -> String {
        let key = format!("cs_{}_secret-of-{}", self.keys.len(), self.token);
        self.keys.push((key.clone(), false));
        key
    }
}

impl FakeChatApi {
    /// Starts the server as one of `tasks`, and creates a ready pod with its address.
    pub(super) async fn start(tasks: &mut JoinSet<()>, namespace: &TestNamespace) -> Self {
        let api = Self::default();
        api.serve(tasks, namespace).await;
        api
    }

    pub(super) async fn serve(&self, tasks: &mut JoinSet<()>, namespace: &TestNamespace) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let application = get(show_application).delete(delete_application);
        let router = Router::new()
            .route("/api/v1/applications", post(create_application))
            .route("/api/v1/applications/{token}", application)
            .route("/api/v1/applications/{token}/quota", put(set_quota))
            .route("/api/v1/applications/{token}/retention", put(set_retention))
            .route(
                "/api/v1/applications/{token}/rate_limit",
                put(set_rate_limit),
            )
            .route(
                "/api/v1/applications/{token}/keys",
                get(list_keys).post(add_key),
            )
            .route("/api/v1/applications/{token}/keys/{id}", delete(revoke_key))
            .with_state(self.clone());
        tasks.spawn(async move { axum::serve(listener, router).await.unwrap() });
        create_ready_pod(namespace, Component::Api, "http", port).await;
    }

    pub(super) fn applications(&self) -> Vec<FakeApplication> {
        self.applications
            .lock()
            .unwrap()
            .values()
            .cloned()
            .collect()
    }

    /// Calls `access` with the application of this token.
    pub(super) fn with<T>(&self, token: &str, access: impl FnOnce(&mut FakeApplication) -> T) -> T {
        let mut applications = self.applications.lock().unwrap();
        let found = applications.values_mut().find(|one| one.token == token);
        access(found.unwrap())
    }

    /// The only application that was ever created.
    pub(super) fn only_application(&self) -> FakeApplication {
        let mut applications = self.applications();
        assert_eq!(applications.len(), 1);
        applications.remove(0)
    }

    /// Calls `change` with the application of this token if the request has the admin key and the
    /// application exists.
    fn change<T>(
        &self,
        headers: &HeaderMap,
        token: &str,
        change: impl FnOnce(&mut FakeApplication) -> T,
    ) -> Result<T, StatusCode> {
        if bearer(headers) != ADMIN_KEY {
            return Err(StatusCode::UNAUTHORIZED);
        }
        let mut applications = self.applications.lock().unwrap();
        let mut existing = applications.values_mut().filter(|one| !one.is_deleted);
        let found = existing.find(|one| one.token == token);
        found.map(change).ok_or(StatusCode::NOT_FOUND)
    }
}

fn bearer(headers: &HeaderMap) -> &str {
    let value = headers.get(header::AUTHORIZATION);
    let value = value.and_then(|value| value.to_str().ok()?.strip_prefix("Bearer "));
    value.unwrap_or_default()
}

async fn create_application(
    State(api): State<FakeChatApi>,
    headers: HeaderMap,
    Json(mut body): Json<Value>,
) -> Response {
    if bearer(&headers) != ADMIN_KEY {
        return StatusCode::UNAUTHORIZED.into_response();
    }
    let idempotency_key = headers["idempotency-key"].to_str().unwrap().to_owned();
    assert!(idempotency_key.len() <= 255, "{idempotency_key}");
    if api.is_rate_limited.load(Ordering::SeqCst) && !api.has_refused.fetch_not(Ordering::SeqCst) {
        return StatusCode::TOO_MANY_REQUESTS.into_response();
    }
    let mut applications = api.applications.lock().unwrap();
    if headers.contains_key(header::IF_MATCH) && !applications.contains_key(&idempotency_key) {
        return StatusCode::PRECONDITION_FAILED.into_response();
    }
    let application = applications.entry(idempotency_key).or_default();
    if application.is_deleted {
        return StatusCode::GONE.into_response();
    }
    let is_new = application.token.is_empty();
    let name = body["name"].take();
    if is_new {
        let number = api.created.fetch_add(1, Ordering::SeqCst);
        application.token = format!("token{number}");
        application.name = name;
        application.quota = json!({ "messages": null, "bytes": null });
    } else if application.name != name {
        return StatusCode::UNPROCESSABLE_ENTITY.into_response();
    }
    let api_key = is_new.then(|| application.add_key());
    let mut body = application.json();
    body["api_key"] = json!(api_key);
    (StatusCode::CREATED, Json(body)).into_response()
}

async fn show_application(
    State(api): State<FakeChatApi>,
    Path(token): Path<String>,
    headers: HeaderMap,
) -> Response {
    if api.is_overloaded.load(Ordering::SeqCst) {
        return StatusCode::TOO_MANY_REQUESTS.into_response();
    }
    let sent = bearer(&headers).to_owned();
    let is_valid = |one: &FakeApplication| {
        one.token == token && !one.is_deleted && one.active_keys().contains(&sent)
    };
    match api.applications().into_iter().find(is_valid) {
        Some(shown) => Json(shown.json()).into_response(),
        None => StatusCode::UNAUTHORIZED.into_response(),
    }
}

async fn set_quota(
    State(api): State<FakeChatApi>,
    Path(token): Path<String>,
    headers: HeaderMap,
    Json(quota): Json<Value>,
) -> Response {
    if api.is_overloaded.load(Ordering::SeqCst) {
        return StatusCode::TOO_MANY_REQUESTS.into_response();
    }
    let set = api.change(&headers, &token, |one| one.quota = quota);
    set.map(|()| StatusCode::OK).into_response()
}

async fn set_rate_limit(
    State(api): State<FakeChatApi>,
    Path(token): Path<String>,
    headers: HeaderMap,
    Json(rates): Json<Value>,
) -> Response {
    let set = api.change(&headers, &token, |one| one.rate_limit = Some(rates));
    set.map(|()| StatusCode::OK).into_response()
}

async fn set_retention(
    State(api): State<FakeChatApi>,
    Path(token): Path<String>,
    headers: HeaderMap,
    Json(body): Json<Value>,
) -> Response {
    let Some(days) = body.get("retention_days") else {
        return StatusCode::BAD_REQUEST.into_response();
    };
    let set = api.change(&headers, &token, |one| one.retention_days = days.clone());
    set.map(|()| StatusCode::OK).into_response()
}

async fn delete_application(
    State(api): State<FakeChatApi>,
    Path(token): Path<String>,
    headers: HeaderMap,
) -> Response {
    let deleted = api.change(&headers, &token, |one| one.is_deleted = true);
    deleted.map(|()| StatusCode::ACCEPTED).into_response()
}

async fn list_keys(
    State(api): State<FakeChatApi>,
    Path(token): Path<String>,
    headers: HeaderMap,
) -> Response {
    let keys = api.change(&headers, &token, |one| {
        let keys = one.keys.iter().enumerate().map(|(id, (_, is_revoked))| {
            let revoked_at = is_revoked.then_some("2026-01-01T00:00:00Z");
            json!({ "id": id.to_string(), "access": "write", "expires_at": null, "revoked_at": revoked_at })
        });
        json!({ "data": keys.collect::<Vec<_>>(), "next": null })
    });
    keys.map(Json).into_response()
}

async fn add_key(
    State(api): State<FakeChatApi>,
    Path(token): Path<String>,
    headers: HeaderMap,
) -> Response {
    let added = api.change(&headers, &token, |one| {
        let has_place = one.active_keys().len() < MAX_KEYS;
        has_place.then(|| json!({ "token": one.token.clone(), "api_key": one.add_key() }))
    });
    match added {
        Ok(Some(body)) => (StatusCode::CREATED, Json(body)).into_response(),
        Ok(None) => StatusCode::BAD_REQUEST.into_response(),
        Err(status) => status.into_response(),
    }
}

async fn revoke_key(
    State(api): State<FakeChatApi>,
    Path((token, id)): Path<(String, usize)>,
    headers: HeaderMap,
) -> Response {
    let revoked = api.change(&headers, &token, |one| one.keys[id].1 = true);
    revoked.map(|()| StatusCode::NO_CONTENT).into_response()
}

//! Requests to the HTTP API of a ChatSystem, which creates applications and their keys.

use crate::crd::{ApplicationRateLimit, ChatApplicationSpec, Quota};
use crate::failure::Failure;
use crate::observe::{describe, read_body};
use reqwest::{Client, Method, RequestBuilder, StatusCode, header};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::time::Duration;

/// The reason if no pod of the API answers.
pub(super) const API_UNAVAILABLE: &str = "ApiUnavailable";
const TIMEOUT: Duration = Duration::from_secs(10);
/// After this time, even the lowest rate limit allows another request.
const RATE_LIMIT_DELAY: Duration = Duration::from_secs(1);
/// An application lists its active keys and those that ended in the last 30 days, which need far
/// less.
const MAX_BYTES: usize = 1 << 20;

/// The access to the API. It contains the admin key, so it does not implement `Debug`.
pub(super) struct ChatApi {
    pub(super) http: Client,
    /// `http://host:port`.
    pub(super) url: String,
    pub(super) admin_key: String,
}

/// An application as the API returns it.
#[derive(Deserialize)]
pub(super) struct Application {
    pub(super) token: String,
    /// Not in the responses of versions that know no quotas.
    #[serde(default)]
    quota: Quota,
    #[serde(default)]
    rate_limit: Rates,
    retention_days: Option<i32>,
    /// Only in the response to the request that has created the key.
    pub(super) api_key: Option<String>,
}

impl Application {
    /// Whether it has the quota, the rates and the retention of the specification.
    pub(super) fn has_limits_of(&self, spec: &ChatApplicationSpec) -> bool {
        self.quota == spec.quota
            && self.rate_limit == spec.rate_limit.into()
            && self.retention_days == spec.retention_days
    }
}

/// The rates of an application, as the API names them.
#[derive(Default, PartialEq, Serialize, Deserialize)]
struct Rates {
    general: Option<i32>,
    create: Option<i32>,
    key: Option<i32>,
    users: Option<i32>,
}

impl From<ApplicationRateLimit> for Rates {
    fn from(limit: ApplicationRateLimit) -> Self {
        Self {
            general: limit.requests_per_second,
            create: limit.creates_per_second,
            key: limit.key_requests_per_second,
            users: limit.users_requests_per_second,
        }
    }
}

/// A key of an application, without its secret.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(super) struct Key {
    pub(super) id: String,
    pub(super) access: String,
    pub(super) expires_at: Option<String>,
    pub(super) revoked_at: Option<String>,
}

#[derive(Deserialize)]
struct KeyList {
    data: Vec<Key>,
}

/// The part of an error response that says what is wrong.
#[derive(Default, Deserialize)]
struct ProblemDocument {
    detail: String,
}

/// The API did not carry out a request.
#[derive(Debug)]
pub(super) enum ChatApiError {
    Unavailable(String),
    Refused { status: StatusCode, detail: String },
}

/// What the API knows under an idempotency key.
pub(super) enum Found {
    Live(Application),
    Deleted,
    /// Neither live nor deleted: the database has lost it, perhaps only for a moment.
    Unknown,
}

impl ChatApi {
    /// Finds the application that was created with this idempotency key. With `may_create`, an
    /// unknown key creates one.
    pub(super) async fn application(
        &self,
        name: &str,
        idempotency_key: &str,
        may_create: bool,
    ) -> Result<Found, ChatApiError> {
        let mut request = self.request(Method::POST, "");
        request = request.header("Idempotency-Key", idempotency_key);
        if !may_create {
            request = request.header(header::IF_MATCH, "*");
        }
        match send(request.json(&json!({ "name": name }))).await {
            Err(ChatApiError::Refused {
                status: StatusCode::GONE,
                ..
            }) => Ok(Found::Deleted),
            Err(ChatApiError::Refused {
                status: StatusCode::PRECONDITION_FAILED,
                ..
            }) => Ok(Found::Unknown),
            found => parse(&found?).map(Found::Live),
        }
    }

    /// A 404 is an error, because only `application` can tell a deleted application from a lost
    /// one.
    pub(super) async fn delete_application(&self, token: &str) -> Result<(), ChatApiError> {
        send(self.request(Method::DELETE, &format!("/{token}")))
            .await
            .map(drop)
    }

    /// Whether this is a valid key of the application.
    pub(super) async fn accepts(&self, token: &str, key: &str) -> Result<bool, ChatApiError> {
        let shown = read_application(&self.http, &self.url, token, key).await?;
        Ok(shown.is_some())
    }

    /// Sets the quota, the rates and the retention of an application, unless it has those of the
    /// specification.
    pub(super) async fn set_limits(
        &self,
        application: &Application,
        spec: &ChatApplicationSpec,
    ) -> Result<(), ChatApiError> {
        let put = |name| self.request(Method::PUT, &format!("/{}/{name}", application.token));
        if application.quota != spec.quota {
            let Quota {
                chats,
                messages,
                bytes,
            } = spec.quota;
            let body = json!({ "chats": chats, "messages": messages, "bytes": bytes });
            send(put("quota").json(&body)).await?;
        }
        let rates = Rates::from(spec.rate_limit);
        if application.rate_limit != rates {
            send(put("rate_limit").json(&rates)).await?;
        }
        if application.retention_days != spec.retention_days {
            let body = json!({ "retention_days": spec.retention_days });
            send(put("retention").json(&body)).await?;
        }
        Ok(())
    }

    /// The keys of an application, oldest first.
    pub(super) async fn keys(&self, token: &str) -> Result<Vec<Key>, ChatApiError> {
        let list = send(self.request(Method::GET, &format!("/{token}/keys"))).await?;
        parse::<KeyList>(&list).map(|list| list.data)
    }

    /// Adds a key, and returns it with its secret. `None` if the application has as many active
    /// keys as it can have.
    pub(super) async fn add_key(&self, token: &str) -> Result<Option<String>, ChatApiError> {
        match send(self.request(Method::POST, &format!("/{token}/keys"))).await {
            Err(ChatApiError::Refused {
                status: StatusCode::BAD_REQUEST,
                ..
            }) => Ok(None),
            added => parse::<Application>(&added?).map(|application| application.api_key),
        }
    }

    pub(super) async fn revoke_key(&self, token: &str, id: &str) -> Result<(), ChatApiError> {
        match send(self.request(Method::DELETE, &format!("/{token}/keys/{id}"))).await {
            // An earlier attempt has revoked it.
            Err(ChatApiError::Refused {
                status: StatusCode::NOT_FOUND,
                ..
            }) => Ok(()),
            revoked => revoked.map(drop),
        }
    }

    fn request(&self, method: Method, path: &str) -> RequestBuilder {
        let url = format!("{}/api/v1/applications{path}", self.url);
        self.http.request(method, url).bearer_auth(&self.admin_key)
    }
}

/// An application, read with its own key. `None` if the API refuses this key, or does not have the
/// application.
pub(super) async fn read_application(
    http: &Client,
    url: &str,
    token: &str,
    key: &str,
) -> Result<Option<Application>, ChatApiError> {
    let url = format!("{url}/api/v1/applications/{token}");
    match send(http.get(url).bearer_auth(key)).await {
        Err(ChatApiError::Refused {
            status: StatusCode::UNAUTHORIZED,
            ..
        }) => Ok(None),
        shown => parse(&shown?).map(Some),
    }
}

impl From<ChatApiError> for Failure {
    fn from(error: ChatApiError) -> Self {
        let (reason, message) = match error {
            ChatApiError::Unavailable(cause) => (
                API_UNAVAILABLE,
                format!("the API of the ChatSystem does not answer: {cause}"),
            ),
            ChatApiError::Refused {
                status: StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN,
                ..
            } => (
                "AdminKeyRefused",
                "the API of the ChatSystem does not accept the admin key; its pods may still have the previous one"
                    .to_owned(),
            ),
            ChatApiError::Refused { status, detail } => (
                "ApiRefused",
                format!("the API of the ChatSystem answers with status {status}: {detail}"),
            ),
        };
        Self {
            reason: reason.to_owned(),
            message,
        }
    }
}

/// Sends a request. Returns the body of the response if the API has carried it out.
///
/// The key of an application shares its limits with its clients, so a request over a limit is
/// repeated once.
async fn send(request: RequestBuilder) -> Result<Vec<u8>, ChatApiError> {
    // An invalid request cannot be cloned.
    let repetition = request.try_clone();
    match (send_once(request).await, repetition) {
        (Err(ChatApiError::Refused { status, .. }), Some(repetition))
            if status == StatusCode::TOO_MANY_REQUESTS =>
        {
            tokio::time::sleep(RATE_LIMIT_DELAY).await;
            send_once(repetition).await
        }
        (result, _) => result,
    }
}

async fn send_once(request: RequestBuilder) -> Result<Vec<u8>, ChatApiError> {
    let unavailable = |error| ChatApiError::Unavailable(describe(error));
    let response = request.timeout(TIMEOUT).send().await.map_err(unavailable)?;
    let status = response.status();
    let body = read_body(response, MAX_BYTES).await.map_err(unavailable)?;
    if status.is_success() {
        return Ok(body);
    }
    let problem: ProblemDocument = serde_json::from_slice(&body).unwrap_or_default();
    Err(ChatApiError::Refused {
        status,
        detail: problem.detail,
    })
}

/// The error of the parser is left out, because it can contain a key.
fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, ChatApiError> {
    serde_json::from_slice(body).map_err(|_| {
        let problem = "the response does not have the expected form";
        ChatApiError::Unavailable(problem.to_owned())
    })
}

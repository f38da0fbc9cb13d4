//! The HTTP client. It retries a request if that is safe and may succeed.
//!
//! It is safe to retry reads, requests that set a final state (PUT, DELETE), and requests with an
//! idempotency key. A retry may succeed after a lost connection, a timeout, 408, 429, 502, 503,
//! 504, and after 409 while a request with the same key is in flight.

mod calls;
mod retry;

use crate::error::{Error, Refusal, Result};
use bytes::Bytes;
use reqwest::header::{AUTHORIZATION, HeaderMap, HeaderValue, RETRY_AFTER};
use reqwest::{Method, StatusCode, Url, redirect};
use retry::{Retries, RetryReason};
use serde::de::DeserializeOwned;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use wire::{Json, Problem, ProblemType};

pub(crate) use calls::{ApplicationClient, MaybeStored, Query};

const FILE_TIMEOUT: Duration = Duration::from_secs(11 * 60);

/// A client for one server and one key. It keeps connections open and reuses them.
pub(crate) struct Client {
    http: reqwest::Client,
    base: Url,
    authorization: Option<HeaderValue>,
    retry_for: Duration,
}

/// One request. Its path is relative to the server's `/api/v1`.
#[derive(Debug, Default)]
pub(crate) struct Request {
    pub(crate) method: Method,
    pub(crate) path: Vec<String>,
    pub(crate) query: Vec<(&'static str, String)>,
    pub(crate) body: Option<Json>,
    /// The body of an upload.
    pub(crate) file: Option<Bytes>,
    pub(crate) idempotency_key: Option<String>,
    /// Asks the server to wait until the object is stored, for at most this many seconds.
    pub(crate) wait_seconds: Option<u8>,
}

#[derive(Debug)]
pub(crate) struct Response<T> {
    pub(crate) status: StatusCode,
    pub(crate) body: T,
    /// Whether the server replayed its response to an earlier request with the same idempotency
    /// key. Always false after a retry, because the earlier request may then have been the first
    /// attempt of this one.
    pub(crate) replayed: bool,
}

impl Client {
    /// `retry_for`: how long one request is retried while the server is unavailable or busy.
    pub(crate) fn new(url: &str, key: Option<&str>, retry_for: Duration) -> Result<Self> {
        let base = api_url(url)?;
        let authorization = key.map(authorization_header).transpose()?;
        let builder = reqwest::Client::builder()
            .user_agent(concat!("chatctl/", env!("CARGO_PKG_VERSION")))
            .connect_timeout(Duration::from_secs(5))
            // Longer than the server's own deadline, so that its 504 arrives.
            .timeout(Duration::from_secs(20))
            .tcp_nodelay(true)
            .redirect(redirect::Policy::none());
        let builder = if is_loopback(&base) {
            builder.no_proxy()
        } else {
            builder
        };
        // Plain HTTP needs no certificates, so it also works on a machine that has none installed.
        let builder = if base.scheme() == "http" {
            builder.tls_certs_only([])
        } else {
            builder
        };
        let http = builder.build().map_err(|error| {
            Error::Usage(format!(
                "cannot create an HTTP client: {}",
                innermost_cause(&error)
            ))
        })?;
        Ok(Self {
            http,
            base,
            authorization,
            retry_for,
        })
    }

    /// Sends the request, and retries it until it succeeds, is refused, or `retry_for` has passed.
    async fn send<T: DeserializeOwned>(&self, request: &Request) -> Result<Response<T>> {
        let mut retries = Retries::new(self.retry_for);
        let start = Instant::now();
        loop {
            let (reason, retry_after, error) = match self.send_once(request).await {
                Ok((status, headers, body)) if status.is_success() => {
                    let replayed =
                        headers.contains_key("idempotent-replayed") && !retries.has_failures();
                    let body = self.decode(status, &body)?;
                    return Ok(Response {
                        status,
                        body,
                        replayed,
                    });
                }
                Ok((status, headers, body)) => {
                    let error = self.error_from_response(status, &body);
                    let Some(reason) = retry_reason(status, &error) else {
                        return Err(error);
                    };
                    (reason, retry_after(&headers), error)
                }
                Err(error) => (RetryReason::NoResponse, None, self.unreachable(&error)),
            };
            let delay = retries.next_delay(start.elapsed(), reason, retry_after);
            match delay {
                Some(delay) if request.is_idempotent() => sleep(delay).await,
                _ => return Err(error),
            }
        }
    }

    async fn send_once(
        &self,
        request: &Request,
    ) -> reqwest::Result<(StatusCode, HeaderMap, Vec<u8>)> {
        let mut url = self.base.clone();
        url.path_segments_mut()
            .expect("http URLs have a path")
            .extend(&request.path);
        let mut builder = self.http.request(request.method.clone(), url);
        if !request.query.is_empty() {
            builder = builder.query(&request.query);
        }
        if let Some(authorization) = &self.authorization {
            builder = builder.header(AUTHORIZATION, authorization);
        }
        if let Some(key) = &request.idempotency_key {
            builder = builder.header("idempotency-key", key);
        }
        if let Some(seconds) = request.wait_seconds {
            builder = builder.header("prefer", format!("wait={seconds}"));
        }
        if let Some(body) = &request.body {
            builder = builder.json(body);
        }
        if let Some(file) = &request.file {
            builder = builder.body(file.clone()).timeout(FILE_TIMEOUT);
        }
        let response = builder.send().await?;
        let (status, headers) = (response.status(), response.headers().clone());
        Ok((status, headers, response.bytes().await?.to_vec()))
    }

    /// The bytes of a file. `None` if it was removed.
    pub(crate) async fn download(&self, file: &wire::File) -> Result<Option<Bytes>> {
        let url = format!("{}{}", self.base, file.url.trim_start_matches("/api/v1"));
        let (mut retries, start) = (Retries::new(self.retry_for), Instant::now());
        loop {
            let got = async {
                let response = self.http.get(&url).timeout(FILE_TIMEOUT).send().await?;
                Ok((response.status(), response.bytes().await?))
            };
            let (reason, error) = match got.await {
                Ok((StatusCode::OK, bytes)) => return Ok(Some(bytes)),
                Ok((StatusCode::NOT_FOUND, _)) => return Ok(None),
                Ok((status, body)) => {
                    let error = self.error_from_response(status, &body);
                    (retry_reason(status, &error), error)
                }
                Err(error) => (Some(RetryReason::NoResponse), self.unreachable(&error)),
            };
            let delay = reason.and_then(|reason| retries.next_delay(start.elapsed(), reason, None));
            sleep(delay.ok_or(error)?).await;
        }
    }

    fn decode<T: DeserializeOwned>(&self, status: StatusCode, body: &[u8]) -> Result<T> {
        let body = if body.is_empty() { b"null" } else { body };
        serde_json::from_slice(body).map_err(|error| {
            self.unexpected_response(format!("status {status}, invalid body: {error}"))
        })
    }

    fn error_from_response(&self, status: StatusCode, body: &[u8]) -> Error {
        match serde_json::from_slice::<Problem>(body) {
            Ok(problem) => Error::Refused(Refusal(Box::new(problem))),
            Err(_) => self.unexpected_response(format!("status {status}")),
        }
    }

    fn unexpected_response(&self, response: String) -> Error {
        Error::UnexpectedResponse {
            url: self.base.to_string(),
            response,
        }
    }

    fn unreachable(&self, error: &reqwest::Error) -> Error {
        Error::Unreachable {
            url: self.base.to_string(),
            cause: innermost_cause(error),
        }
    }
}

impl Request {
    fn is_idempotent(&self) -> bool {
        let has_idempotent_method =
            [Method::GET, Method::PUT, Method::DELETE].contains(&self.method);
        // The server removes a file that was uploaded in vain.
        has_idempotent_method || self.idempotency_key.is_some() || self.file.is_some()
    }
}

fn retry_reason(status: StatusCode, error: &Error) -> Option<RetryReason> {
    match (status.as_u16(), error) {
        (429, _) => Some(RetryReason::RateLimited),
        (408 | 502..=504, _) => Some(RetryReason::Busy),
        (409, Error::Refused(refusal)) if refusal.is(ProblemType::InFlight) => {
            Some(RetryReason::Busy)
        }
        _ => None,
    }
}

fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let seconds = headers
        .get(RETRY_AFTER)?
        .to_str()
        .ok()?
        .trim()
        .parse()
        .ok()?;
    Some(Duration::from_secs(seconds))
}

/// The base URL of all routes: the given URL, with `/api/v1` appended unless it already ends with
/// it.
fn api_url(url: &str) -> Result<Url> {
    // A URL can contain a password, even if it cannot be parsed.
    let shown = url.rsplit_once('@').map_or(url, |(_, host)| host);
    let invalid = |reason: &str| {
        Error::Usage(format!(
            "--url {shown:?}: {reason}; write for example http://127.0.0.1:8080"
        ))
    };
    let mut base = Url::parse(url.trim()).map_err(|error| invalid(&error.to_string()))?;
    if !matches!(base.scheme(), "http" | "https") || !base.has_host() {
        return Err(invalid("not an http or https URL"));
    }
    if !base.username().is_empty() || base.password().is_some() {
        return Err(invalid("a URL with credentials is not allowed"));
    }
    base.set_query(None);
    base.set_fragment(None);
    let path = base.path().trim_end_matches('/').to_owned();
    base.set_path(&path);
    if !path.ends_with("/api/v1") {
        base.path_segments_mut()
            .expect("http URLs have a path")
            .pop_if_empty()
            .extend(["api", "v1"]);
    }
    Ok(base)
}

fn authorization_header(key: &str) -> Result<HeaderValue> {
    let mut value = HeaderValue::from_str(&format!("Bearer {key}"))
        .map_err(|_| Error::Usage("the key contains invalid characters; copy it again".into()))?;
    value.set_sensitive(true);
    Ok(value)
}

fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost"
        || host
            .parse::<std::net::IpAddr>()
            .is_ok_and(|address| address.is_loopback())
}

/// The most specific cause. The outer errors only describe reqwest.
fn innermost_cause(error: &reqwest::Error) -> String {
    if error.is_timeout() {
        return "timed out".into();
    }
    let mut innermost: &dyn std::error::Error = error;
    while let Some(source) = innermost.source() {
        innermost = source;
    }
    innermost.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_about_the_url_does_not_contain_its_password() {
        for url in ["http://me:secret@host", "http://me:secret@host:99999999"] {
            let error = api_url(url).unwrap_err().to_string();
            assert!(
                error.contains("host") && !error.contains("secret"),
                "{error}"
            );
        }
    }

    #[test]
    fn api_v1_is_appended_to_the_url_unless_it_ends_with_it() {
        for (given, expected) in [
            ("http://127.0.0.1:8080", "http://127.0.0.1:8080/api/v1"),
            ("http://127.0.0.1:8080/", "http://127.0.0.1:8080/api/v1"),
            (
                "https://chat.example/team/",
                "https://chat.example/team/api/v1",
            ),
            (
                "https://chat.example/api/v1/",
                "https://chat.example/api/v1",
            ),
        ] {
            assert_eq!(api_url(given).unwrap().as_str(), expected);
        }
        for invalid in ["127.0.0.1:8080", "localhost", "ftp://x", "", "http://a:b@c"] {
            assert!(
                matches!(api_url(invalid), Err(Error::Usage(_))),
                "{invalid}"
            );
        }
    }

    #[test]
    fn only_idempotent_requests_are_retried() {
        let request = |method, key: Option<&str>| Request {
            method,
            idempotency_key: key.map(str::to_owned),
            ..Request::default()
        };
        assert!(request(Method::GET, None).is_idempotent());
        assert!(request(Method::POST, Some("k")).is_idempotent());
        assert!(!request(Method::POST, None).is_idempotent());
        assert!(!request(Method::PATCH, None).is_idempotent());
    }

    #[test]
    fn a_response_is_retried_if_the_next_one_may_differ() {
        for (status, reason) in [
            (400, None),
            (408, Some(RetryReason::Busy)),
            (429, Some(RetryReason::RateLimited)),
            (500, None),
            (503, Some(RetryReason::Busy)),
        ] {
            let response = StatusCode::from_u16(status).unwrap();
            assert_eq!(retry_reason(response, &Error::AlreadyPrinted), reason);
        }
    }

    #[test]
    fn loopback_addresses_are_recognized() {
        for url in [
            "http://localhost:1",
            "http://127.0.0.1",
            "http://[::1]:8080",
        ] {
            assert!(is_loopback(&Url::parse(url).unwrap()));
        }
        assert!(!is_loopback(&Url::parse("http://chat.example").unwrap()));
    }
}

//! Sends traces to the collector: one POST after the other, each with a timeout. While the
//! collector is unavailable, a warning is logged once a minute.
//!
//! The exporter runs on a thread of its own without an async runtime, so each POST runs as a task
//! on the runtime of the program.

use model::InvalidValue;
use model::endpoint::Endpoint;
use model::error::{Error, Result};
use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};
use parking_lot::Mutex;
use reqwest::{Certificate, Client, Url, redirect};
use secrecy::ExposeSecret;
use std::iter::successors;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::runtime::Handle;

/// The path of traces in OTLP/HTTP.
const PATH: &str = "v1/traces";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// The timeout of a whole POST.
const POST_TIMEOUT: Duration = Duration::from_secs(3);
/// The response body is read so that its connection can be reused, but not beyond this size.
const MAX_RESPONSE_BYTES: usize = 64 << 10;
/// The pause between two warnings about an unavailable collector.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(super) struct Collector {
    client: Arc<CollectorClient>,
    runtime: Handle,
    last_warning: Mutex<Option<Instant>>,
}

#[derive(Debug)]
struct CollectorClient {
    http: Client,
    /// Includes credentials, which `reqwest` turns into a header.
    url: Url,
    address: String,
}

impl Collector {
    /// Must be called inside a tokio runtime.
    pub(super) fn new(endpoint: &Endpoint) -> Result<Self> {
        let invalid = |problem: String, fix: &str| {
            Error::invalid("the collector of traces", InvalidValue::new(problem, fix))
        };
        let base = Url::parse(endpoint.url.expose_secret()).map_err(|_| {
            invalid(
                "its address is not a URL".to_owned(),
                "write https://host:4318",
            )
        })?;
        let address = endpoint.address();
        let roots = match &endpoint.trust.ca_pem {
            None => None,
            Some(pem) => match Certificate::from_pem_bundle(pem) {
                Ok(roots) if !roots.is_empty() => Some(roots),
                _ => {
                    return Err(invalid(
                        "CHAT_TLS_CA_FILE contains no valid PEM certificate".to_owned(),
                        "add the certificate of the authority that signed the collector's certificate",
                    ));
                }
            },
        };
        let http = client(&base, roots).map_err(|error| {
            invalid(
                format!(
                    "cannot create an HTTP client for {address}: {}",
                    describe(&error)
                ),
                "check the certificates in the CA file and those of this machine",
            )
        })?;
        let client = CollectorClient {
            http,
            url: traces_url(base),
            address,
        };
        Ok(Self {
            client: Arc::new(client),
            runtime: Handle::current(),
            last_warning: Mutex::new(None),
        })
    }

    /// The URL that traces are sent to, without credentials.
    pub(super) fn target(&self) -> String {
        format!("{}{}", self.client.address, self.client.url.path())
    }

    /// Logs a warning, unless there was one less than `WARNING_INTERVAL` ago.
    fn warn(&self, problem: &str) {
        let mut last_warning = self.last_warning.lock();
        if last_warning.is_some_and(|time| time.elapsed() < WARNING_INTERVAL) {
            return;
        }
        *last_warning = Some(Instant::now());
        tracing::warn!(
            "{} does not accept traces, so they are dropped: {problem}; check that a collector for OTLP over HTTP runs there",
            self.client.address
        );
    }
}

/// Trusts the authorities in `roots`, or those of the system when it is `None`.
fn client(base: &Url, roots: Option<Vec<Certificate>>) -> reqwest::Result<Client> {
    // This fails if a provider is installed already, which is fine.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let builder = Client::builder()
        .connect_timeout(CONNECT_TIMEOUT)
        .timeout(POST_TIMEOUT)
        .redirect(redirect::Policy::none())
        .no_proxy();
    match (base.scheme(), roots) {
        // Without TLS, no certificates are needed.
        ("http", _) => builder.tls_certs_only([]).build(),
        (_, None) => builder.build(),
        (_, Some(roots)) => builder.tls_certs_only(roots).build(),
    }
}

/// Appends `v1/traces` to the path of the address.
fn traces_url(mut base: Url) -> Url {
    let path = format!("{}/{PATH}", base.path().trim_end_matches('/'));
    base.set_path(&path);
    base
}

#[async_trait::async_trait]
impl HttpClient for Collector {
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let sent = self.runtime.spawn(self.client.clone().send(request));
        let response = match sent.await {
            Ok(response) => response.map_err(|error| describe(&error.without_url())),
            Err(_) => Err("the program is stopping".to_owned()),
        };
        match &response {
            Ok(response) if response.status().is_success() => {}
            Ok(response) => self.warn(&format!("it responds with {}", response.status())),
            Err(problem) => self.warn(problem),
        }
        response.map_err(Into::into)
    }
}

impl CollectorClient {
    /// Returns the status and headers of the response. Its body is not needed.
    async fn send(self: Arc<Self>, request: Request<Bytes>) -> reqwest::Result<Response<Bytes>> {
        let (parts, body) = request.into_parts();
        let post = self.http.post(self.url.clone()).headers(parts.headers);
        let mut response = post.body(body).send().await?;
        let mut read = 0;
        while let Some(chunk) = response.chunk().await? {
            read += chunk.len();
            if read > MAX_RESPONSE_BYTES {
                break;
            }
        }
        let mut without_body = Response::new(Bytes::new());
        *without_body.status_mut() = response.status();
        *without_body.headers_mut() = std::mem::take(response.headers_mut());
        Ok(without_body)
    }
}

/// The error with all its causes.
fn describe(error: &reqwest::Error) -> String {
    let chain = successors(Some::<&dyn std::error::Error>(error), |&cause| {
        cause.source()
    });
    let texts: Vec<String> = chain.map(ToString::to_string).collect();
    texts.join(": ")
}

#[cfg(test)]
mod tests;

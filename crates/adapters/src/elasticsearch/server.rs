//! The client for Elasticsearch: its settings, a timeout for every request, and errors that say
//! what to check.

use elasticsearch::Elasticsearch;
use elasticsearch::cert::{Certificate, CertificateValidation};
use elasticsearch::http::Url;
use elasticsearch::http::headers::{ACCEPT_ENCODING, HeaderValue};
use elasticsearch::http::response;
use elasticsearch::http::transport::{SingleNodeConnectionPool, TransportBuilder};
use model::InvalidValue;
use model::endpoint::Endpoint;
use model::error::{Error, Result};
use secrecy::ExposeSecret;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::time::Duration;

/// The timeout for searches. It is short, because users wait for the result.
pub(super) const SEARCH_TIMEOUT: Duration = Duration::from_millis(800);
/// The timeout for everything else.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Well above the largest response to any request made here. Checked only if the response begins
/// with its length. Those of searches do not: pages and filters limit them.
const MAX_RESPONSE_BYTES: u64 = 16 << 20;

pub(super) struct Server {
    pub(super) client: Elasticsearch,
    /// The address without credentials, for errors.
    address: String,
}

#[derive(Debug)]
pub(super) struct Response {
    pub(super) status: u16,
    body: String,
}

impl Server {
    pub(super) fn new(endpoint: &Endpoint) -> Result<Self> {
        let address = endpoint.address();
        let invalid = |problem| Error::invalid("CHAT_ELASTICSEARCH_URL", problem);
        endpoint.uses_tls("https").map_err(invalid)?;
        let url = Url::parse(endpoint.url.expose_secret()).map_err(|why| {
            let problem = format!("{address} is not a URL: {why}");
            invalid(InvalidValue::new(
                problem,
                "write https://USER:PASSWORD@HOST:PORT",
            ))
        })?;
        // Responses are short, so compressing them would cost more than it saves.
        let transport = TransportBuilder::new(SingleNodeConnectionPool::new(url))
            .disable_proxy()
            .header(ACCEPT_ENCODING, HeaderValue::from_static("identity"));
        let transport = match endpoint.trust.ca_pem.as_deref().map(Certificate::from_pem) {
            None => transport,
            Some(Ok(roots)) => transport.cert_validation(CertificateValidation::Full(roots)),
            Some(Err(_)) => {
                let fix =
                    "check the file that CHAT_ELASTICSEARCH_CA_FILE or CHAT_TLS_CA_FILE names";
                let problem = "the CA file contains no PEM certificate";
                return Err(invalid(InvalidValue::new(problem, fix)));
            }
        };
        let transport = transport.build().map_err(|why| {
            let problem = format!("the client for {address} cannot be created: {why}");
            let fix = "check the CA file and the certificates of this machine";
            invalid(InvalidValue::new(problem, fix))
        })?;
        Ok(Self {
            client: Elasticsearch::new(transport),
            address,
        })
    }

    /// Sends a request and reads the response. `Busy` if this takes longer than `timeout`,
    /// `Unavailable` if no response arrives. Any HTTP status counts as a response.
    pub(super) async fn receive(
        &self,
        request: impl Future<Output = Result<response::Response, elasticsearch::Error>>,
        timeout: Duration,
    ) -> Result<Response> {
        let response = async {
            let response = request.await?;
            let status = response.status_code().as_u16();
            if response.content_length() > Some(MAX_RESPONSE_BYTES) {
                return Ok(None);
            }
            let body = response.text().await?;
            Ok(Some(Response { status, body }))
        };
        match tokio::time::timeout(timeout, response).await {
            Ok(Ok(Some(response))) => Ok(response),
            Ok(Ok(None)) => Err(self.unavailable(&format!(
                "its response has more than {MAX_RESPONSE_BYTES} bytes"
            ))),
            Ok(Err(error)) => Err(self.unavailable(&format!(
                "{}; check that it runs, its address and its certificate",
                innermost_cause(&error)
            ))),
            Err(_) => Err(Error::Busy(format!(
                "{} did not respond within {} ms",
                self.address,
                timeout.as_millis()
            ))),
        }
    }

    pub(super) fn unavailable(&self, why: &str) -> Error {
        Error::unavailable("index", format!("{}: {why}", self.address))
    }

    /// The error for a response with an unexpected status. `request` names the request in the text.
    pub(super) fn error(&self, response: &Response, request: &str) -> Error {
        let Response { status, body: _ } = response;
        let kind = response.error_kind();
        match status {
            408 | 429 | 504 => Error::Busy(format!(
                "{}: {request} failed with status {status} {kind}",
                self.address
            )),
            401 | 403 => self.unavailable(&format!(
                "{request} failed with status {status} {kind}; check the user, the password and its privileges"
            )),
            404 => self.unavailable(&format!(
                "{request} failed with status 404 {kind}; a worker creates the index when it starts, \
                 check that a worker with the same prefix runs"
            )),
            _ => self.unavailable(&format!("{request} failed with status {status} {kind}")),
        }
    }
}

impl Response {
    pub(super) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    pub(super) fn json<T: DeserializeOwned>(&self) -> Result<T> {
        serde_json::from_str(&self.body).map_err(|error| {
            Error::unavailable(
                "index",
                format!("a response has an unexpected format: {error}"),
            )
        })
    }

    /// The type of the error, such as `index_not_found_exception`. Its reason is left out, because
    /// it may quote the request.
    pub(super) fn error_kind(&self) -> String {
        let error: Value = serde_json::from_str(&self.body).unwrap_or_default();
        let kind = error
            .pointer("/error/root_cause/0/type")
            .or_else(|| error.pointer("/error/type"));
        kind.and_then(Value::as_str).unwrap_or("").to_owned()
    }
}

/// The most specific cause. The outer errors only repeat the address.
fn innermost_cause(error: &elasticsearch::Error) -> &dyn std::error::Error {
    let mut innermost: &dyn std::error::Error = error;
    while let Some(cause) = innermost.source() {
        innermost = cause;
    }
    innermost
}

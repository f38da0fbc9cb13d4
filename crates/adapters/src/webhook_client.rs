//! `WebhookClient` over HTTP. It follows no redirects, and never connects to the internal network.
//!
//! The HTTP client gets its addresses from a resolver that leaves out the others. So the address
//! that was checked is the one that it connects to, whatever the name resolves to a moment later.
//! Each request has a connection of its own.

use crate::http_client::{self, causes};
use async_trait::async_trait;
use model::{AllowedAddresses, Network};
use ports::{WebhookClient, WebhookFailure, WebhookRequest};
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::header::{CONTENT_TYPE, RETRY_AFTER};
use reqwest::{Client, ClientBuilder, Response, Url, redirect};
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const USER_AGENT: &str = concat!("ChatSystem/", env!("CARGO_PKG_VERSION"));

pub struct HttpWebhookClient {
    https: RestrictedClient,
    http: RestrictedClient,
}

/// A client that connects to some addresses only.
struct RestrictedClient {
    addresses: Arc<AllowedAddresses>,
    /// Created with the first request, because it reads the certificates of the system.
    client: OnceLock<Client>,
}

#[derive(Debug, thiserror::Error)]
#[error("no address is allowed")]
struct NoAllowedAddress;

impl HttpWebhookClient {
    /// `networks` may be internal, and need no TLS.
    pub fn new(networks: &[Network]) -> Self {
        let restricted = |scheme| RestrictedClient {
            addresses: Arc::new(AllowedAddresses::of_webhooks(scheme, networks)),
            client: OnceLock::new(),
        };
        Self {
            https: restricted("https"),
            http: restricted("http"),
        }
    }
}

#[async_trait]
impl WebhookClient for HttpWebhookClient {
    async fn send(&self, request: WebhookRequest) -> Result<(), WebhookFailure> {
        let url = Url::parse(&request.url).map_err(|_| failure("the URL is not valid"))?;
        let client = match url.scheme() {
            "https" => &self.https,
            _ => &self.http,
        };
        // An address in the URL does not need the resolver.
        if !client.addresses.may_allow(&url) {
            return Err(failure(not_allowed(&url)));
        }
        let sent = client
            .get()
            .post(url.clone())
            .header(CONTENT_TYPE, "application/json")
            .header("webhook-id", request.id)
            .header("webhook-timestamp", request.timestamp_s)
            .header("webhook-signature", request.signature)
            .body(request.body)
            .send()
            .await;
        match sent {
            Ok(response) => check_response(&response),
            Err(error) if causes(&error).any(|cause| cause.is::<NoAllowedAddress>()) => {
                Err(failure(not_allowed(&url)))
            }
            Err(error) => Err(failure(describe(&error))),
        }
    }
}

impl RestrictedClient {
    fn get(&self) -> &Client {
        self.client.get_or_init(|| {
            let client = self.builder().build().or_else(|error| {
                tracing::warn!(
                    error = causes(&error).last().map(ToString::to_string),
                    "this machine has no certificates of public authorities, so no webhook with https can be reached"
                );
                self.builder().tls_certs_only([]).build()
            });
            client.expect("without certificates, a client can always be created")
        })
    }

    fn builder(&self) -> ClientBuilder {
        http_client::builder()
            .dns_resolver(Resolver(Arc::clone(&self.addresses)))
            .no_proxy()
            .redirect(redirect::Policy::none())
            .pool_max_idle_per_host(0)
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(REQUEST_TIMEOUT)
            .user_agent(USER_AGENT)
    }
}

struct Resolver(Arc<AllowedAddresses>);

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        let allowed = Arc::clone(&self.0);
        Box::pin(async move {
            // A name that does not exist gets the same error as an internal one, so that tenants
            // cannot find out which exist.
            let found = tokio::net::lookup_host((name.as_str(), 0)).await;
            let found: Vec<SocketAddr> = found.map(Iterator::collect).unwrap_or_default();
            let mut addresses = found
                .into_iter()
                .filter(move |found| allowed.allow(found.ip()));
            match addresses.next() {
                Some(first) => Ok(Box::new(std::iter::once(first).chain(addresses)) as Addrs),
                None => Err(NoAllowedAddress.into()),
            }
        })
    }
}

fn check_response(response: &Response) -> Result<(), WebhookFailure> {
    let status = response.status();
    if status.is_success() {
        return Ok(());
    }
    let error = if status.is_redirection() {
        format!(
            "the receiver redirects (status {}), which is not followed: change the URL",
            status.as_u16()
        )
    } else {
        format!("the receiver responded with status {}", status.as_u16())
    };
    let retry_after = response.headers().get(RETRY_AFTER);
    Err(WebhookFailure {
        error,
        retry_after_s: retry_after.and_then(|seconds| seconds.to_str().ok()?.parse().ok()),
        is_gone: status.as_u16() == 410,
        is_too_large: status.as_u16() == 413,
    })
}

fn failure(error: impl Into<String>) -> WebhookFailure {
    WebhookFailure {
        error: error.into(),
        ..WebhookFailure::default()
    }
}

fn not_allowed(url: &Url) -> &'static str {
    match url.scheme() {
        "https" => "the host does not exist, or has no public address",
        _ => "http is not allowed to this host: use https",
    }
}

fn describe(error: &reqwest::Error) -> String {
    if error.is_timeout() {
        return "the receiver did not respond in time".to_owned();
    }
    if !error.is_connect() {
        return "the receiver closed the connection without a response".to_owned();
    }
    // The last cause is the most specific, for example an invalid certificate.
    let cause = causes(error).last().map(ToString::to_string);
    let cause: String = cause.unwrap_or_default().chars().take(200).collect();
    format!("cannot connect to the receiver: {cause}")
}

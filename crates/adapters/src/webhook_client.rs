//! `WebhookClient` over HTTP. It follows no redirects, and never connects to the internal network.
//!
//! The connector gets its addresses from a resolver that leaves out the others. So the address that
//! was checked is the one that it connects to, whatever the name resolves to a moment later. Each
//! request has a connection of its own. It uses hyper directly, because reqwest cannot limit what a
//! receiver sends before its response.

use async_trait::async_trait;
use http::header::{CONTENT_TYPE, HOST, RETRY_AFTER, USER_AGENT};
use http::{Request, Response, Uri};
use hyper::body::Incoming;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::dns::Name;
use hyper_util::rt::TokioIo;
use model::{AllowedAddresses, Network};
use ports::{WebhookClient, WebhookFailure, WebhookRequest};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use rustls_platform_verifier::ConfigVerifierExt;
use std::error::Error;
use std::iter::successors;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tower::{ServiceExt, service_fn};
use url::{Position, Url};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// For the handshake of TLS and the head of the response. A receiver could send `100 Continue`
/// without end, and keep a processor busy.
const MAX_RECEIVED_BYTES: u64 = 128 * 1024;
const AGENT: &str = concat!("ChatSystem/", env!("CARGO_PKG_VERSION"));

pub struct HttpWebhookClient {
    https: Arc<AllowedAddresses>,
    http: Arc<AllowedAddresses>,
    /// Created with the first request, because it reads the certificates of the system.
    tls: OnceLock<TlsConnector>,
}

#[derive(Debug, thiserror::Error)]
#[error("no address is allowed")]
struct NoAllowedAddress;

impl HttpWebhookClient {
    /// `networks` may be internal, and need no TLS.
    pub fn new(networks: &[Network]) -> Self {
        let allowed = |scheme| Arc::new(AllowedAddresses::of_webhooks(scheme, networks));
        Self {
            https: allowed("https"),
            http: allowed("http"),
            tls: OnceLock::new(),
        }
    }

    async fn post(&self, request: WebhookRequest) -> Result<(), WebhookFailure> {
        let url = Url::parse(&request.url).map_err(invalid_url)?;
        let is_https = url.scheme() == "https";
        let allowed = if is_https { &self.https } else { &self.http };
        let (reader, writer) = connect(&url, allowed).await?.into_split();
        let stream = tokio::io::join(reader.take(MAX_RECEIVED_BYTES), writer);
        let request = Request::post(&url[Position::BeforePath..Position::AfterQuery])
            .header(HOST, &url[Position::BeforeHost..Position::AfterPort])
            .header(USER_AGENT, AGENT)
            .header(CONTENT_TYPE, "application/json")
            .header("webhook-id", request.id)
            .header("webhook-timestamp", request.timestamp_s)
            .header("webhook-signature", request.signature)
            .body(request.body)
            .map_err(invalid_url)?;
        if !is_https {
            return exchange(stream, request).await;
        }
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let name = ServerName::try_from(host.to_owned()).map_err(invalid_url)?;
        let stream = self.tls.get_or_init(tls).connect(name, stream).await;
        exchange(stream.map_err(|error| cannot_connect(&error))?, request).await
    }
}

#[async_trait]
impl WebhookClient for HttpWebhookClient {
    async fn send(&self, request: WebhookRequest) -> Result<(), WebhookFailure> {
        let sent = timeout(REQUEST_TIMEOUT, self.post(request)).await;
        sent.unwrap_or_else(|_| Err(failure("the receiver did not respond in time")))
    }
}

fn tls() -> TlsConnector {
    // This fails if one is installed already, which is fine.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let config = ClientConfig::with_platform_verifier().unwrap_or_else(|error| {
        tracing::warn!(
            %error,
            "this machine has no certificates of public authorities, so no webhook with https can be reached"
        );
        let trusting_nobody = ClientConfig::builder().with_root_certificates(RootCertStore::empty());
        trusting_nobody.with_no_client_auth()
    });
    Arc::new(config).into()
}

async fn connect(url: &Url, allowed: &Arc<AllowedAddresses>) -> Result<TcpStream, WebhookFailure> {
    // An address in the URL does not need the resolver.
    if !allowed.may_allow(url) {
        return Err(failure(not_allowed(url)));
    }
    let allowed = Arc::clone(allowed);
    let resolver = service_fn(move |name| resolve(name, Arc::clone(&allowed)));
    let mut connector = HttpConnector::new_with_resolver(resolver);
    connector.enforce_http(false);
    connector.set_nodelay(true);
    connector.set_connect_timeout(Some(CONNECT_TIMEOUT));
    let server: Uri = url[..Position::AfterPort].parse().map_err(invalid_url)?;
    match connector.oneshot(server).await {
        Ok(stream) => Ok(stream.into_inner()),
        Err(error) if causes(&error).any(|cause| cause.is::<NoAllowedAddress>()) => {
            Err(failure(not_allowed(url)))
        }
        Err(error) => Err(cannot_connect(&error)),
    }
}

/// A name that does not exist gets the same error as an internal one, so that tenants cannot find
/// out which exist.
async fn resolve(
    name: Name,
    allowed: Arc<AllowedAddresses>,
) -> Result<std::vec::IntoIter<SocketAddr>, NoAllowedAddress> {
    let found = tokio::net::lookup_host((name.as_str(), 0)).await;
    let mut found: Vec<SocketAddr> = found.map(Iterator::collect).unwrap_or_default();
    found.retain(|found| allowed.allow(found.ip()));
    if found.is_empty() {
        return Err(NoAllowedAddress);
    }
    Ok(found.into_iter())
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    request: Request<String>,
) -> Result<(), WebhookFailure> {
    let no_response = |_| failure("the receiver closed the connection without a response");
    let handshake = hyper::client::conn::http1::handshake(TokioIo::new(stream));
    let (mut sender, connection) = handshake.await.map_err(no_response)?;
    let mut response = std::pin::pin!(sender.send_request(request));
    let response = tokio::select! {
        response = &mut response => response,
        // It has passed on its response or its error.
        _ = connection => response.await,
    };
    check_response(&response.map_err(no_response)?)
}

fn check_response(response: &Response<Incoming>) -> Result<(), WebhookFailure> {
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

fn invalid_url(_: impl Error) -> WebhookFailure {
    failure("the URL is not valid")
}

fn cannot_connect(error: &(dyn Error + 'static)) -> WebhookFailure {
    // The last cause is the most specific.
    let cause = causes(error).last().map(ToString::to_string);
    let cause: String = cause.unwrap_or_default().chars().take(200).collect();
    failure(format!("cannot connect to the receiver: {cause}"))
}

fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    successors(Some(error), |&cause| cause.source())
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn a_receiver_that_sends_interim_responses_without_end_is_disconnected() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let request = WebhookRequest {
            url: format!("http://{}/", listener.local_addr().unwrap()),
            id: "1".to_owned(),
            timestamp_s: 1,
            signature: "v1,".to_owned(),
            body: "{}".to_owned(),
        };
        let receiving = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.read_u8().await.unwrap();
            let interim = "HTTP/1.1 100 Continue\r\n\r\n".repeat(100);
            while stream.write_all(interim.as_bytes()).await.is_ok() {}
        };
        let client = HttpWebhookClient::new(&[Network::parse("127.0.0.1").unwrap()]);
        let (sent, ()) = tokio::join!(client.send(request), receiving);
        assert!(sent.unwrap_err().error.contains("without a response"));
    }
}

//! Clients for plain HTTP, which ignore the proxy and the certificates of the machine.

use std::time::Duration;

/// A client for servers and for ports that the OpenAPI document does not describe.
pub fn http() -> reqwest::Client {
    let client = builder().timeout(Duration::from_secs(30)).build();
    client.expect("a client for plain HTTP can be built")
}

pub(crate) fn builder() -> reqwest::ClientBuilder {
    // reqwest needs a TLS provider even for plain HTTP. The error means that one is installed.
    let provider = rustls::crypto::ring::default_provider();
    provider.install_default().ok();
    reqwest::Client::builder().no_proxy().tls_certs_only([])
}

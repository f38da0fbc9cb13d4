//! What all HTTP clients on reqwest need.

use reqwest::{Client, ClientBuilder};
use std::error::Error;
use std::iter::successors;

/// Like `Client::builder`, whose clients need a crypto provider for the process.
pub(crate) fn builder() -> ClientBuilder {
    // This fails if one is installed already, which is fine.
    let _ = rustls::crypto::ring::default_provider().install_default();
    Client::builder()
}

/// The causes of an error, the most specific one last. The text of the error itself only names the
/// step that failed.
pub(crate) fn causes(error: &reqwest::Error) -> impl Iterator<Item = &(dyn Error + 'static)> {
    // Without this `&`, each cause would only live as long as the reference to the one before it.
    successors(error.source(), |&cause| cause.source())
}

//! The context of one request, which the middleware and the extractors share.

use http::Method;
use http::request::Parts;
use model::command::Origin;
use model::rates::Verdict;
use model::{AppId, KeyId};
use parking_lot::Mutex;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
/// Timeout for publishing a command. When it expires, the response is `outcome-unknown` with the
/// number and id. It is shorter than the timeout of the request, because that response could not
/// contain them.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(14);

/// The verdict of a rate limit, with its name.
pub(crate) type NamedVerdict = (&'static str, Verdict);

#[derive(Debug)]
pub(crate) struct RequestContext {
    pub(crate) method: Method,
    /// Visible ASCII, 1 to 128 characters.
    pub(crate) request_id: String,
    /// W3C Trace Context, with a span id created by this server.
    pub(crate) traceparent: String,
    pub(crate) client: IpAddr,
    pub(crate) started: Instant,
    record: Mutex<RequestRecord>,
}

/// What changes while a request is processed.
#[derive(Debug, Default)]
pub(crate) struct RequestRecord {
    pub(crate) tenant: Option<AppId>,
    /// The application's key that was sent.
    pub(crate) key: Option<KeyId>,
    /// The strictest verdict so far of each rate limit.
    pub(crate) verdicts: Vec<NamedVerdict>,
    /// Held while the request is processed, except while its body arrives.
    pub(crate) permit: Option<OwnedSemaphorePermit>,
}

impl RequestContext {
    /// The context of a request that begins now.
    pub(crate) fn new(
        method: Method,
        request_id: String,
        traceparent: String,
        client: IpAddr,
    ) -> Self {
        Self {
            method,
            request_id,
            traceparent,
            client,
            started: Instant::now(),
            record: Mutex::default(),
        }
    }

    /// The context that the middleware of every route has added.
    pub(crate) fn of(parts: &Parts) -> Arc<Self> {
        let context = parts.extensions.get::<Arc<Self>>();
        Arc::clone(context.expect("the middleware of every route adds a context"))
    }

    pub(crate) fn record<T>(&self, access: impl FnOnce(&mut RequestRecord) -> T) -> T {
        access(&mut self.record.lock())
    }

    /// The request id and trace context that are attached to each queued command.
    pub(crate) fn origin(&self) -> Origin {
        Origin {
            request_id: Some(self.request_id.clone()),
            traceparent: Some(self.traceparent.clone()),
            deadline: Some(self.started + COMMAND_TIMEOUT),
        }
    }
}

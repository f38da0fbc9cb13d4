//! The context of one request, which the middleware and the extractors share.

use crate::credentials::AccessCheck;
use crate::error::HttpProblem;
use crate::state::ApiState;
use admission::{Permit, Requester, Work};
use http::Method;
use http::request::Parts;
use model::command::Origin;
use model::rates::Verdict;
use model::{AppId, KeyId, UserId};
use parking_lot::Mutex;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
/// Timeout for publishing a command. When it expires, the response is `outcome-unknown` with the
/// number and id. It is shorter than the timeout of the request, because that response could not
/// contain them.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(14);

/// The verdict of a rate limit, with its name.
pub(crate) type NamedVerdict = (&'static str, Verdict);

pub(crate) struct RequestContext {
    pub(crate) method: Method,
    /// The template of the path, for logs and metrics.
    pub(crate) route: Arc<str>,
    /// Visible ASCII, 1 to 128 characters.
    pub(crate) request_id: String,
    /// W3C Trace Context, with a span id created by this server.
    pub(crate) traceparent: String,
    pub(crate) client: IpAddr,
    pub(crate) started: Instant,
    pub(crate) work: Work,
    record: Mutex<RequestRecord>,
}

/// What changes while a request is processed.
#[derive(Default)]
pub(crate) struct RequestRecord {
    pub(crate) tenant: Option<AppId>,
    /// The application's key that was sent, or that has issued the user's token.
    pub(crate) key: Option<KeyId>,
    pub(crate) user: Option<UserId>,
    pub(crate) verdicts: Vec<NamedVerdict>,
    pub(crate) access_check: Option<AccessCheck>,
    /// Why the access has ended, if it has.
    pub(crate) refusal: Option<HttpProblem>,
    /// Of the pool of requests, or of that of anonymous bodies.
    pub(crate) permit: Option<Permit>,
    /// For the memory of the body, and of what is parsed from it.
    pub(crate) body_permit: Option<Permit>,
    /// Replaces `REQUEST_TIMEOUT`.
    pub(crate) timeout: Option<Duration>,
}

impl RequestContext {
    /// The context of a request that begins now.
    pub(crate) fn new(
        method: Method,
        route: Arc<str>,
        request_id: String,
        traceparent: String,
        client: IpAddr,
    ) -> Self {
        Self {
            method,
            route,
            request_id,
            traceparent,
            client,
            started: Instant::now(),
            work: Work::of(Requester::anonymous(client)),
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

    /// From now on the request counts for `requester`. Fails if it has too many requests, or too
    /// many responses that it has not read.
    pub(crate) fn admit(&self, api: &ApiState, requester: Requester) -> Result<(), HttpProblem> {
        self.work.set_requester(requester);
        self.record(|record| record.permit = None);
        let permit = api.pools.requests.try_acquire_for(requester, 1)?;
        self.record(|record| record.permit = Some(permit));
        // The response to a change cannot be refused afterwards.
        if !self.method.is_safe() {
            drop(api.pools.response_bytes.try_acquire_for(requester, 1)?);
        }
        Ok(())
    }

    /// Fails if the caller has lost the access that the request was given. From then on, its work
    /// can neither read nor write.
    pub(crate) async fn check_access(
        &self,
        api: &ApiState,
        max_age: Duration,
    ) -> Result<(), HttpProblem> {
        let Some(access_check) = self.record(|record| record.access_check.clone()) else {
            return Ok(());
        };
        access_check
            .check(api, max_age)
            .await
            .inspect_err(|refusal| {
                self.record(|record| record.refusal = Some(refusal.clone()));
                self.work.end_access();
            })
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

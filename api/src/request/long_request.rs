//! What a response that takes long needs from its request.

use crate::context::RequestContext;
use crate::description::Describe;
use crate::error::HttpProblem;
use crate::state::ApiState;
use crate::streams::StreamPermit;
use axum::extract::FromRequestParts;
use http::request::Parts;
use process::Connection;
use std::convert::Infallible;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

pub(crate) struct LongRequest {
    context: Arc<RequestContext>,
    /// `None` if the request did not arrive over a connection of `serve`.
    connection: Option<Arc<Connection>>,
    head_bytes: usize,
}

impl<S: Sync> FromRequestParts<S> for LongRequest {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        let headers = parts.headers.iter();
        let headers = headers.map(|(name, value)| name.as_str().len() + value.len());
        Ok(Self {
            head_bytes: headers.sum::<usize>() + parts.uri.query().map_or(0, str::len),
            context: RequestContext::of(parts),
            connection: parts.extensions.get::<Arc<Connection>>().cloned(),
        })
    }
}

impl Describe for LongRequest {}

impl LongRequest {
    /// Exchanges the permit of the request for that of a stream. Fails if there is none left.
    pub(crate) fn acquire_stream_permit(
        &self,
        api: &ApiState,
    ) -> Result<StreamPermit, HttpProblem> {
        let permit = StreamPermit::acquire(api, self.connection.as_ref(), self.head_bytes)?;
        self.context.record(|record| record.permit = None);
        Ok(permit)
    }

    /// Cancelled when the server stops.
    pub(crate) fn shutdown(&self) -> CancellationToken {
        let connection = self.connection.as_ref();
        connection.map_or_else(CancellationToken::new, |open| open.shutdown.clone())
    }
}

//! Counts the memory of a response for its caller, until the connection has sent it.

use crate::context::RequestContext;
use crate::error::HttpProblem;
use crate::state::ApiState;
use admission::Permit;
use axum::body::{Body, HttpBody};
use axum::response::Response;
use bytes::Bytes;
use futures::FutureExt;
use http_body_util::BodyExt;

struct CountedBytes {
    bytes: Bytes,
    _permit: Permit,
}

impl AsRef<[u8]> for CountedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// The same bytes, which hold the permit. A connection keeps them longer than their body.
pub(crate) fn with_permit(bytes: Bytes, permit: Permit) -> Bytes {
    Bytes::from_owner(CountedBytes {
        bytes,
        _permit: permit,
    })
}

/// Fails if the response to a safe request exceeds the share of its caller. Streams count their
/// parts themselves.
pub(crate) fn count_unsent(
    api: &ApiState,
    context: &RequestContext,
    mut response: Response,
) -> Result<Response, HttpProblem> {
    if response.body().size_hint().exact().unwrap_or(0) == 0 {
        return Ok(response);
    }
    let collected = std::mem::take(response.body_mut()).collect().now_or_never();
    let collected = collected.and_then(Result::ok);
    let bytes = collected
        .expect("a body of known size is in memory")
        .to_bytes();
    let (pool, requester) = (&api.pools.response_bytes, context.work.requester());
    let permit = if context.method.is_safe() {
        pool.try_acquire_for(requester, bytes.len())?
    } else {
        pool.overdraw(requester, bytes.len())
    };
    *response.body_mut() = Body::from(with_permit(bytes, permit));
    Ok(response)
}

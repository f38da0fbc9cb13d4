//! Reads what a handler has left of the body of its request, for example after a 401.
//!
//! In HTTP/1.1 the next request begins after that body. hyper closes the connection if a body is
//! dropped before its end, but by then the response has promised to keep it open, and the client's
//! next request fails. And a client that is still sending when the connection is closed gets a
//! reset instead of the response (RFC 9112, 9.6).

use bytes::Bytes;
use http::{HeaderMap, header};
use http_body_util::BodyExt;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use parking_lot::Mutex;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// How long a whole body may take to arrive.
pub const BODY_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a response that is ready waits for the body to begin.
const START_TIMEOUT: Duration = Duration::from_secs(1);
const MAX_DISCARDED_BYTES: usize = 4 * 1024 * 1024;

/// The body of a request. The handler gets one clone, and the connection keeps another.
#[derive(Clone)]
pub(super) struct SharedBody(Arc<Mutex<State>>);

struct State {
    body: Incoming,
    progress: Progress,
    deadline: Instant,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Progress {
    /// The client waits for `100 Continue`, which hyper sends when the body is first read.
    NotRequested,
    Expected,
    Arriving,
    Complete,
    Broken,
}

impl SharedBody {
    pub(super) fn new(body: Incoming, headers: &HeaderMap) -> Self {
        let progress = match headers.get(header::EXPECT) {
            _ if body.is_end_stream() => Progress::Complete,
            Some(value) if value.as_bytes().eq_ignore_ascii_case(b"100-continue") => {
                Progress::NotRequested
            }
            _ => Progress::Expected,
        };
        Self(Arc::new(Mutex::new(State {
            body,
            progress,
            deadline: Instant::now() + BODY_TIMEOUT,
        })))
    }

    /// Returns whether the body was read to its end. It is not if the rest is too large or too
    /// slow, or was not requested.
    pub(super) async fn discard_rest(mut self) -> bool {
        let mut discarded = 0;
        let end = self.0.lock().deadline;
        while discarded <= MAX_DISCARDED_BYTES {
            let deadline = match self.progress() {
                Progress::Expected => end.min(Instant::now() + START_TIMEOUT),
                Progress::Arriving => end,
                Progress::NotRequested | Progress::Complete | Progress::Broken => break,
            };
            match timeout_at(deadline, self.frame()).await {
                Ok(Some(Ok(frame))) => discarded += frame.data_ref().map_or(0, Bytes::len),
                _ => break,
            }
        }
        self.progress() == Progress::Complete
    }

    fn progress(&self) -> Progress {
        self.0.lock().progress
    }
}

impl Body for SharedBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        let mut state = self.0.lock();
        if state.progress == Progress::NotRequested {
            state.progress = Progress::Expected;
        }
        let frame = ready!(Pin::new(&mut state.body).poll_frame(context));
        state.progress = match &frame {
            Some(Err(_)) => Progress::Broken,
            Some(Ok(_)) if !state.body.is_end_stream() => Progress::Arriving,
            Some(Ok(_)) | None => Progress::Complete,
        };
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.0.lock().body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.0.lock().body.size_hint()
    }
}

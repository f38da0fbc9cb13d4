//! Serves one connection, and records what it is doing, so that the server knows which connections
//! it can close.

use super::cancelled;
use super::reader::YieldingReader;
use super::unread_body::SharedBody;
use super::unsent::Unsent;
use axum::Router;
use http::header::{CONNECTION, HeaderValue};
use http::{Request, Version};
use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use parking_lot::Mutex;
use std::convert::Infallible;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio::time::Instant;
use tokio_util::io::InspectReader;
use tokio_util::sync::CancellationToken;
use tower::Service;

/// As many as hyper accepts with HTTP/1.1.
pub const MAX_HEADERS: usize = 100;
/// After a request with more headers, the client is told to use a new connection. A proxy does
/// that. After this many, the connection is cut.
const MAX_LARGE_HEADS: usize = 3;
const MAX_HEADER_BYTES: u32 = 64 * 1024;
/// How much of its bodies an HTTP/2 client may send before a handler reads them.
const WINDOW_BYTES: u32 = 256 * 1024;
/// How long the first request of a new connection may be on its way before the connection counts as
/// idle.
const FIRST_REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

/// Each request has its connection among its extensions.
pub struct Connection {
    /// The address of the client's end.
    pub peer: IpAddr,
    /// Once this is cancelled, the connection ends as soon as its requests have their responses.
    pub(super) close: CancellationToken,
    /// Once this is cancelled, every HTTP/1.1 response says `Connection: close`.
    pub shutdown: CancellationToken,
    streaming: Arc<Streaming>,
    pub(super) unsent: Unsent,
    state: Mutex<State>,
}

/// The connections of a server that have a stream.
#[derive(Default)]
pub(super) struct Streaming {
    pub(super) count: AtomicUsize,
    /// Notified when there is one more.
    pub(super) added: Notify,
}

struct State {
    /// Requests without a response.
    requests: usize,
    /// Those of them whose response waits only for the rest of their body.
    discarding: usize,
    /// Responses that do not end by themselves.
    streams: usize,
    /// Whether no request has arrived yet.
    is_new: bool,
    /// Whether a part of the next request has arrived.
    receives_request: bool,
    /// HTTP/2 clients also send frames that belong to no request.
    is_http2: bool,
    last_change: Instant,
}

impl Connection {
    pub(super) fn new(
        peer: IpAddr,
        shutdown: CancellationToken,
        streaming: Arc<Streaming>,
    ) -> Self {
        Self {
            peer,
            close: CancellationToken::new(),
            shutdown,
            streaming,
            unsent: Unsent::default(),
            state: Mutex::new(State {
                requests: 0,
                discarding: 0,
                streams: 0,
                is_new: true,
                receives_request: false,
                is_http2: false,
                last_change: Instant::now(),
            }),
        }
    }

    /// Returns when the connection has ended.
    pub(super) async fn serve(self: Arc<Self>, stream: TcpStream, router: Router) {
        let (large_heads, cut) = (AtomicUsize::new(0), Notify::new());
        let service = service_fn(|mut request: Request<Incoming>| {
            if request.headers().len() > MAX_HEADERS {
                self.close.cancel();
                if large_heads.fetch_add(1, Ordering::Relaxed) == MAX_LARGE_HEADS {
                    cut.notify_one();
                }
            }
            let is_http2 = request.version() == Version::HTTP_2;
            let mut in_progress = self.begin_request(is_http2);
            request.extensions_mut().insert(Arc::clone(&self));
            let (head, body) = request.into_parts();
            let body = SharedBody::new(body, &head.headers);
            let response = router.clone().call(Request::from_parts(head, body.clone()));
            async move {
                let mut response = response.await?;
                if !body.is_end_stream() {
                    in_progress.begin_discarding();
                }
                let connection = &in_progress.connection;
                let is_usable = body.discard_rest().await && !connection.shutdown.is_cancelled();
                // In HTTP/2, an unread body ends only its stream, and GOAWAY announces a stop.
                if !is_http2 && !is_usable {
                    let close = HeaderValue::from_static("close");
                    response.headers_mut().insert(CONNECTION, close);
                }
                let unsent = connection.unsent.clone();
                let watch = move |bytes| unsent.watch(bytes);
                Ok::<_, Infallible>(
                    response.map(|body| body.map_frame(move |frame| frame.map_data(&watch))),
                )
            }
        });
        let (reader, writer) = stream.into_split();
        let connection = Arc::clone(&self);
        let reader = InspectReader::new(reader, move |_| connection.received_bytes());
        let stream = tokio::io::join(YieldingReader::new(reader), writer);
        let mut http = auto::Builder::new(TokioExecutor::new());
        // hyper's timeout for a head also closes connections that are idle between two requests.
        http.http1().header_read_timeout(None);
        http.http1().max_buf_size(MAX_HEADER_BYTES as usize);
        http.http2().max_header_list_size(MAX_HEADER_BYTES);
        http.http2().initial_connection_window_size(WINDOW_BYTES);
        let mut connection = pin!(http.serve_connection(TokioIo::new(stream), service));
        let ended = tokio::select! {
            biased;
            ended = connection.as_mut() => ended,
            () = cancelled(&self.close) => {
                connection.as_mut().graceful_shutdown();
                tokio::select! {
                    biased;
                    () = cut.notified() => return,
                    ended = connection => ended,
                }
            }
        };
        if let Err(error) = ended {
            tracing::debug!(%error, "a connection failed");
        }
    }

    /// Until the returned value is dropped, the connection does not count as idle, nor towards the
    /// limits of connections: streams have a limit of their own.
    pub fn begin_stream(self: &Arc<Self>) -> StreamInProgress {
        let mut state = self.state.lock();
        state.streams += 1;
        if state.streams == 1 {
            self.streaming.count.fetch_add(1, Ordering::Relaxed);
            self.streaming.added.notify_one();
        }
        StreamInProgress(Arc::clone(self))
    }

    pub(super) fn has_stream(&self) -> bool {
        self.state.lock().streams > 0
    }

    /// `None` if a request is being processed or may be on its way.
    pub(super) fn idle_since(&self) -> Option<Instant> {
        let state = self.state.lock();
        let expects_request = state.is_new || state.receives_request;
        let is_idle = !expects_request || state.last_change.elapsed() >= FIRST_REQUEST_TIMEOUT;
        (state.requests == state.discarding && state.streams == 0 && is_idle)
            .then_some(state.last_change)
    }

    pub(super) fn has_requests(&self) -> bool {
        self.state.lock().requests > 0
    }

    /// The number of responses that wait for the client.
    pub(super) fn waiting_responses(&self) -> usize {
        self.state.lock().discarding + self.unsent.count()
    }

    /// Whether the client has not sent a request in time.
    pub(super) fn has_timed_out(&self, header_timeout: Duration, idle_timeout: Duration) -> bool {
        let state = self.state.lock();
        let timeout = if state.receives_request {
            header_timeout
        } else {
            idle_timeout
        };
        state.requests + state.streams == 0 && state.last_change.elapsed() >= timeout
    }

    fn received_bytes(&self) {
        let mut state = self.state.lock();
        if state.requests == 0 && !state.receives_request && !state.is_http2 {
            state.receives_request = true;
            state.last_change = Instant::now();
        }
    }

    fn begin_request(self: &Arc<Self>, is_http2: bool) -> RequestInProgress {
        let mut state = self.state.lock();
        state.requests += 1;
        state.is_new = false;
        state.receives_request = false;
        state.is_http2 = is_http2;
        RequestInProgress {
            connection: Arc::clone(self),
            is_discarding: false,
        }
    }
}

/// Counts a request until it is dropped, which also happens if the client cancels it.
struct RequestInProgress {
    connection: Arc<Connection>,
    is_discarding: bool,
}

impl RequestInProgress {
    fn begin_discarding(&mut self) {
        self.is_discarding = true;
        let mut state = self.connection.state.lock();
        state.discarding += 1;
        state.last_change = Instant::now();
    }
}

impl Drop for RequestInProgress {
    fn drop(&mut self) {
        let mut state = self.connection.state.lock();
        state.requests -= 1;
        state.discarding -= usize::from(self.is_discarding);
        state.last_change = Instant::now();
    }
}

/// Counts a stream until it is dropped.
pub struct StreamInProgress(Arc<Connection>);

impl Drop for StreamInProgress {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        state.streams -= 1;
        state.last_change = Instant::now();
        if state.streams == 0 {
            self.0.streaming.count.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

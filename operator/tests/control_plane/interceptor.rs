//! A layer between an operator and the API server. It counts the requests and lets an `Interceptor`
//! decide what happens to each.

use axum::body::{Body as ResponseBody, Bytes, to_bytes};
use axum::http::{Method, Request, Response};
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use kube::client::{Body, DynBody};
use serde_json::json;
use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};
use tower::{BoxError, Layer, Service};

/// What an `Interceptor` decides about: a request, or data that arrives on a watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Operation {
    Read,
    /// With its number; the first write is 1.
    Write(usize),
    /// A request that opens a watch.
    Watch,
    /// Data has arrived on a watch.
    WatchEvent,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// The API server answers as usual.
    Forward,
    /// Like `Forward`, but the body of the response is also passed to `Interceptor::record`.
    ForwardAndRecord,
    /// The response has this body; the API server does not receive the request.
    Respond(Bytes),
    /// The API server does not receive the request, and there is no response.
    DropRequest,
    /// The API server executes the request, but its response is lost.
    DropResponse,
    BreakConnection,
    /// The response is an error with this status code and does not come from the API server. For a
    /// `WatchEvent` it is an error event, which ends the watch.
    RespondError(u16),
}

pub(crate) trait Interceptor: Send + Sync + 'static {
    fn action(&self, operation: Operation, path: &str) -> Action;

    /// Called when the API server has executed a request with the action `DropResponse`.
    fn response_dropped(&self) {}

    fn record(&self, _path: &str, _response: Bytes) {}
}

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct InterceptorLayer {
    interceptor: Arc<dyn Interceptor>,
    counts: Arc<Counts>,
}

#[derive(Default)]
struct Counts {
    requests: AtomicUsize,
    writes: AtomicUsize,
}

impl InterceptorLayer {
    pub(crate) fn new(interceptor: Arc<dyn Interceptor>) -> Self {
        Self {
            interceptor,
            counts: Arc::default(),
        }
    }

    pub(crate) fn requests(&self) -> usize {
        self.counts.requests.load(Ordering::SeqCst)
    }

    pub(crate) fn writes(&self) -> usize {
        self.counts.writes.load(Ordering::SeqCst)
    }

    fn count(&self, request: &Request<Body>) -> Operation {
        self.counts.requests.fetch_add(1, Ordering::SeqCst);
        let query = request.uri().query().unwrap_or_default();
        match *request.method() {
            Method::GET if query.split('&').any(|part| part == "watch=true") => Operation::Watch,
            Method::GET => Operation::Read,
            _ if query.split('&').any(|part| part == "dryRun=All") => Operation::Read,
            _ => Operation::Write(self.counts.writes.fetch_add(1, Ordering::SeqCst) + 1),
        }
    }

    /// Forwards the events of a watch, until the interceptor ends the watch.
    fn intercept_events(
        self,
        path: String,
        response: Response<Box<DynBody>>,
    ) -> Response<ResponseBody> {
        response.map(|body| {
            let events = ResponseBody::new(body).into_data_stream();
            let events = events.scan(false, move |has_ended, event| {
                let action = self.interceptor.action(Operation::WatchEvent, &path);
                let next = match (*has_ended, action) {
                    (true, _) => None,
                    (_, Action::Forward) => Some(event.map_err(BoxError::from)),
                    (_, Action::RespondError(code)) => {
                        *has_ended = true;
                        let event = json!({ "type": "ERROR", "object": error_status(code) });
                        // The data before may end in the middle of a line, hence the leading
                        // newline.
                        Some(Ok(Bytes::from(format!("\n{event}\n"))))
                    }
                    (..) => {
                        *has_ended = true;
                        Some(Err("the connection broke".into()))
                    }
                };
                std::future::ready(next)
            });
            ResponseBody::from_stream(events)
        })
    }
}

/// An error in the API server's format.
fn error_status(code: u16) -> serde_json::Value {
    json!({
        "kind": "Status",
        "apiVersion": "v1",
        "status": "Failure",
        "reason": "Injected",
        "message": "an error injected by a test",
        "code": code,
    })
}

impl<S> Layer<S> for InterceptorLayer {
    type Service = InterceptorService<S>;

    fn layer(&self, inner: S) -> InterceptorService<S> {
        InterceptorService {
            inner,
            layer: self.clone(),
        }
    }
}

pub(crate) struct InterceptorService<S> {
    inner: S,
    layer: InterceptorLayer,
}

impl<S> Service<Request<Body>> for InterceptorService<S>
where
    S: Service<Request<Body>, Response = Response<Box<DynBody>>, Error = BoxError>,
    S::Future: Send + 'static,
{
    type Response = Response<ResponseBody>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Response<ResponseBody>, BoxError>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let layer = self.layer.clone();
        let operation = layer.count(&request);
        let path = request.uri().path().to_owned();
        match layer.interceptor.action(operation, &path) {
            Action::Forward if operation == Operation::Watch => {
                let response = self.inner.call(request);
                async move { Ok(layer.intercept_events(path, response.await?)) }.boxed()
            }
            Action::Forward => {
                let response = self.inner.call(request);
                async move { Ok(response.await?.map(ResponseBody::new)) }.boxed()
            }
            Action::ForwardAndRecord => {
                let response = self.inner.call(request);
                async move {
                    let (head, body) = response.await?.into_parts();
                    let body = to_bytes(ResponseBody::new(body), usize::MAX).await?;
                    layer.interceptor.record(&path, body.clone());
                    Ok(Response::from_parts(head, ResponseBody::from(body)))
                }
                .boxed()
            }
            Action::Respond(body) => async { Ok(Response::new(ResponseBody::from(body))) }.boxed(),
            Action::DropRequest => pending().boxed(),
            Action::DropResponse => {
                let response = self.inner.call(request);
                async move {
                    let _ = response.await;
                    layer.interceptor.response_dropped();
                    pending().await
                }
                .boxed()
            }
            Action::BreakConnection => async { Err("the connection broke".into()) }.boxed(),
            Action::RespondError(code) => async move {
                let response = Response::builder().status(code);
                Ok(response.body(ResponseBody::from(error_status(code).to_string()))?)
            }
            .boxed(),
        }
    }
}

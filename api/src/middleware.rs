//! The middleware of every route: context, timeout, the end of access, panics, response
//! headers, access log, metrics and traces.
//!
//! This is one middleware instead of a stack of layers, so that the order of the steps is easy to
//! read.

use crate::client_address::client_address;
use crate::context::{NamedVerdict, REQUEST_TIMEOUT, RequestContext};
use crate::credentials::MAX_LOOK_UP_AGE;
use crate::error::HttpProblem;
use crate::host_and_origin::{refuse_foreign_forms, refuse_foreign_pages};
use crate::limits;
use crate::paths;
use crate::state::ApiState;
use crate::trace_context::{
    REQUEST_ID, TRACEPARENT, caller_traceparent, new_traceparent, request_id,
};
use crate::unsent::count_unsent;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use futures::FutureExt;
use http::uri::PathAndQuery;
use http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use model::{AppId, clock};
use process::{ACCESS_LOG, Connection, MAX_HEADERS};
use std::net::{IpAddr, Ipv4Addr};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;
use telemetry::traces;
use tokio::time::{sleep, timeout_at};
use wire::ProblemType;

/// The status in logs and metrics if the client disconnects before the response, as in nginx.
const DISCONNECTED: u16 = 499;
/// Maximum size of path, query and headers together.
const MAX_HEAD_BYTES: usize = 32 * 1024;
/// How often a request that lasts is checked for whether its access has ended.
const ACCESS_INTERVAL: Duration = Duration::from_secs(1);

/// `route` names the route in logs and metrics.
pub(crate) async fn handle(
    State((api, route)): State<(Arc<ApiState>, Arc<str>)>,
    mut request: Request,
    next: Next,
) -> Response {
    let headers = request.headers();
    // Tests call the router without a connection.
    let connection = request.extensions().get::<Arc<Connection>>();
    let peer = connection.map_or(IpAddr::V4(Ipv4Addr::LOCALHOST), |open| open.peer);
    let client = client_address(peer, headers, api.settings.trusted_proxies);
    let prefix = paths::removed_prefix(&request, api.settings.trusted_proxies);
    let caller = caller_traceparent(headers);
    let span = traces::request(request.method().as_str(), &route, caller);
    // Identifies the request and its trace, unless the client has sent ids.
    let id = u128::from_be_bytes(clock::random_bytes());
    let untraced = || new_traceparent(caller, id, clock::random_u64());
    let context = Arc::new(RequestContext::new(
        request.method().clone(),
        route,
        request_id(headers, id),
        span.traceparent().unwrap_or_else(untraced),
        client,
    ));
    request.extensions_mut().insert(Arc::clone(&context));
    let mut access = Access {
        context,
        span,
        status: DISCONNECTED,
    };

    let context = &access.context;
    let response = run_handler(&api, context, request, next).await;
    let response = response.and_then(|response| count_unsent(&api, context, response));
    let verdicts = context.record(|record| std::mem::take(&mut record.verdicts));
    let mut response = complete_response(response.into_response(), context, &verdicts);
    paths::add_prefix(response.headers_mut(), &prefix);
    access.status = response.status().as_u16();
    response
}

/// Logs and counts a request and ends its span when it is dropped. Without a response, that is when
/// its connection ends.
struct Access {
    context: Arc<RequestContext>,
    span: traces::Span,
    status: u16,
}

impl Drop for Access {
    fn drop(&mut self) {
        let (context, status) = (&self.context, self.status);
        let record = context.record(std::mem::take);
        let elapsed = context.started.elapsed();
        let method = context.method.as_str();
        telemetry::metrics::http_request(method, &context.route, status, elapsed.as_secs_f64());
        tracing::info!(
            target: ACCESS_LOG,
            request_id = context.request_id,
            method,
            route = &*context.route,
            status,
            duration_ms = elapsed.as_secs_f64() * 1_000.0,
            app.id = record.tenant.map(AppId::get),
            key_id = record.key.map(tracing::field::display),
            user_id = record.user.map(tracing::field::display),
            client = %context.client.to_canonical(),
            trace_id = self.span.trace_id(),
            "request ended"
        );
        self.span.answered(status, record.tenant);
    }
}

/// Runs the handler, and turns a timeout, the end of its access or a panic into an error response.
async fn run_handler(
    api: &ApiState,
    context: &RequestContext,
    request: Request,
    next: Next,
) -> Result<Response, HttpProblem> {
    refuse_large_head(request.uri(), request.headers())?;
    refuse_foreign_pages(&api.settings, request.uri(), request.headers())?;
    let origins = &api.settings.cors_origins;
    refuse_foreign_forms(origins, request.method(), request.uri(), request.headers())?;
    // A cancelled handler leaves no command half accepted, because `Ops` accepts each command in
    // its own task.
    let handler = AssertUnwindSafe(next.run(request)).catch_unwind();
    let handled = tokio::select! {
        biased;
        handled = context.work.clone().run(handler) => handled,
        problem = supervise(api, context) => return Err(problem),
    };
    let response = handled.map_err(|_panic| {
        tracing::error!(request_id = context.request_id, "a handler panicked");
        HttpProblem::from_status(StatusCode::INTERNAL_SERVER_ERROR)
    })?;
    // Pools do not know why the access has ended.
    match context.record(|record| record.refusal.take()) {
        Some(refusal) if response.status() == StatusCode::UNAUTHORIZED => Err(refusal),
        _ => Ok(response),
    }
}

/// Returns when the handler has to be cancelled.
async fn supervise(api: &ApiState, context: &RequestContext) -> HttpProblem {
    sleep(ACCESS_INTERVAL).await;
    let checking = async {
        loop {
            match context.check_access(api, MAX_LOOK_UP_AGE).await {
                Ok(()) => sleep(ACCESS_INTERVAL).await,
                Err(refusal) if context.method.is_safe() => return refusal,
                // Only the handler knows whether it has changed something already.
                Err(_) => std::future::pending().await,
            }
        }
    };
    let timeout = || {
        context
            .record(|record| record.timeout)
            .unwrap_or(REQUEST_TIMEOUT)
    };
    // Boxed, because it is large, and few requests get here.
    let mut checking = Box::pin(checking);
    // An extractor may raise the timeout meanwhile.
    while context.started.elapsed() < timeout() {
        if let Ok(refusal) = timeout_at(context.started + timeout(), &mut checking).await {
            return refusal;
        }
    }
    let late = format!(
        "the server has not finished within {} seconds",
        timeout().as_secs()
    );
    if context.method.is_safe() {
        return HttpProblem::new(ProblemType::Timeout, format!("{late}; try again later"));
    }
    HttpProblem::new(
        ProblemType::OutcomeUnknown,
        format!("{late}; check whether the request was carried out"),
    )
    .retry_after_s(1)
}

/// `serve` has a higher limit, beyond which the response has no body.
fn refuse_large_head(uri: &Uri, headers: &HeaderMap) -> Result<(), HttpProblem> {
    if headers.len() > MAX_HEADERS {
        let detail = format!("{} headers; send at most {MAX_HEADERS}", headers.len());
        return Err(HttpProblem::new(ProblemType::HeadTooLarge, detail));
    }
    let path_and_query = uri.path_and_query().map_or("", PathAndQuery::as_str);
    let mut total = path_and_query.len();
    let (mut name, mut size) = ("path and query", total);
    for (header, value) in headers {
        let header_size = header.as_str().len() + value.len();
        total += header_size;
        if header_size > size {
            (name, size) = (header.as_str(), header_size);
        }
    }
    if total <= MAX_HEAD_BYTES {
        return Ok(());
    }
    Err(HttpProblem::new(
        ProblemType::HeadTooLarge,
        format!("{total} bytes, of which {name} takes {size}; send at most {MAX_HEAD_BYTES}"),
    ))
}

/// Renders problem details, also for error responses of libraries that have only a status, and adds
/// the headers that every response has.
fn complete_response(
    mut response: Response,
    context: &RequestContext,
    verdicts: &[NamedVerdict],
) -> Response {
    let allow = response.headers_mut().remove(header::ALLOW);
    if let Some(problem) = response.extensions_mut().remove::<HttpProblem>() {
        response = problem.render(&context.request_id);
    } else if context.method == Method::OPTIONS
        && response.status() == StatusCode::METHOD_NOT_ALLOWED
    {
        // The response consists of the `Allow` header, which the router has set.
        response = StatusCode::NO_CONTENT.into_response();
    } else if response.status().is_client_error() || response.status().is_server_error() {
        response = HttpProblem::from_status(response.status()).render(&context.request_id);
    }
    let headers = response.headers_mut();
    if let Some(allow) = allow {
        headers.insert(header::ALLOW, allow);
    }
    limits::write_headers(verdicts, headers);
    for (name, text) in [
        (REQUEST_ID, &context.request_id),
        (TRACEPARENT, &context.traceparent),
    ] {
        headers.insert(
            name,
            HeaderValue::from_str(text).expect("both are visible ASCII"),
        );
    }
    headers.insert(
        header::X_CONTENT_TYPE_OPTIONS,
        HeaderValue::from_static("nosniff"),
    );
    headers
        .entry(header::CACHE_CONTROL)
        .or_insert(HeaderValue::from_static("no-store"));
    response
}

//! The routes of the admin port: liveness, readiness and metrics, and nothing else.

use crate::error::HttpProblem;
use crate::serve::{ServeLimits, serve};
use crate::trace_context::REQUEST_ID;
use axum::Router;
use axum::extract::{RawQuery, State};
use axum::middleware::map_response;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use http::{HeaderValue, StatusCode, header};
use ports::health::{ComponentHealth, Health, ready};
use std::fmt::Write;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use wire::ProblemType;

/// Only probes, Prometheus and operators connect to the admin port.
const MAX_CONNECTIONS: u32 = 64;

/// Serves the admin port until `shutdown` is cancelled, like `serve`.
pub async fn serve_admin(listener: TcpListener, health: Health, shutdown: CancellationToken) {
    let limits = ServeLimits::connections(MAX_CONNECTIONS);
    serve(listener, admin_router(health), limits, shutdown).await;
}

/// Serves `GET /livez`, `/readyz` and `/metrics`, without authentication. Only operators should have access to the
/// port.
pub fn admin_router(health: Health) -> Router {
    Router::new()
        .route("/livez", get(async || "ok\n"))
        .route("/readyz", get(readiness))
        .route("/metrics", get(metrics))
        .fallback(async || {
            let detail = "this port serves only /livez, /readyz and /metrics";
            HttpProblem::new(ProblemType::NotFound, detail)
        })
        .layer(map_response(as_problem))
        .with_state(health)
}

/// Responds with 503 while a component that this program requires is not ready. With `?verbose`, adds a line for each
/// component.
async fn readiness(State(health): State<Health>, RawQuery(query): RawQuery) -> Response {
    let components = probe(&health).await;
    let ready = ready(&components);
    let mut text = String::new();
    if query.is_some_and(|query| {
        query
            .split('&')
            .any(|name| name == "verbose" || name.starts_with("verbose="))
    }) {
        for component in &components {
            let sign = match (component.ok, component.required) {
                (true, _) => '+',
                (false, true) => '-',
                // Unavailable, but this program works without it.
                (false, false) => '!',
            };
            // Writing to a String cannot fail.
            let _ = writeln!(text, "[{sign}] {}: {}", component.name, component.detail);
        }
    }
    text.push_str(if ready { "ready\n" } else { "not ready\n" });
    let status = if ready {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    };
    // `as_problem` replaces error responses that have no content type, so set it here.
    (
        status,
        [(header::CONTENT_TYPE, "text/plain; charset=utf-8")],
        text,
    )
        .into_response()
}

async fn metrics(State(health): State<Health>) -> Response {
    // Probing the components updates the metrics of their readiness.
    probe(&health).await;
    (
        [(
            header::CONTENT_TYPE,
            "text/plain; version=0.0.4; charset=utf-8",
        )],
        telemetry::metrics::render(),
    )
        .into_response()
}

/// Turns an error response without a body into problem details.
async fn as_problem(mut response: Response) -> Response {
    let failed = response.status().is_client_error() || response.status().is_server_error();
    if !failed || response.headers().contains_key(header::CONTENT_TYPE) {
        return response;
    }
    let request_id = u128::from_be_bytes(model::clock::random_bytes());
    let request_id = format!("{request_id:032x}");
    let problem = response.extensions_mut().remove::<HttpProblem>();
    let problem = problem.unwrap_or_else(|| HttpProblem::from_status(response.status()));
    let mut problem = problem.render(&request_id);
    if let Some(allow) = response.headers().get(header::ALLOW) {
        problem.headers_mut().insert(header::ALLOW, allow.clone());
    }
    problem.headers_mut().insert(
        REQUEST_ID,
        HeaderValue::from_str(&request_id).expect("digits are ASCII"),
    );
    problem
}

/// Probes all components, and records their readiness as a metric.
async fn probe(health: &Health) -> Vec<ComponentHealth> {
    let components = health.components().await;
    for component in &components {
        telemetry::metrics::component_ready(component.name, component.ok);
    }
    components
}

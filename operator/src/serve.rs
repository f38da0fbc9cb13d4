//! The operator's HTTP port, with `/livez`, `/readyz` and `/metrics` only.

use crate::{gauges, metrics};
use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use std::sync::Arc;
use tokio::net::TcpListener;

/// Returns what the operator is waiting for. `None` means that it is ready.
pub type ReadinessCheck = Arc<dyn Fn() -> Option<String> + Send + Sync>;

/// Serves `GET /livez`, `/readyz` and `/metrics` until the future is dropped.
pub async fn serve(listener: TcpListener, waits_for: ReadinessCheck) -> std::io::Result<()> {
    let router = Router::new()
        .route("/livez", get(async || "ok\n"))
        .route("/readyz", get(ready))
        .route("/metrics", get(render))
        .fallback(async || StatusCode::NOT_FOUND)
        .with_state(waits_for);
    axum::serve(listener, router).await
}

async fn ready(State(waits_for): State<ReadinessCheck>) -> Response {
    match waits_for() {
        None => "ready\n".into_response(),
        Some(reason) => {
            let text = format!("not ready: {reason}\n");
            (StatusCode::SERVICE_UNAVAILABLE, text).into_response()
        }
    }
}

async fn render() -> Response {
    let content_type = "text/plain; version=0.0.4; charset=utf-8";
    let text = metrics::render() + &gauges::render();
    ([(header::CONTENT_TYPE, content_type)], text).into_response()
}

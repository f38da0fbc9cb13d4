//! The admin port: liveness, readiness and metrics, and nothing else.

use crate::serve::{ServeLimits, serve};
use anyhow::{Context, Result};
use axum::extract::{RawQuery, State};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use http::{StatusCode, header};
use ports::health::{ComponentHealth, Health, ready};
use std::fmt::Write;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use wire::{Problem, ProblemType};

/// Only probes, Prometheus and operators connect to the admin port.
const MAX_CONNECTIONS: u32 = 64;

/// Serves the admin port. It stops last, so that probes get an answer during shutdown.
pub struct AdminServer {
    task: JoinHandle<()>,
    stop: CancellationToken,
}

impl AdminServer {
    pub fn start(listener: TcpListener, health: Health) -> Self {
        let stop = CancellationToken::new();
        let limits = ServeLimits::connections(MAX_CONNECTIONS);
        let task = tokio::spawn(serve(listener, admin_router(health), limits, stop.clone()));
        Self { task, stop }
    }

    /// Waits for `shutdown`, then stops. If both take longer than `timeout`, logs `consequence`.
    pub async fn stop_after(
        self,
        shutdown: impl Future<Output = Result<()>>,
        timeout: Duration,
        consequence: &str,
    ) -> Result<()> {
        let both = async {
            shutdown.await?;
            self.stop.cancel();
            self.task.await.context("the admin server panicked")
        };
        match tokio::time::timeout(timeout, both).await {
            Ok(Ok(())) => tracing::info!(target: "process", "stopped"),
            Ok(Err(error)) => return Err(error),
            Err(_) => tracing::warn!(target: "process", "stopping took too long; {consequence}"),
        }
        Ok(())
    }
}

/// Serves `GET /livez`, `/readyz` and `/metrics`, without authentication. Only operators should
/// have access to the port.
pub fn admin_router(health: Health) -> Router {
    Router::new()
        .route("/livez", get(async || "ok\n"))
        .route("/readyz", get(readiness))
        .route("/metrics", get(metrics))
        .fallback(async || {
            let detail = "this port serves only /livez, /readyz and /metrics";
            problem(ProblemType::NotFound, detail)
        })
        .method_not_allowed_fallback(async || {
            let detail = "the Allow header lists the methods of this path";
            problem(ProblemType::MethodNotAllowed, detail)
        })
        .with_state(health)
}

/// Responds with 503 while a component that this program requires is not ready. With `?verbose`,
/// adds a line for each component.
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
    (status, text).into_response()
}

async fn metrics(State(health): State<Health>) -> Response {
    probe(&health).await;
    let content_type = "text/plain; version=0.0.4; charset=utf-8";
    let headers = [(header::CONTENT_TYPE, content_type)];
    (headers, telemetry::metrics::render()).into_response()
}

fn problem(problem_type: ProblemType, detail: &str) -> Response {
    let request_id = format!("{:032x}", u128::from_be_bytes(model::clock::random_bytes()));
    let problem = Problem::new(problem_type, detail, &request_id);
    let headers = [
        ("content-type", Problem::MEDIA_TYPE),
        ("x-request-id", &request_id),
    ];
    (problem_type.status(), headers, Json(problem)).into_response()
}

/// Probes all components, and records their readiness as a metric.
async fn probe(health: &Health) -> Vec<ComponentHealth> {
    let components = health.components().await;
    for component in &components {
        telemetry::metrics::component_ready(component.name, component.ok);
    }
    components
}

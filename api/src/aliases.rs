//! Paths and responses of the systems that this one replaces. The OpenAPI document has only the
//! canonical form of each operation; docs/api.md lists the aliases.

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::middleware::map_response;
use axum::response::{Redirect, Response};
use axum::routing::{MethodRouter, get};
use http::StatusCode;
use serde::Deserialize;

/// The path and the methods of a route under `/apps`. `None` unless `path` is under
/// `/applications`.
pub(crate) fn under_apps<S: Clone + Send + Sync + 'static>(
    path: &str,
    methods: &MethodRouter<S>,
) -> Option<(String, MethodRouter<S>)> {
    let alias = format!("/apps{}", path.strip_prefix("/applications")?);
    let field = match path.rsplit('/').next() {
        Some("chats") => "chat_number",
        Some("messages") => "message_number",
        _ => return Some((alias, methods.clone())),
    };
    let repeat = map_response(move |response| repeat_number(response, field));
    Some((alias, methods.clone().layer(repeat)))
}

/// Repeats the `number` of a created object as `field`. The JSON is extended as text, so that
/// numbers in metadata keep their digits.
async fn repeat_number(response: Response, field: &str) -> Response {
    #[derive(Deserialize)]
    struct Created {
        number: u64,
    }
    if response.status() != StatusCode::CREATED {
        return response;
    }
    let (head, body) = response.into_parts();
    let json = to_bytes(body, usize::MAX)
        .await
        .expect("the body is in memory");
    let Created { number } = serde_json::from_slice(&json).expect("a created object has a number");
    let extended = [format!("{{\"{field}\":{number},").as_bytes(), &json[1..]].concat();
    Response::from_parts(head, Body::from(extended))
}

/// Redirects from where the earlier systems have their documentation. They are relative, so that
/// they also work behind a prefix.
pub(crate) fn api_docs() -> Router {
    let to = |target| get(async move || Redirect::to(target));
    Router::new()
        .route("/api-docs", to("docs/"))
        .route("/api-docs/", to("../docs/"))
        .route("/api-docs/index.html", to("../docs/"))
}

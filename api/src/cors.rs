//! CORS: web pages cannot call the API from a browser, unless a setting allows their origin.

use http::{HeaderName, HeaderValue, Method, header};
use std::time::Duration;
use tower_http::cors::{AllowHeaders, AllowOrigin, CorsLayer};

const PREFLIGHT_LIFETIME: Duration = Duration::from_secs(600);

/// Returns `None` if no origin is allowed.
pub(crate) fn layer(origins: &[String]) -> Option<CorsLayer> {
    if origins.is_empty() {
        return None;
    }
    let origins = origins
        .iter()
        .filter_map(|origin| HeaderValue::from_str(origin).ok());
    let response_headers = [
        "idempotent-replayed",
        "preference-applied",
        "ratelimit",
        "ratelimit-policy",
        "traceparent",
        "x-request-id",
    ];
    let layer = CorsLayer::new()
        .allow_origin(AllowOrigin::list(origins))
        .allow_methods([
            Method::GET,
            Method::POST,
            Method::PUT,
            Method::PATCH,
            Method::DELETE,
        ])
        // Tracing libraries add headers that the page does not know of, such as `baggage` and
        // `tracestate`.
        .allow_headers(AllowHeaders::mirror_request())
        .expose_headers(
            response_headers
                .map(HeaderName::from_static)
                .into_iter()
                .chain([
                    header::CONTENT_DISPOSITION,
                    header::CONTENT_RANGE,
                    header::ETAG,
                    header::LINK,
                    header::LOCATION,
                    header::RETRY_AFTER,
                ])
                .collect::<Vec<_>>(),
        )
        .max_age(PREFLIGHT_LIFETIME);
    Some(layer)
}

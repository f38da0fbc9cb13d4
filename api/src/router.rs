//! The router of the API. It serves each route under several paths: with and without `/api/v1`, and
//! under its `aliases`.

use crate::error::HttpProblem;
use crate::paths::BASE_PATH;
use crate::routes::{self, Route};
use crate::settings::ApiSettings;
use crate::state::ApiState;
use crate::{aliases, cors, middleware, openapi, page, paths};
use axum::Router;
use axum::extract::{Request, State};
use axum::middleware::{from_fn_with_state, map_response};
use axum::response::{IntoResponse, Response};
use axum::routing::{any, get};
use http::{HeaderValue, StatusCode, header};
use ops::Ops;
use ports::Limiter;
use serde_json::json;
use std::sync::{Arc, LazyLock};
use tower::Layer;
use tower::util::MapRequestLayer;
use utoipa_swagger_ui::{Config, SwaggerUi};

/// The router of the whole HTTP API. `ops` and `limiter` determine the backends it runs on.
pub fn router(ops: Ops, limiter: Arc<dyn Limiter>, settings: ApiSettings) -> Router {
    let cors = cors::layer(&settings.cors_origins);
    let path_prefix = settings.path_prefix.as_deref().map(Arc::<str>::from);
    let api = Arc::new(ApiState::new(ops, limiter, settings));
    let middleware = |route: &str| {
        let state = (Arc::clone(&api), Arc::<str>::from(route));
        from_fn_with_state(state, middleware::handle)
    };

    let mut router = Router::new();
    for Route { path, methods, .. } in routes::all() {
        let alias = aliases::under_apps(&path, &methods);
        for (served_path, methods) in alias.into_iter().chain([(path.clone(), methods)]) {
            let methods = methods.layer(middleware(&path));
            router = router.route(&format!("{BASE_PATH}{served_path}"), methods.clone());
            router = router.route(&served_path, methods);
        }
    }
    // Some load balancers, such as Google's, send requests only to backends that answer 200 at `/`.
    if api.settings.page {
        for (path, content) in page::FILES {
            // In logs and metrics, the files are one route.
            let show = get(page::response(path, content)).layer(middleware("/"));
            router = router.route(path, show);
        }
    } else {
        let show = get(async || "ChatSystem. /docs describes the API.\n").layer(middleware("/"));
        router = router.route("/", show);
    }
    let router = router
        .route(
            "/openapi.json",
            get(show_document).layer(middleware("/openapi.json")),
        )
        .with_state(api.clone())
        .merge(
            Router::from(SwaggerUi::new("/docs").config(Config::from("../openapi.json")))
                .layer(map_response(redirect_relatively))
                .layer(middleware("/docs")),
        )
        .merge(aliases::api_docs().layer(middleware("/docs")))
        .fallback_service(
            any(async || HttpProblem::from_status(StatusCode::NOT_FOUND))
                .layer(middleware("unmatched")),
        );
    let router: Router = match cors {
        Some(cors) => router.layer(cors),
        None => router,
    };
    // A path with extra slashes matches no route, so it is tried again without them.
    let without_slashes = MapRequestLayer::new(paths::remove_extra_slashes).layer(router.clone());
    let router = router.fallback_service(without_slashes);
    let Some(prefix) = path_prefix else {
        return router;
    };
    Router::new()
        .fallback_service(from_fn_with_state(prefix, paths::remove_own_prefix).layer(router))
}

/// Shows the OpenAPI document. Behind a prefix, programs and Swagger UI learn from it where the API
/// is.
async fn show_document(State(api): State<Arc<ApiState>>, request: Request) -> impl IntoResponse {
    /// The JSON without `servers` and without its last brace. Serializing it takes milliseconds,
    /// and needs no credential.
    static BEGINNING: LazyLock<String> = LazyLock::new(|| {
        let mut document = openapi::document();
        document
            .as_object_mut()
            .map(|fields| fields.remove("servers"));
        let mut text = document.to_string();
        text.pop();
        text
    });
    let prefix = paths::removed_prefix(&request, api.settings.trusted_proxies);
    let servers = json!([{ "url": if prefix.is_empty() { "/" } else { &prefix } }]);
    let document = format!("{},\"servers\":{servers}}}", *BEGINNING);
    ([(header::CONTENT_TYPE, "application/json")], document)
}

/// Makes the redirect from `/docs` to `/docs/` relative, so that it is also right behind a prefix
/// that the proxy does not tell.
async fn redirect_relatively(mut response: Response) -> Response {
    if let Some(location) = response.headers_mut().get_mut(header::LOCATION) {
        *location = HeaderValue::from_static("docs/");
    }
    response
}

//! The handlers, one file per resource. A handler calls `Ops` and builds the response. It contains
//! no business rules.

/// The routes of handlers that have the attribute `utoipa::path`, under a tag of the OpenAPI
/// document. The name of a handler is the id of its operation, which generated clients use.
macro_rules! routes {
    ($tag:literal: $($handler:ident),+) => {
        vec![$(Route::new($tag, utoipa_axum::routes!($handler), &$handler)),+]
    };
}

mod administration;
mod applications;
mod chats;
mod downloads;
mod events;
mod files;
mod inbox;
mod members;
mod messages;
mod profiles;
mod reactions;
mod reads;
mod search;
mod user_data;
mod webhooks;

use crate::description::{DescribedHandler, RouteDescription};
use crate::state::ApiState;
use axum::routing::MethodRouter;
use std::sync::Arc;
use utoipa::openapi::{PathItem, RefOr, Schema};
use utoipa_axum::router::UtoipaMethodRouter;

/// A handler with all that the router and the OpenAPI document need to know about it.
pub(crate) struct Route {
    pub(crate) tag: &'static str,
    /// The template, without `BASE_PATH`.
    pub(crate) path: String,
    pub(crate) methods: MethodRouter<Arc<ApiState>>,
    /// From the attribute of the handler: its summary and its responses, for each of its methods.
    pub(crate) operations: PathItem,
    /// The schemas of these responses.
    pub(crate) schemas: Vec<(String, RefOr<Schema>)>,
    /// From the signature of the handler.
    pub(crate) description: RouteDescription,
}

impl Route {
    fn new<Arguments>(
        tag: &'static str,
        (schemas, mut paths, methods): UtoipaMethodRouter<Arc<ApiState>>,
        handler: &impl DescribedHandler<Arguments>,
    ) -> Self {
        let (path, operations) = paths.paths.pop_first().expect("a handler has a path");
        let mut description = RouteDescription {
            is_safe: operations.get.is_some(),
            ..RouteDescription::default()
        };
        handler.describe(&mut description);
        Self {
            tag,
            path,
            methods,
            operations,
            schemas,
            description,
        }
    }
}

/// The header `Allow` lists the methods of a path in this order.
pub(crate) fn all() -> Vec<Route> {
    let routes = [
        administration::routes(),
        applications::routes(),
        chats::routes(),
        messages::routes(),
        reactions::routes(),
        files::routes(),
        downloads::routes(),
        search::routes(),
        members::routes(),
        profiles::routes(),
        user_data::routes(),
        inbox::routes(),
        reads::routes(),
        events::routes(),
        webhooks::routes(),
    ];
    routes.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::ProblemType;

    #[test]
    fn every_handler_checks_its_credentials_path_query_and_body() {
        for Route {
            path, description, ..
        } in all()
        {
            let in_template = path
                .split('/')
                .filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
            let described = description.path_parameters.iter();
            let described = described.filter_map(|parameter| parameter["name"].as_str());
            assert!(described.eq(in_template), "{path}");
            assert!(description.credentials.is_some(), "{path}");
            assert!(description.query_parameters.is_some(), "{path}");
            let reads_body = description
                .problem_types
                .contains(&ProblemType::MalformedBody);
            assert_eq!(reads_body, !description.is_safe, "{path}");
        }
    }
}

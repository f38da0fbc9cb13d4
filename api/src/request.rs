//! Extractors: they turn the parts of a request into valid values, or refuse the request. Each
//! also describes what it reads, for the OpenAPI document.

pub(crate) mod auth;
pub(crate) mod body;
pub(crate) mod chat_order;
pub(crate) mod conditions;
pub(crate) mod fields;
mod form;
pub(crate) mod headers;
pub(crate) mod idempotency;
pub(crate) mod long_request;
pub(crate) mod media_type;
pub(crate) mod path;
pub(crate) mod prefer;
pub(crate) mod query;
pub(crate) mod upload;

use crate::description::{Describe, RouteDescription};
use crate::error::HttpProblem;
use axum::extract::FromRequestParts;
use http::HeaderMap;
use http::request::Parts;
use wire::ProblemType;

/// Fails if the request has this header. If it were ignored, the client would rely on an effect
/// that it does not have.
fn refuse_header(
    headers: &HeaderMap,
    name: &str,
    problem: &str,
    fix: &str,
) -> Result<(), HttpProblem> {
    if headers.contains_key(name) {
        Err(HttpProblem::invalid_field(name, problem, fix))
    } else {
        Ok(())
    }
}

/// Marks a route that stores something, and so may be refused by the quota.
pub(crate) struct CountsForQuota;

impl<S: Sync> FromRequestParts<S> for CountsForQuota {
    type Rejection = HttpProblem;

    async fn from_request_parts(_: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        Ok(Self)
    }
}

impl Describe for CountsForQuota {
    fn describe(route: &mut RouteDescription) {
        route.add_problems(&[ProblemType::QuotaExceeded]);
    }
}

//! The header `Idempotency-Key`. Every POST, PUT and PATCH applies or refuses it, and never ignores
//! it. DELETE ignores it.

use super::refuse_header;
use crate::description::{Describe, RouteDescription};
use crate::error::HttpProblem;
use crate::request::conditions::Unconditional;
use axum::extract::FromRequestParts;
use http::HeaderMap;
use http::request::Parts;
use model::IdempotencyKey;
use wire::ProblemType;

const IDEMPOTENCY_KEY: &str = "Idempotency-Key";

pub(super) fn parse_key(headers: &HeaderMap) -> Result<Option<IdempotencyKey>, HttpProblem> {
    let mut values = headers.get_all(IDEMPOTENCY_KEY).iter();
    let Some(value) = values.next() else {
        return Ok(None);
    };
    if values.next().is_some() {
        let problem = "is given more than once";
        return Err(HttpProblem::invalid_field(
            IDEMPOTENCY_KEY,
            problem,
            "send it once",
        ));
    }
    // A value that is not visible ASCII is treated as an empty key, which is refused.
    IdempotencyKey::parse(value.to_str().unwrap_or_default())
        .map(Some)
        .map_err(|invalid| HttpProblem::invalid_value(IDEMPOTENCY_KEY, invalid))
}

pub(super) fn describe_key(route: &mut RouteDescription, about: &str) {
    route.add_header(IDEMPOTENCY_KEY, about, Some("^[ -~]{1,255}$"));
    route.add_problems(&[ProblemType::InFlight, ProblemType::IdempotencyMismatch]);
}

/// The key of a request that creates an application.
pub(crate) struct GlobalIdempotency(pub(crate) Option<IdempotencyKey>);

impl<S: Sync> FromRequestParts<S> for GlobalIdempotency {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        parse_key(&parts.headers).map(Self)
    }
}

impl Describe for GlobalIdempotency {
    fn describe(route: &mut RouteDescription) {
        describe_key(route, "Unique across applications.");
        // The application may be deleted before the request is repeated.
        route.add_problems(&[ProblemType::NotFound, ProblemType::Gone]);
    }
}

/// Refuses the header for a response with a new secret. The secret is not stored, so the response
/// cannot be replayed.
pub(crate) struct NotReplayable;

impl Describe for NotReplayable {}

impl<S: Sync> FromRequestParts<S> for NotReplayable {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        refuse_header(
            &parts.headers,
            IDEMPOTENCY_KEY,
            "is not supported here, because the new secret is shown only once",
            "leave it out; if the response is lost, delete what was created and create it again",
        )
        .map(|()| Self)
    }
}

/// Refuses the header for a request that is idempotent without it. The key would not be stored, so
/// a second request with another body could not be refused. All such requests are `Unconditional`.
pub(crate) struct AlreadyIdempotent;

impl Describe for AlreadyIdempotent {}

impl<S: Sync> FromRequestParts<S> for AlreadyIdempotent {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, HttpProblem> {
        Unconditional::from_request_parts(parts, state).await?;
        refuse_header(
            &parts.headers,
            IDEMPOTENCY_KEY,
            "is not supported here, because repeating this request changes nothing",
            "leave it out; if the response is lost, send the same request again",
        )
        .map(|()| Self)
    }
}

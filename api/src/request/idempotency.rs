//! Extractors for `Idempotency-Key`. Every POST, PUT and PATCH uses one of them: the header is
//! applied or refused, never ignored. DELETE ignores it.

use super::refuse_header;
use crate::error::HttpProblem;
use axum::extract::FromRequestParts;
use http::request::Parts;
use model::IdempotencyKey;

/// The `Idempotency-Key` header.
pub(crate) struct Idempotency(pub(crate) Option<IdempotencyKey>);

pub(crate) const IDEMPOTENCY_KEY: &str = "Idempotency-Key";

impl<S: Sync> FromRequestParts<S> for Idempotency {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        let mut values = parts.headers.get_all(IDEMPOTENCY_KEY).iter();
        let Some(value) = values.next() else {
            return Ok(Self(None));
        };
        if values.next().is_some() {
            return Err(HttpProblem::invalid_field(
                IDEMPOTENCY_KEY,
                "is given more than once",
                "send it once",
            ));
        }
        // A value that is not visible ASCII is treated as an empty key, which is refused.
        IdempotencyKey::parse(value.to_str().unwrap_or_default())
            .map(|key| Self(Some(key)))
            .map_err(|invalid| HttpProblem::invalid_value(IDEMPOTENCY_KEY, invalid))
    }
}

/// Refuses the header for a response with a new secret. The secret is not stored, so the response cannot be
/// replayed.
pub(crate) struct NotReplayable;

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

/// Refuses the header for a request that is idempotent without it. The key would not be stored, so a second request
/// with another body could not be refused.
pub(crate) struct AlreadyIdempotent;

impl<S: Sync> FromRequestParts<S> for AlreadyIdempotent {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        refuse_header(
            &parts.headers,
            IDEMPOTENCY_KEY,
            "is not supported here, because repeating this request changes nothing",
            "leave it out; if the response is lost, send the same request again",
        )
        .map(|()| Self)
    }
}

//! Extractors for the headers with which a chat or message is created, read, edited or deleted.

use super::conditions::{ChangeHeaders, IfNoneMatch};
use super::idempotency::{describe_key, parse_key};
use super::prefer::{WAIT, WaitPreference};
use crate::description::{ANY_SUCCESS, Describe, RouteDescription};
use crate::error::HttpProblem;
use crate::request::conditions::Unconditional;
use crate::request::idempotency::AlreadyIdempotent;
use axum::extract::FromRequestParts;
use http::Method;
use http::request::Parts;
use model::IdempotencyKey;
use std::convert::Infallible;
use wire::ProblemType;

pub(crate) struct CreateHeaders(pub(crate) Option<IdempotencyKey>, pub(crate) WaitPreference);

impl<S: Sync> FromRequestParts<S> for CreateHeaders {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        let key = parse_key(&parts.headers)?;
        Ok(Self(key, WaitPreference::of(&parts.headers)))
    }
}

impl Describe for CreateHeaders {
    fn describe(route: &mut RouteDescription) {
        let about = "A repeated request with the same key creates nothing.";
        describe_key(route, about);
        WaitPreference::describe(route, &format!("{WAIT} until it is stored, and return it"));
        // 200 is for a chat whose key exists.
        route.add_response_header("ETag", &[200, 201]);
        route.add_response_header("Location", &[200]);
        route.add_problems(&[ProblemType::QuotaExceeded]);
    }
}

pub(crate) struct ReadHeaders(pub(crate) WaitPreference, pub(crate) IfNoneMatch);

impl<S: Sync> FromRequestParts<S> for ReadHeaders {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        let wait = WaitPreference::of(&parts.headers);
        Ok(Self(wait, IfNoneMatch::of(&parts.headers)))
    }
}

impl Describe for ReadHeaders {
    fn describe(route: &mut RouteDescription) {
        route.add_response_header("Retry-After", &[202]);
        WaitPreference::describe(route, &format!("{WAIT} until it is stored"));
        IfNoneMatch::describe(route);
        route.add_response_header("ETag", &[200, 304]);
    }
}

pub(crate) struct EditHeaders(pub(crate) Option<IdempotencyKey>, pub(crate) ChangeHeaders);

impl<S: Sync> FromRequestParts<S> for EditHeaders {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        let key = parse_key(&parts.headers)?;
        Ok(Self(key, ChangeHeaders::parse(&parts.headers)?))
    }
}

impl Describe for EditHeaders {
    fn describe(route: &mut RouteDescription) {
        route.add_response_header("Location", ANY_SUCCESS);
        route.add_response_header("Idempotent-Replayed", ANY_SUCCESS);
        let about = "A repeated request with the same key changes nothing.";
        describe_key(route, about);
        let until = format!("the change is made, and return the {}", route.object);
        ChangeHeaders::describe(route, &until);
        route.add_response_header("ETag", &[200]);
        route.add_problems(&[ProblemType::QuotaExceeded]);
    }
}

pub(crate) struct DeleteHeaders(pub(crate) ChangeHeaders);

impl<S: Sync> FromRequestParts<S> for DeleteHeaders {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        ChangeHeaders::parse(&parts.headers).map(Self)
    }
}

impl Describe for DeleteHeaders {
    fn describe(route: &mut RouteDescription) {
        route.add_response_header("Location", ANY_SUCCESS);
        ChangeHeaders::describe(route, &format!("the {} is deleted", route.object));
    }
}

/// The headers of a request that adds or removes a reaction.
pub(crate) struct ReactionHeaders(pub(crate) WaitPreference);

impl<S: Sync> FromRequestParts<S> for ReactionHeaders {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, HttpProblem> {
        if parts.method == Method::DELETE {
            Unconditional::from_request_parts(parts, state).await?;
        } else {
            AlreadyIdempotent::from_request_parts(parts, state).await?;
        }
        Ok(Self(WaitPreference::of(&parts.headers)))
    }
}

impl Describe for ReactionHeaders {
    fn describe(route: &mut RouteDescription) {
        WaitPreference::describe(route, &format!("{WAIT} until the change is stored"));
        route.add_response_header("Location", &[202]);
        route.add_problems(&[ProblemType::NeverStored, ProblemType::QuotaExceeded]);
    }
}

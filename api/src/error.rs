//! Error responses: RFC 9457 problem details, and the only mapping of errors to HTTP statuses.
//!
//! A handler returns an `HttpProblem` inside a response without a body. The middleware knows the
//! request id and renders the body. An `HttpProblem` never contains the error text of a backend;
//! that text is only logged.

use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::{HeaderValue, StatusCode, header};
use model::error::Error;
use model::{GapCause, InvalidValue, Number, Uid};
use std::cell::LazyCell;
use wire::{FieldError, Problem, ProblemType};

/// The field name used for errors that concern the whole body.
pub(crate) const WHOLE_BODY: &str = "(body)";

/// The most invalid fields that a response lists. Otherwise a short request could cause a long
/// response.
const MAX_ERRORS: usize = 20;

/// Fails if there are errors or unknown names. `kind` says what the known names are, and `fix` what
/// to do with an unknown one.
pub(crate) fn refuse_invalid<'a>(
    mut errors: Vec<FieldError>,
    unknown: impl Iterator<Item = &'a String>,
    kind: &str,
    fix: impl FnOnce() -> String,
) -> Result<(), HttpProblem> {
    let invalid = LazyCell::new(|| InvalidValue::new(format!("is not a {kind}"), fix()));
    let unknown = unknown.map(|name| FieldError::new(name, invalid.clone()));
    errors.extend(unknown.take(MAX_ERRORS));
    errors.truncate(MAX_ERRORS);
    if errors.is_empty() {
        Ok(())
    } else {
        Err(HttpProblem::invalid(errors))
    }
}

/// The fix for a name that is not one of these.
pub(crate) fn remove_or_use(known: &[&str]) -> String {
    match known {
        [] => "remove it".to_owned(),
        _ => format!("remove it, or use one of these names: {}", known.join(", ")),
    }
}

/// An error response whose body is not rendered yet.
#[derive(Clone, Debug)]
pub(crate) struct HttpProblem {
    pub(crate) problem_type: ProblemType,
    detail: String,
    errors: Vec<FieldError>,
    retry_after_s: Option<u64>,
    object: Option<Box<AffectedObject>>,
}

/// What is known about the object that the request was for.
#[derive(Clone, Debug, Default)]
struct AffectedObject {
    number: Option<Number>,
    id: Option<Uid>,
    cause: Option<GapCause>,
    /// Of a file, in bytes.
    size: Option<u64>,
}

impl HttpProblem {
    pub(crate) fn new(problem_type: ProblemType, detail: impl Into<String>) -> Self {
        Self {
            problem_type,
            detail: detail.into(),
            errors: Vec::new(),
            retry_after_s: None,
            object: None,
        }
    }

    pub(crate) fn retry_after_s(mut self, seconds: u64) -> Self {
        self.retry_after_s = Some(seconds);
        self
    }

    /// Objects that do not exist and objects of other tenants get the same response, so that a
    /// client cannot distinguish them.
    pub(crate) fn not_found() -> Self {
        Self::new(
            ProblemType::NotFound,
            "the object does not exist, or you have no access to it",
        )
    }

    pub(crate) fn range_not_satisfiable(size: u64) -> Self {
        let detail = format!("the file has {size} bytes; send a range that begins within them");
        let object = AffectedObject {
            size: Some(size),
            ..AffectedObject::default()
        };
        Self {
            object: Some(Box::new(object)),
            ..Self::new(ProblemType::RangeNotSatisfiable, detail)
        }
    }

    pub(crate) fn unauthenticated() -> Self {
        Self::new(
            ProblemType::Unauthenticated,
            "the key is missing, wrong, expired or revoked, or belongs to another application; \
             send 'Authorization: Bearer <key>' with a valid one",
        )
    }

    /// `errors` must not be empty.
    pub(crate) fn invalid(errors: Vec<FieldError>) -> Self {
        let detail = match errors.as_slice() {
            [only] => format!("{} {}", only.field, only.problem),
            several => format!("{} problems, listed in errors", several.len()),
        };
        Self {
            errors,
            ..Self::new(ProblemType::InvalidRequest, detail)
        }
    }

    pub(crate) fn invalid_field(
        field: &str,
        problem: impl Into<String>,
        fix: impl Into<String>,
    ) -> Self {
        Self::invalid_value(field, InvalidValue::new(problem, fix))
    }

    pub(crate) fn invalid_value(field: &str, invalid: InvalidValue) -> Self {
        Self::invalid(vec![FieldError::new(field, invalid)])
    }

    /// For responses made by libraries, which have only a status, such as the router's 405.
    pub(crate) fn from_status(status: StatusCode) -> Self {
        match status {
            StatusCode::METHOD_NOT_ALLOWED => Self::new(
                ProblemType::MethodNotAllowed,
                "the Allow header lists the methods of this path",
            ),
            StatusCode::NOT_FOUND => Self::new(
                ProblemType::NotFound,
                "unknown path; /openapi.json lists all routes",
            ),
            client if client.is_client_error() => {
                Self::new(ProblemType::InvalidRequest, "the request is malformed")
            }
            _ => Self::new(ProblemType::Internal, INTERNAL),
        }
    }

    /// Builds the response with its body. `request_id` must be visible ASCII.
    pub(crate) fn render(self, request_id: &str) -> Response {
        let object = self.object.unwrap_or_default();
        let document = Problem {
            errors: self.errors,
            number: object.number.map(Number::get),
            id: object.id.map(|id| id.to_string()),
            cause: object.cause.map(|cause| cause.as_str().to_owned()),
            ..Problem::new(self.problem_type, self.detail, request_id)
        };
        let body = serde_json::to_vec(&document).expect("a problem has only strings and numbers");
        let mut response = (self.problem_type.status(), Bytes::from(body)).into_response();
        let headers = response.headers_mut();
        headers.insert(
            header::CONTENT_TYPE,
            HeaderValue::from_static(Problem::MEDIA_TYPE),
        );
        if let Some(seconds) = self.retry_after_s {
            headers.insert(header::RETRY_AFTER, HeaderValue::from(seconds));
        }
        if let Some(size) = object.size {
            let range = HeaderValue::try_from(format!("bytes */{size}"));
            headers.insert(header::CONTENT_RANGE, range.expect("it is visible ASCII"));
        }
        if self.problem_type == ProblemType::Unauthenticated {
            headers.insert(
                header::WWW_AUTHENTICATE,
                HeaderValue::from_static("Bearer realm=\"chatsystem\""),
            );
        }
        response
    }
}

const INTERNAL: &str = "the server log has details for this request id";

impl IntoResponse for HttpProblem {
    /// Returns a response without a body. The middleware renders the body later.
    fn into_response(self) -> Response {
        let mut response = self.problem_type.status().into_response();
        response.extensions_mut().insert(self);
        response
    }
}

impl From<Error> for HttpProblem {
    fn from(error: Error) -> Self {
        match error {
            Error::NotFound => Self::not_found(),
            Error::NeverStored { cause } => {
                let object = AffectedObject {
                    cause: Some(cause),
                    ..AffectedObject::default()
                };
                let detail = format!(
                    "the number was taken but nothing will be stored under it: {}",
                    cause.as_str()
                );
                Self {
                    object: Some(Box::new(object)),
                    ..Self::new(ProblemType::NeverStored, detail)
                }
            }
            Error::Gone => Self::new(ProblemType::Gone, "the object or its parent was deleted"),
            Error::NotYetStored => Self::new(
                ProblemType::NotYetStored,
                "the message or its chat is accepted but not stored yet, try again",
            )
            .retry_after_s(1),
            Error::Invalid {
                field,
                problem,
                fix,
            } => Self::invalid_field(field, problem, fix),
            Error::Refused(why) => {
                tracing::warn!(why, "the database refuses a value");
                Self::invalid_field(
                    WHOLE_BODY,
                    "contains a value that cannot be stored",
                    "send other values",
                )
            }
            Error::Unauthenticated => Self::unauthenticated(),
            Error::Forbidden(why) => Self::new(ProblemType::Forbidden, why),
            error @ Error::InvalidUserToken(_) => Self::new(
                ProblemType::Unauthenticated,
                format!("{error}; get a new one from your backend, which calls POST ../tokens"),
            ),
            Error::InFlight { retry_after_ms } => Self::new(
                ProblemType::InFlight,
                "a request with this Idempotency-Key is in progress, try again",
            )
            .retry_after_s(retry_after_ms.div_ceil(1_000).max(1)),
            Error::IdempotencyMismatch => Self::new(
                ProblemType::IdempotencyMismatch,
                "this Idempotency-Key was used with another body or If-Match; use a new key for a new request",
            ),
            Error::PreconditionFailed => Self::new(
                ProblemType::PreconditionFailed,
                "nothing was changed; read the object again, and repeat the request with its new ETag and a new \
                 Idempotency-Key",
            ),
            // Without the numbers, because a user must not learn how much others store.
            Error::QuotaExceeded { unit, .. } => Self::new(
                ProblemType::QuotaExceeded,
                format!(
                    "nothing was stored: this would exceed the application's quota of {unit}; delete {}, or ask the \
                     administrator for a larger quota",
                    if unit == "chats" { unit } else { "messages" }
                ),
            ),
            Error::Conflict => {
                tracing::info!("refused: concurrent writes conflict");
                Self::new(ProblemType::Busy, "concurrent writes conflict, try again")
                    .retry_after_s(1)
            }
            Error::Busy(why) => {
                tracing::info!(why, "refused: busy");
                Self::new(ProblemType::Busy, "nothing was stored, try again").retry_after_s(1)
            }
            Error::ShareExceeded(pool) => Self::new(
                ProblemType::RateLimited,
                format!(
                    "nothing was done: your share of the pool '{}' is used up; \
                     send fewer requests at the same time, and read their responses",
                    pool.as_str()
                ),
            )
            .retry_after_s(1),
            Error::Unroutable => Self::new(
                ProblemType::Unroutable,
                "nothing was stored, try again with the same Idempotency-Key",
            )
            .retry_after_s(1),
            Error::OutcomeUnknown { number, uid } => {
                let object = AffectedObject {
                    number,
                    id: uid,
                    ..AffectedObject::default()
                };
                let detail =
                    "query this number later, or repeat the request with the same Idempotency-Key";
                let problem = Self::new(ProblemType::OutcomeUnknown, detail).retry_after_s(1);
                Self {
                    object: Some(Box::new(object)),
                    ..problem
                }
            }
            Error::Unavailable { component, source } => {
                tracing::warn!(component, error = %source, "a component is unavailable");
                Self::new(
                    ProblemType::Unavailable,
                    format!("{component} is unavailable, nothing was changed"),
                )
                .retry_after_s(1)
            }
            // Only readiness probes return it.
            error @ Error::SchemaTooNew { .. } => Error::unavailable("database", error).into(),
            Error::Internal(source) => {
                tracing::error!(error = %source, "internal error");
                Self::new(ProblemType::Internal, INTERNAL)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_contains_no_error_text_of_a_backend() {
        for error in [
            Error::unavailable("store", "secret"),
            Error::internal("secret"),
            Error::Busy("secret".into()),
            Error::Refused("secret".into()),
        ] {
            let shown = format!("{:?}", HttpProblem::from(error));
            assert!(!shown.contains("secret"), "{shown}");
        }
    }

    /// `body` would be the alias of `content`.
    #[test]
    fn a_value_that_cannot_be_stored_may_be_anywhere_in_the_body() {
        let refused = HttpProblem::from(Error::Refused("a reason".into()));
        assert_eq!(refused.errors[0].field, "(body)");
    }
}

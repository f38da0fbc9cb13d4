//! The problem types of the API (RFC 9457), each with an HTTP status, a slug and a title.

use http::StatusCode;

/// In JSON, the type is `urn:chatsystem:problem:<slug>`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProblemType {
    InvalidRequest,
    MalformedBody,
    Unauthenticated,
    Forbidden,
    QuotaExceeded,
    NotFound,
    NeverStored,
    MethodNotAllowed,
    BodyTimeout,
    InFlight,
    Gone,
    PreconditionFailed,
    BodyTooLarge,
    HeadTooLarge,
    UnsupportedMediaType,
    IdempotencyMismatch,
    RateLimited,
    Internal,
    Busy,
    Unroutable,
    OutcomeUnknown,
    NotYetStored,
    Unavailable,
    Timeout,
}

impl ProblemType {
    pub(crate) const ALL: [Self; 24] = [
        Self::InvalidRequest,
        Self::MalformedBody,
        Self::Unauthenticated,
        Self::Forbidden,
        Self::QuotaExceeded,
        Self::NotFound,
        Self::NeverStored,
        Self::MethodNotAllowed,
        Self::BodyTimeout,
        Self::InFlight,
        Self::Gone,
        Self::PreconditionFailed,
        Self::BodyTooLarge,
        Self::HeadTooLarge,
        Self::UnsupportedMediaType,
        Self::IdempotencyMismatch,
        Self::RateLimited,
        Self::Internal,
        Self::Busy,
        Self::Unroutable,
        Self::OutcomeUnknown,
        Self::NotYetStored,
        Self::Unavailable,
        Self::Timeout,
    ];

    /// HTTP status, slug, title.
    pub(crate) fn definition(self) -> (StatusCode, &'static str, &'static str) {
        use StatusCode as S;
        match self {
            Self::InvalidRequest => (
                S::BAD_REQUEST,
                "invalid-request",
                "The request is not valid",
            ),
            Self::MalformedBody => (
                S::BAD_REQUEST,
                "malformed-body",
                "The body cannot be parsed",
            ),
            Self::Unauthenticated => (
                S::UNAUTHORIZED,
                "unauthenticated",
                "Valid credentials are needed",
            ),
            Self::Forbidden => (S::FORBIDDEN, "forbidden", "The request is not allowed"),
            Self::QuotaExceeded => (
                S::FORBIDDEN,
                "quota-exceeded",
                "The application may not store more",
            ),
            Self::NotFound => (
                S::NOT_FOUND,
                "not-found",
                "The object or path does not exist",
            ),
            Self::NeverStored => (
                S::NOT_FOUND,
                "never-stored",
                "Nothing was stored under this number",
            ),
            Self::MethodNotAllowed => (
                S::METHOD_NOT_ALLOWED,
                "method-not-allowed",
                "The path does not support this method",
            ),
            Self::BodyTimeout => (
                S::REQUEST_TIMEOUT,
                "body-timeout",
                "The body did not arrive in time",
            ),
            Self::InFlight => (
                S::CONFLICT,
                "in-flight",
                "A request with the same idempotency key is in progress",
            ),
            Self::Gone => (S::GONE, "gone", "The object was deleted"),
            Self::PreconditionFailed => (
                S::PRECONDITION_FAILED,
                "precondition-failed",
                "The object does not have the state of If-Match",
            ),
            Self::BodyTooLarge => (
                S::PAYLOAD_TOO_LARGE,
                "body-too-large",
                "The body is too large",
            ),
            Self::HeadTooLarge => (
                S::REQUEST_HEADER_FIELDS_TOO_LARGE,
                "head-too-large",
                "The path or the headers are too large",
            ),
            Self::UnsupportedMediaType => (
                S::UNSUPPORTED_MEDIA_TYPE,
                "unsupported-media-type",
                "The media type of the body is not accepted",
            ),
            Self::IdempotencyMismatch => (
                S::UNPROCESSABLE_ENTITY,
                "idempotency-mismatch",
                "The idempotency key was used for another request",
            ),
            Self::RateLimited => (S::TOO_MANY_REQUESTS, "rate-limited", "Too many requests"),
            Self::Internal => (
                S::INTERNAL_SERVER_ERROR,
                "internal",
                "Internal server error",
            ),
            Self::Busy => (S::SERVICE_UNAVAILABLE, "busy", "The server is busy"),
            Self::Unroutable => (
                S::SERVICE_UNAVAILABLE,
                "unroutable",
                "No queue accepted the request",
            ),
            Self::OutcomeUnknown => (
                S::SERVICE_UNAVAILABLE,
                "outcome-unknown",
                "It is not known whether the request was stored",
            ),
            Self::NotYetStored => (
                S::SERVICE_UNAVAILABLE,
                "not-yet-stored",
                "The chat is not stored yet",
            ),
            Self::Unavailable => (
                S::SERVICE_UNAVAILABLE,
                "unavailable",
                "A component of the system is unavailable",
            ),
            Self::Timeout => (S::GATEWAY_TIMEOUT, "timeout", "The request timed out"),
        }
    }

    pub(crate) fn status(self) -> StatusCode {
        self.definition().0
    }

    pub(crate) fn slug(self) -> &'static str {
        self.definition().1
    }

    pub(crate) fn urn(self) -> String {
        format!("urn:chatsystem:problem:{}", self.slug())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_type_has_its_own_slug() {
        let mut slugs = ProblemType::ALL.map(ProblemType::slug).to_vec();
        slugs.sort_unstable();
        slugs.dedup();
        assert_eq!(slugs.len(), ProblemType::ALL.len());
    }
}

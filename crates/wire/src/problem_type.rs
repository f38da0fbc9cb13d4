//! The problem types of the API (RFC 9457), each with an HTTP status, a slug and a title.

use http::StatusCode;
use strum::{IntoStaticStr, VariantArray};

/// In JSON, the type is `urn:chatsystem:problem:<slug>`. The slug is the name of the variant, so
/// renaming a variant changes the API.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum ProblemType {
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
    RangeNotSatisfiable,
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
    pub fn slug(self) -> &'static str {
        self.into()
    }

    pub fn urn(self) -> String {
        format!("urn:chatsystem:problem:{}", self.slug())
    }

    /// The URN of every type.
    pub fn urns() -> Vec<String> {
        Self::VARIANTS.iter().map(|kind| kind.urn()).collect()
    }

    pub fn status(self) -> StatusCode {
        match self {
            Self::InvalidRequest | Self::MalformedBody => StatusCode::BAD_REQUEST,
            Self::Unauthenticated => StatusCode::UNAUTHORIZED,
            Self::Forbidden | Self::QuotaExceeded => StatusCode::FORBIDDEN,
            Self::NotFound | Self::NeverStored => StatusCode::NOT_FOUND,
            Self::MethodNotAllowed => StatusCode::METHOD_NOT_ALLOWED,
            Self::BodyTimeout => StatusCode::REQUEST_TIMEOUT,
            Self::InFlight => StatusCode::CONFLICT,
            Self::Gone => StatusCode::GONE,
            Self::PreconditionFailed => StatusCode::PRECONDITION_FAILED,
            Self::BodyTooLarge => StatusCode::PAYLOAD_TOO_LARGE,
            Self::RangeNotSatisfiable => StatusCode::RANGE_NOT_SATISFIABLE,
            Self::HeadTooLarge => StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE,
            Self::UnsupportedMediaType => StatusCode::UNSUPPORTED_MEDIA_TYPE,
            Self::IdempotencyMismatch => StatusCode::UNPROCESSABLE_ENTITY,
            Self::RateLimited => StatusCode::TOO_MANY_REQUESTS,
            Self::Internal => StatusCode::INTERNAL_SERVER_ERROR,
            Self::Busy
            | Self::Unroutable
            | Self::OutcomeUnknown
            | Self::NotYetStored
            | Self::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
            Self::Timeout => StatusCode::GATEWAY_TIMEOUT,
        }
    }

    pub(crate) fn title(self) -> &'static str {
        match self {
            Self::InvalidRequest => "The request is not valid",
            Self::MalformedBody => "The body cannot be parsed",
            Self::Unauthenticated => "Valid credentials are needed",
            Self::Forbidden => "The request is not allowed",
            Self::QuotaExceeded => "The application may not store more",
            Self::NotFound => "The object or path does not exist",
            Self::NeverStored => "Nothing was stored under this number",
            Self::MethodNotAllowed => "The path does not support this method",
            Self::BodyTimeout => "The body did not arrive in time",
            Self::InFlight => "A request with the same idempotency key is in progress",
            Self::Gone => "The object was deleted",
            Self::PreconditionFailed => "The object does not have the state of If-Match",
            Self::BodyTooLarge => "The body is too large",
            Self::RangeNotSatisfiable => "The range is not within the file",
            Self::HeadTooLarge => "The path or the headers are too large",
            Self::UnsupportedMediaType => "The media type of the body is not accepted",
            Self::IdempotencyMismatch => "The idempotency key was used for another request",
            Self::RateLimited => "Too many requests",
            Self::Internal => "Internal server error",
            Self::Busy => "The server is busy",
            Self::Unroutable => "No queue accepted the request",
            Self::OutcomeUnknown => "It is not known whether the request was stored",
            Self::NotYetStored => "The chat is not stored yet",
            Self::Unavailable => "A component of the system is unavailable",
            Self::Timeout => "The request timed out",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slug_is_the_name_in_kebab_case() {
        let urn = ProblemType::NotYetStored.urn();
        assert_eq!(urn, "urn:chatsystem:problem:not-yet-stored");
    }
}

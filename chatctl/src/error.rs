//! The errors of `chatctl`, with one variant for each case that has its own message or exit code.

use serde_json::{Value, json};
use std::{fmt, io};
use wire::{Problem, ProblemType};

pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// The arguments are incomplete or invalid.
    #[error("{0}")]
    Usage(String),
    /// The server refused the request.
    #[error("{0}")]
    Refused(Refusal),
    /// The server did not respond, and there was no time left for retries.
    #[error(
        "no response from {url}: {cause}; check that the server is running and that --url is correct"
    )]
    Unreachable { url: String, cause: String },
    /// The response does not have the format of a ChatSystem server.
    #[error(
        "{url} did not respond like a ChatSystem server ({response}); check that --url is correct"
    )]
    UnexpectedResponse { url: String, response: String },
    #[error("{what}: {cause}")]
    Io { what: String, cause: io::Error },
    /// The reader of standard output has closed it.
    #[error("the output was closed")]
    OutputClosed,
    /// The command ended early: it was interrupted, or something accepted was not stored in time.
    #[error("{0}")]
    Incomplete(String),
    /// The command failed, and the reason has already been printed.
    #[error("failed")]
    AlreadyPrinted,
}

impl Error {
    pub(crate) fn io(what: impl Into<String>, cause: io::Error) -> Self {
        if cause.kind() == io::ErrorKind::BrokenPipe {
            return Self::OutputClosed;
        }
        Self::Io {
            what: what.into(),
            cause,
        }
    }

    /// 0 if the output was closed, 2 for wrong usage, otherwise 1.
    pub(crate) fn exit_code(&self) -> u8 {
        match self {
            Self::OutputClosed => 0,
            Self::Usage(_) => 2,
            _ => 1,
        }
    }
}

/// Problem details from the server. They are displayed as sentences: what is wrong, in which field,
/// and how to fix it.
#[derive(Debug)]
pub(crate) struct Refusal(pub(crate) Box<Problem>);

impl Refusal {
    pub(crate) fn is(&self, problem_type: ProblemType) -> bool {
        self.0.is(problem_type)
    }

    /// Whether `field` is the only invalid field.
    pub(crate) fn is_only_about(&self, field: &str) -> bool {
        let errors = &self.0.errors;
        !errors.is_empty() && errors.iter().all(|error| error.field == field)
    }

    /// Whether the content of the request is the cause, so that other requests can still succeed.
    /// False if the cause is the server, the connection, the credentials, a rate limit or the
    /// quota.
    pub(crate) fn is_caused_by_content(&self) -> bool {
        let other_causes = [
            ProblemType::Unauthenticated,
            ProblemType::Forbidden,
            ProblemType::QuotaExceeded,
            ProblemType::RateLimited,
            ProblemType::InFlight,
            ProblemType::BodyTimeout,
        ];
        self.0.status < 500 && !other_causes.iter().any(|&cause| self.is(cause))
    }

    /// What `--json` prints.
    pub(crate) fn to_json(&self) -> Value {
        let problem = &self.0;
        let mut json = json!({
            "type": problem.r#type,
            "title": problem.title,
            "status": problem.status,
            "detail": problem.detail,
            "instance": problem.instance,
        });
        if !problem.errors.is_empty() {
            json["errors"] = json!(problem.errors);
        }
        json
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Problem {
            title,
            status,
            detail,
            instance,
            errors,
            ..
        } = self.0.as_ref();
        if errors.is_empty() {
            write!(f, "{}", detail.as_deref().unwrap_or(title))?;
        }
        for (index, error) in errors.iter().enumerate() {
            let separator = if index == 0 { "" } else { "; " };
            write!(
                f,
                "{separator}{}: {}; {}",
                error.field, error.problem, error.fix
            )?;
        }
        if self.is(ProblemType::Unauthenticated) {
            write!(f, " (pass the key with --key-file or CHATCTL_KEY)")?;
        }
        match instance {
            Some(id) if *status >= 500 => write!(f, " (status {status}, request {id})"),
            _ => write!(f, " (status {status})"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(json: &str) -> Refusal {
        Refusal(Box::new(serde_json::from_str(json).unwrap()))
    }

    fn refusal(json: &str) -> String {
        parsed(json).to_string()
    }

    #[test]
    fn a_key_in_flight_a_full_quota_and_a_slow_connection_are_not_the_fault_of_the_request() {
        let is_at_fault = |kind| {
            let json = r#"{"type":"urn:chatsystem:problem:KIND","title":"Refused","status":409}"#;
            parsed(&json.replace("KIND", kind)).is_caused_by_content()
        };
        assert!(!is_at_fault("in-flight"));
        assert!(!is_at_fault("quota-exceeded"));
        assert!(!is_at_fault("body-timeout"));
        assert!(is_at_fault("idempotency-mismatch"));
    }

    #[test]
    fn a_refusal_contains_each_field_and_its_fix() {
        let text = refusal(
            r#"{"type":"urn:chatsystem:problem:invalid-request","title":"Invalid request","status":400,"detail":"2 fields",
                "errors":[{"field":"name","problem":"is blank","fix":"send text"},{"field":"x","problem":"is unknown","fix":"leave it out"}]}"#,
        );
        assert_eq!(
            text,
            "name: is blank; send text; x: is unknown; leave it out (status 400)"
        );
    }

    #[test]
    fn a_server_error_contains_the_request_id() {
        let text = refusal(
            r#"{"type":"urn:chatsystem:problem:internal","title":"Internal error","status":500,"detail":null,"instance":"r-1"}"#,
        );
        assert_eq!(text, "Internal error (status 500, request r-1)");
    }
}

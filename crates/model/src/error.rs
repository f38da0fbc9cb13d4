//! The error type of all crates, with one variant for each case that callers handle differently.
//!
//! The `api` crate maps each variant to an HTTP status in one function. Workers use the variant to
//! decide whether to retry a command or to make it a dead letter.

use crate::{GapCause, Number, PoolKind, Uid};
use strum::IntoStaticStr;

/// The end of the error if the tables are too new.
pub const USE_LATER_RELEASE: &str = "use the release that migrated it, or a later one";

pub type Result<T, E = Error> = std::result::Result<T, E>;

type Source = Box<dyn std::error::Error + Send + Sync>;

#[derive(Debug, thiserror::Error, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Error {
    /// The object does not exist, or it belongs to another tenant. Callers cannot distinguish the
    /// two.
    #[error("the object does not exist")]
    NotFound,
    /// The number was assigned, but nothing will ever be stored under it.
    #[error("the number was assigned but never stored: {}", cause.as_str())]
    NeverStored { cause: GapCause },
    /// The object existed and was deleted.
    #[error("the object was deleted")]
    Gone,
    /// The object, or the chat it belongs to, is accepted but not stored yet.
    #[error("the object or its chat is accepted but not stored yet")]
    NotYetStored,
    /// A value is invalid. A retry with the same value fails again.
    #[error("{field}: {problem}; {fix}")]
    Invalid {
        field: &'static str,
        problem: String,
        fix: String,
    },
    /// The database or the index can never store a value. Nothing was stored. The text is not for
    /// clients.
    #[error("refused: {0}")]
    Refused(String),
    /// The credentials are missing or not valid.
    #[error("the credentials are missing or not valid")]
    Unauthenticated,
    /// The token of a user is not valid. The user needs a new one.
    #[error("the user token {0}")]
    InvalidUserToken(#[from] InvalidUserToken),
    /// The caller may not do this. The text is for clients.
    #[error("{0}")]
    Forbidden(&'static str),
    /// Another request with the same idempotency key is in progress.
    #[error("another request with this idempotency key is in progress")]
    InFlight { retry_after_ms: u64 },
    /// The idempotency key was used before, for a different request.
    #[error("the idempotency key was used for another request")]
    IdempotencyMismatch,
    /// The object is not in a state for which the edit or delete was requested. Nothing was
    /// changed.
    #[error("the object was changed, or the condition names another state")]
    PreconditionFailed,
    /// The application may not store as much more as the request needs. Nothing was stored.
    #[error("this would exceed the quota of {limit} {unit}, of which {used} are used")]
    QuotaExceeded {
        /// `chats`, `messages` or `bytes`.
        unit: &'static str,
        limit: u64,
        used: u64,
    },
    /// A concurrent writer changed the same data. Read it again and decide again.
    #[error("a concurrent writer changed the same data")]
    Conflict,
    /// Overload, or a lock that was not acquired in time. Nothing was done; retry.
    #[error("busy: {0}")]
    Busy(String),
    /// The caller, or its application, has all that it may have of a pool. Nothing was done.
    #[error("the share of the pool '{}' is used up", .0.as_str())]
    ShareExceeded(PoolKind),
    /// The broker had no queue for the command. Nothing was stored.
    #[error("the broker had no queue for the command")]
    Unroutable,
    /// The command may or may not have been stored. A retry with the same idempotency key finds
    /// out, and so does reading this number later.
    #[error("it is unknown whether the command was stored")]
    OutcomeUnknown {
        number: Option<Number>,
        uid: Option<Uid>,
    },
    /// A backend does not respond or refuses to write; nothing was done.
    #[error("{component} is not available: {source}")]
    Unavailable {
        component: &'static str,
        source: Source,
    },
    /// A newer program has migrated the database schema to a version that this program cannot use.
    #[error(
        "the schema has version {schema}, this program supports {program}; {USE_LATER_RELEASE}"
    )]
    SchemaTooNew { schema: i64, program: i64 },
    /// A bug, or invalid data in the store.
    #[error("internal error: {0}")]
    Internal(#[source] Source),
}

/// Why the token of a user is not valid. Clients see these texts. All but the first are about a
/// token that this system has signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidUserToken {
    #[error("is incomplete, was changed, or was signed with another CHAT_SIGNING_KEY")]
    WrongSignature,
    #[error("belongs to another application than the one in the request")]
    OtherApplication,
    #[error("has expired")]
    Expired,
    #[error(
        "was issued with a key that was revoked, replaced or has expired, or its application was deleted"
    )]
    IssuerInvalid,
    #[error("was issued before its user was erased")]
    UserErased,
}

impl Error {
    /// The name of the variant, for traces.
    pub fn kind(&self) -> &'static str {
        self.into()
    }

    pub fn internal(source: impl Into<Source>) -> Self {
        Self::Internal(source.into())
    }

    pub fn unavailable(component: &'static str, source: impl Into<Source>) -> Self {
        Self::Unavailable {
            component,
            source: source.into(),
        }
    }

    /// Copies this error for another caller that waited for the same operation, since `Error` is
    /// not `Clone`. Variants that do not report a failure of a backend become `Internal`.
    #[must_use]
    pub fn copy_for_another_caller(&self) -> Self {
        match self {
            Self::OutcomeUnknown { .. } => Self::OutcomeUnknown {
                number: None,
                uid: None,
            },
            Self::Busy(why) => Self::Busy(why.clone()),
            Self::Unavailable { component, source } => {
                Self::unavailable(component, source.to_string())
            }
            other => Self::internal(other.to_string()),
        }
    }

    pub fn invalid(field: &'static str, problem: crate::InvalidValue) -> Self {
        Self::Invalid {
            field,
            problem: problem.problem,
            fix: problem.fix,
        }
    }
}

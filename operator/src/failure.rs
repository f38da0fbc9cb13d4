//! Why a system or an application does not work, as its conditions report it.

/// The reason if the database has lost its tables after a migration. The operator does not create
/// them again by itself, because an empty chat would hide the loss.
pub const SCHEMA_MISSING: &str = "SchemaMissing";
/// The reason if another version has migrated the database, and this one cannot use it.
pub const SCHEMA_TOO_NEW: &str = "SchemaTooNew";

/// A failure as conditions report it: a reason for programs, and a message that says what to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// In CamelCase.
    pub reason: String,
    pub message: String,
}

impl Failure {
    pub fn new(reason: &str, message: impl Into<String>) -> Self {
        Self {
            reason: reason.to_owned(),
            message: message.into(),
        }
    }
}

//! The body of an error response.
//!
//! The server sends every field that the schema requires. Reading needs only `type`, `title` and
//! `status`, because a proxy may also respond with problem details.

use crate::problem_type::ProblemType;
use model::InvalidValue;
use serde::{Deserialize, Serialize};

/// Problem details (RFC 9457): the body of every response with a status of 400 or higher.
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Problem {
    /// `urn:chatsystem:problem:` and the name of the problem type.
    pub r#type: String,
    /// A summary that is the same for every problem of this type.
    pub title: String,
    /// The status of the response.
    #[cfg_attr(feature = "schema", schema(minimum = 400, maximum = 599))]
    pub status: u16,
    /// Details of this occurrence.
    #[cfg_attr(feature = "schema", schema(value_type = String, required))]
    pub detail: Option<String>,
    /// The request id.
    #[cfg_attr(feature = "schema", schema(value_type = String, required))]
    pub instance: Option<String>,
    /// The invalid fields; empty if the problem is not about fields.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub errors: Vec<FieldError>,
    /// With `outcome-unknown`: the number that the object has if it was stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub number: Option<u64>,
    /// With `outcome-unknown`: the id that the object has if it was stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// With `never-stored`: why nothing was stored under the number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
}

impl Problem {
    pub const MEDIA_TYPE: &str = "application/problem+json";

    pub fn new(problem_type: ProblemType, detail: impl Into<String>, request_id: &str) -> Self {
        Self {
            r#type: problem_type.urn(),
            title: problem_type.title().to_owned(),
            status: problem_type.status().as_u16(),
            detail: Some(detail.into()),
            instance: Some(request_id.to_owned()),
            errors: Vec::new(),
            number: None,
            id: None,
            cause: None,
        }
    }

    pub fn is(&self, problem_type: ProblemType) -> bool {
        self.r#type.rsplit(':').next() == Some(problem_type.slug())
    }
}

/// One invalid value in a request.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct FieldError {
    /// Name of the body field, query or path parameter, or header.
    pub field: String,
    /// What is wrong with it.
    pub problem: String,
    /// What to send instead.
    pub fix: String,
}

impl FieldError {
    /// `field` is shortened, because it can be a name that the client made up.
    pub fn new(field: &str, invalid: InvalidValue) -> Self {
        Self {
            field: field.chars().take(100).collect(),
            problem: invalid.problem,
            fix: invalid.fix,
        }
    }
}

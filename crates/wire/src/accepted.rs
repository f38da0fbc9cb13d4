//! Commands and objects that are accepted but not stored yet.

use crate::open_enum::OpenEnum;
use model::Number;
use serde::{Deserialize, Serialize};

/// The status of everything that is accepted but not stored yet.
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "schema", schema(as = Processing))]
pub enum ProcessingStatus {
    Processing,
}

/// An accepted create, edit, delete or reaction: it cannot be lost, and will be stored soon.
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Accepted {
    #[cfg_attr(feature = "schema", schema(schema_with = crate::schema::number))]
    pub number: u64,
    #[cfg_attr(feature = "schema", schema(format = "uuid"))]
    pub id: String,
    /// 0 for a create; each edit and delete has a higher one. That of a reaction does not become
    /// the `rev` of its message.
    pub rev: u64,
    #[cfg_attr(feature = "schema", schema(value_type = ProcessingStatus))]
    pub status: OpenEnum<ProcessingStatus>,
}

impl From<model::Accepted> for Accepted {
    fn from(accepted: model::Accepted) -> Self {
        Self {
            number: accepted.number.get(),
            id: accepted.uid.to_string(),
            rev: accepted.rev.get(),
            status: OpenEnum::Known(ProcessingStatus::Processing),
        }
    }
}

/// A chat or message that is accepted but not stored yet.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[cfg_attr(feature = "schema", schema(as = NotYet))]
pub struct NotYetStored {
    #[cfg_attr(feature = "schema", schema(schema_with = crate::schema::number))]
    pub number: u64,
    /// Always null.
    pub id: Option<String>,
    /// Always null.
    pub rev: Option<u64>,
    pub status: ProcessingStatus,
}

impl From<Number> for NotYetStored {
    fn from(number: Number) -> Self {
        Self {
            number: number.get(),
            id: None,
            rev: None,
            status: ProcessingStatus::Processing,
        }
    }
}

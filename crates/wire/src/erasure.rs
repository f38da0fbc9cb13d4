//! The erasure of a user.

use crate::OpenEnum;
use serde::{Deserialize, Serialize};

#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Erasure {
    #[cfg_attr(feature = "schema", schema(value_type = ErasureStatus))]
    pub status: OpenEnum<ErasureStatus>,
    /// What the user has sent up to this time is erased. It is 20 seconds after the request.
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub erased_at: String,
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub done_at: Option<String>,
}

#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum ErasureStatus {
    Processing,
    Done,
}

impl From<model::ErasureStatus> for Erasure {
    fn from(model::ErasureStatus { erased_at, done_at }: model::ErasureStatus) -> Self {
        Self {
            status: OpenEnum::Known(
                done_at.map_or(ErasureStatus::Processing, |_| ErasureStatus::Done),
            ),
            erased_at: erased_at.to_rfc3339(),
            done_at: done_at.map(model::Millis::to_rfc3339),
        }
    }
}

//! Gaps in the numbers of chats and messages.

use serde::Serialize;

/// A range of numbers that were taken but will never be stored.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Gap {
    #[cfg_attr(feature = "schema", schema(minimum = 1))]
    pub from: u64,
    #[cfg_attr(feature = "schema", schema(minimum = 1))]
    pub to: u64,
    pub cause: GapCause,
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub noted_at: String,
}

impl From<model::Gap> for Gap {
    fn from(gap: model::Gap) -> Self {
        let model::Gap {
            from,
            to,
            cause,
            noted_at,
        } = gap;
        Self {
            from: from.get(),
            to: to.get(),
            cause: match cause {
                model::GapCause::Voided => GapCause::Voided,
                model::GapCause::BlockLost => GapCause::BlockLost,
            },
            noted_at: noted_at.to_rfc3339(),
        }
    }
}

/// Why nothing is stored under a number.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum GapCause {
    Voided,
    BlockLost,
}

//! The keys of an application.

use crate::open_enum::OpenEnum;
use model::{KeyRecord, Millis};
use serde::{Deserialize, Serialize};

/// `read` allows only reading and searching, `write` allows everything in the application.
#[derive(Debug, Deserialize, Serialize, strum::AsRefStr)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Access {
    Read,
    Write,
}

impl From<model::Access> for Access {
    fn from(access: model::Access) -> Self {
        match access {
            model::Access::Read => Self::Read,
            model::Access::Write => Self::Write,
        }
    }
}

/// A key without its secret.
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Key {
    pub id: String,
    #[cfg_attr(feature = "schema", schema(value_type = Access))]
    pub access: OpenEnum<Access>,
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub created_at: String,
    /// The key is refused from this time on; null if it does not expire.
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub expires_at: Option<String>,
    /// The key is refused from this time on; null if it was not revoked.
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub revoked_at: Option<String>,
}

impl From<KeyRecord> for Key {
    fn from(key: KeyRecord) -> Self {
        let KeyRecord {
            id,
            hash: _,
            access,
            created_at,
            expires_at,
            revoked_at,
        } = key;
        Self {
            id: id.to_string(),
            access: OpenEnum::Known(access.into()),
            created_at: created_at.to_rfc3339(),
            expires_at: expires_at.map(Millis::to_rfc3339),
            revoked_at: revoked_at.map(Millis::to_rfc3339),
        }
    }
}

/// The request that creates a key.
#[derive(Debug, Serialize)]
pub struct NewKey {
    pub access: Access,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<String>,
}

//! Applications, with their quota and usage.

use crate::accepted::ProcessingStatus;
use model::rates::{Rate, Rates};
use serde::{Deserialize, Serialize};

#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Application {
    /// Identifies the application in paths: 26 characters of Crockford's base32.
    #[cfg_attr(feature = "schema", schema(pattern = "^[0-7][0-9A-HJKMNP-TV-Z]{25}$"))]
    pub token: String,
    pub name: String,
    pub chats_count: u64,
    pub quota: Quota,
    pub used: Usage,
    pub rate_limit: RateLimit,
    /// Messages are removed this many days after they were accepted. Null: never.
    pub retention_days: Option<u32>,
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub created_at: String,
    #[cfg_attr(feature = "schema", schema(format = DateTime))]
    pub updated_at: String,
}

impl From<model::Application> for Application {
    fn from(application: model::Application) -> Self {
        let model::Application {
            token,
            name,
            chats_count,
            quota:
                model::Quota {
                    chats,
                    messages,
                    bytes,
                },
            used,
            rate_limit,
            retention_days,
            created_at,
            updated_at,
        } = application;
        Self {
            token: token.as_str().to_owned(),
            name: name.into(),
            chats_count,
            quota: Quota {
                chats,
                messages,
                bytes,
            },
            used: Usage {
                messages: used.messages,
                bytes: used.bytes,
            },
            rate_limit: rate_limit.into(),
            retention_days: retention_days.map(model::RetentionDays::get),
            created_at: created_at.to_rfc3339(),
            updated_at: updated_at.to_rfc3339(),
        }
    }
}

/// The most that the application may store. Null: no limit.
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Quota {
    pub chats: Option<u64>,
    pub messages: Option<u64>,
    pub bytes: Option<u64>,
}

/// Requests per second. Null: the rate of the server.
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RateLimit {
    /// All requests of one user.
    pub general: Option<u64>,
    /// The POST requests of one user.
    pub create: Option<u64>,
    /// All requests with one key.
    pub key: Option<u64>,
    /// The requests of all users together.
    pub users: Option<u64>,
}

impl From<Rates> for RateLimit {
    fn from(rates: Rates) -> Self {
        let Rates {
            general,
            create,
            key,
            users,
        } = rates;
        let [general, create, key, users] =
            [general, create, key, users].map(|rate| rate.map(Rate::requests_per_second));
        Self {
            general,
            create,
            key,
            users,
        }
    }
}

/// What the application stores, counted once a minute.
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Usage {
    pub messages: u64,
    /// The size of all texts, names and metadata in UTF-8, and of all files.
    pub bytes: u64,
}

/// An application and its new key, which is shown only once.
#[derive(Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ApplicationWithKey {
    #[serde(flatten)]
    pub application: Application,
    /// `cs_<key_id>_<secret>`; null in a repeated response, because the secret is not stored.
    pub api_key: Option<String>,
}

#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ApplicationList {
    pub data: Vec<Application>,
    pub meta: PageMeta,
    /// `after` of the next page; null on the last page.
    pub next: Option<String>,
}

#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct PageMeta {
    /// 1 if `after` was sent.
    pub page: u64,
    pub per_page: u64,
    pub total: u64,
    pub total_pages: u64,
}

/// An application whose data is being deleted.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[cfg_attr(feature = "schema", schema(as = Deleting))]
pub struct DeletedApplication {
    pub token: String,
    pub status: ProcessingStatus,
}

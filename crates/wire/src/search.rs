//! The results of a search.

use crate::Users;
use crate::json::Json;
use crate::message::Message;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SearchResult {
    /// Whether the query was too long, so that only its beginning was searched for.
    #[serde(default)]
    pub query_truncated: bool,
    /// Exact up to 1,000.
    pub total: u64,
    /// Whether there are more results than `total`.
    pub total_capped: bool,
    pub total_pages: u64,
    pub page: u64,
    pub per_page: u64,
    pub messages: Vec<FoundMessage>,
    #[serde(default)]
    pub users: Users,
    /// `after` of the next page, with `sort=newest`; null on the last page.
    pub next: Option<String>,
}

/// A message that matches the query.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct FoundMessage {
    #[serde(flatten)]
    pub message: Message,
    /// The same as `number`.
    #[cfg_attr(
        feature = "schema",
        schema(minimum = 1, maximum = 9_007_199_254_740_991_u64)
    )]
    pub message_number: u64,
    /// Null for users: it depends on how often a word occurs in the whole application, also in chats of others.
    pub score: Option<f32>,
    /// An excerpt of the content as HTML, with `<em>` around matches; everything else is escaped.
    pub highlight: String,
}

/// serde cannot flatten a type that contains raw JSON, so the object is parsed twice.
impl<'de> Deserialize<'de> for FoundMessage {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct Hit {
            message_number: u64,
            score: Option<f32>,
            highlight: String,
        }
        let json = Json::deserialize(from)?;
        let hit: Hit = serde_json::from_str(json.as_str()).map_err(Error::custom)?;
        Ok(Self {
            message: serde_json::from_str(json.as_str()).map_err(Error::custom)?,
            message_number: hit.message_number,
            score: hit.score,
            highlight: hit.highlight,
        })
    }
}

//! JSON that is passed on without being parsed.

use model::Metadata;
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};

/// JSON as it was received or given, so that its numbers keep their digits.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(transparent)]
pub struct Json(Box<RawValue>);

impl Json {
    pub fn of(value: &impl Serialize) -> Self {
        Self(to_raw_value(value).expect("the value has a JSON form"))
    }

    pub fn as_str(&self) -> &str {
        self.0.get()
    }
}

impl From<Metadata> for Json {
    fn from(metadata: Metadata) -> Self {
        Self(metadata.into())
    }
}

impl PartialEq for Json {
    fn eq(&self, other: &Self) -> bool {
        self.as_str() == other.as_str()
    }
}

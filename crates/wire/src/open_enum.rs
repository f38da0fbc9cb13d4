//! Enums to which a later version of the server may add values.

use serde::{Deserialize, Serialize};

/// A value of `E`, or the name of one that this version does not know.
#[derive(Debug, Deserialize, Serialize)]
#[serde(untagged)]
pub enum OpenEnum<E> {
    Known(E),
    Unknown(String),
}

impl<E: AsRef<str>> OpenEnum<E> {
    pub fn as_str(&self) -> &str {
        match self {
            Self::Known(value) => value.as_ref(),
            Self::Unknown(name) => name,
        }
    }
}

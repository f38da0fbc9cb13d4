//! Lists that are read page by page.

use serde::{Deserialize, Serialize};
use std::fmt;

/// A page of a list. `C` is the type of its cursor.
#[derive(Debug, Deserialize, Serialize)]
pub struct List<T, C = u64> {
    pub data: Vec<T>,
    /// `after` of the next page.
    pub next: Option<C>,
}

/// The cursor of a list of chats: a number if that is their order, otherwise a text.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(untagged)]
pub enum Cursor {
    Number(u64),
    Text(String),
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => number.fmt(f),
            Self::Text(text) => text.fmt(f),
        }
    }
}

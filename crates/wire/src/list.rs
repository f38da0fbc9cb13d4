//! Lists that are read page by page.

use serde::{Deserialize, Serialize};

/// A page of a list. `C` is the type of its cursor.
#[derive(Debug, Deserialize, Serialize)]
pub struct List<T, C = u64> {
    pub data: Vec<T>,
    /// `after` of the next page.
    pub next: Option<C>,
}

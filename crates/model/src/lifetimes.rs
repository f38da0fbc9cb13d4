//! How long the traces of deleted data stay.

use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lifetimes {
    /// How long changes stay in the log. They name the users who join, leave and react.
    pub events: Duration,
    /// The time between two rewrites of the files that still contain deleted texts.
    pub expunge_interval: Duration,
}

impl Default for Lifetimes {
    fn default() -> Self {
        const WEEK: Duration = Duration::from_secs(7 * 24 * 60 * 60);
        Self {
            events: WEEK,
            expunge_interval: WEEK,
        }
    }
}

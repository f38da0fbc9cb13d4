//! How long messages are kept.

use crate::Millis;
use serde::{Deserialize, Serialize};

/// A message is removed when it was accepted this many days ago.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct RetentionDays(u32);

impl RetentionDays {
    pub const MIN: Self = Self(1);
    pub const MAX: Self = Self(36_500);

    pub fn new(days: u64) -> Option<Self> {
        let days = u32::try_from(days).ok()?;
        (Self::MIN.0..=Self::MAX.0)
            .contains(&days)
            .then_some(Self(days))
    }

    pub fn get(self) -> u32 {
        self.0
    }

    /// When a message that was accepted at this time expires.
    pub fn after(self, accepted_at: Millis) -> Millis {
        accepted_at.plus(i64::from(self.0) * 24 * 60 * 60 * 1_000)
    }
}

//! Brings back what the database has lost in a failover or a restore.
//!
//! A worker appends each batch to the journal after its commit, and acknowledges it only then
//! (`entries`). So an accepted command is always in a queue or in the journal. `check` follows the
//! journal and looks for transactions that the database does not contain; `replay` stores their
//! commands again. That is harmless, because commands can be repeated in any order.

mod check;
mod entries;
mod omissions;
mod pages;
mod replay;

pub use check::{check, report_reach};
pub use entries::{append, store};
pub use omissions::omit_after;

use model::Millis;
use model::error::Result;
use ports::{JournalPorts, JournalStatus};

/// A journal that was not checked for longer may contain what the database has lost.
const MAX_UNCHECKED_MS: i64 = 60_000;

/// Whether a missing row means that nothing was stored, as far as is known. Work that draws
/// conclusions from missing rows must wait while it does not.
pub async fn is_database_complete(ports: Option<&JournalPorts>, now: Millis) -> Result<bool> {
    match ports {
        Some(ports) => Ok(is_complete(ports.commits.status().await?, now)),
        None => Ok(true),
    }
}

fn is_complete(status: JournalStatus, now: Millis) -> bool {
    !status.is_replaying && status.checked_through >= now.plus(-MAX_UNCHECKED_MS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_database_is_complete_after_a_recent_check_unless_a_replay_is_in_progress() {
        let complete = |checked_through, is_replaying| {
            let never = Millis::new(0);
            let status = JournalStatus {
                cursor: None,
                checked_through: Millis::new(checked_through),
                lease: None,
                is_replaying,
                went_back_at: never,
                too_short_at: never,
            };
            is_complete(status, Millis::new(100_000))
        };
        assert!(complete(99_000, false));
        assert!(!complete(99_000, true));
        assert!(!complete(1_000, false), "a restore may not be noticed yet");
    }
}

//! Decides whether a status has changed enough to be written. Small changes of numbers are ignored,
//! because every write notifies all watchers of the resource.

use crate::crd::{ChatSystemStatus, WorkerStatus};

/// Whether `after` differs enough from `before` to be written.
pub fn is_significant_change(before: &ChatSystemStatus, after: &ChatSystemStatus) -> bool {
    let is_backlog_changed = has_moved(before.backlog, after.backlog);
    let are_workers_changed = before.workers.len() != after.workers.len()
        || before
            .workers
            .iter()
            .zip(&after.workers)
            .any(|(before, after)| is_significant_role_change(before, after));
    // Any difference in another field is significant.
    let rest = |status: &ChatSystemStatus| ChatSystemStatus {
        backlog: None,
        workers: Vec::new(),
        ..status.clone()
    };
    is_backlog_changed || are_workers_changed || rest(before) != rest(after)
}

/// Returns `after` with the backlogs of `before`, because backlogs are only updated from time to
/// time.
pub fn with_backlog_of(before: &ChatSystemStatus, after: ChatSystemStatus) -> ChatSystemStatus {
    let mut workers = after.workers;
    for workers in &mut workers {
        let same = before
            .workers
            .iter()
            .find(|before| before.role == workers.role);
        workers.backlog = same.and_then(|before| before.backlog);
    }
    ChatSystemStatus {
        backlog: before.backlog,
        workers,
        ..after
    }
}

fn is_significant_role_change(before: &WorkerStatus, after: &WorkerStatus) -> bool {
    let is_rate_changed = match (before.ack_rate_per_replica, after.ack_rate_per_replica) {
        (Some(before), Some(after)) => {
            (i64::from(after) - i64::from(before)).abs() * 10 > i64::from(before)
        }
        (before, after) => before != after,
    };
    let rest = |status: &WorkerStatus| WorkerStatus {
        backlog: None,
        ack_rate_per_replica: None,
        ack_rate_time: None,
        // The peak is only used when the stabilization time ends. If a restart loses the latest
        // one, it is measured again.
        low_peak: None,
        ..status.clone()
    };
    is_rate_changed || has_moved(before.backlog, after.backlog) || rest(before) != rest(after)
}

/// Whether a number changed by at least a fifth, or to or from 0.
fn has_moved(before: Option<i64>, after: Option<i64>) -> bool {
    match (before, after) {
        (Some(before), Some(after)) => {
            let is_to_or_from_zero = (before == 0) != (after == 0);
            is_to_or_from_zero || (after - before).abs().saturating_mul(5) >= before.max(1)
        }
        (before, after) => before != after,
    }
}

/// Rounds down to two significant digits, such as 1234 to 1200. More digits would change with every
/// sample.
pub fn round_down(number: u64) -> i64 {
    let mut unit = 1;
    while number / unit >= 100 {
        unit *= 10;
    }
    i64::try_from(number / unit * unit).unwrap_or(i64::MAX)
}

//! Checks counts (I6): exact at the end, and during the run within the bounds that the history
//! allows.

use super::{Anomalies, Expectations, Guarantee, Invocation, OperationResult, ScopeRun};

pub(super) fn check(run: &ScopeRun, expectations: &Expectations, anomalies: &mut Anomalies) {
    let (count, rows) = (run.final_state.count, run.final_state.rows.len() as u64);
    if count != rows {
        anomalies.add(
            run,
            Guarantee::ExactCount,
            format!("the count is {count} and there are {rows} rows"),
        );
    }
    let bounds = Bounds::of(run, expectations);
    for op in run.operations {
        let (Invocation::Count, OperationResult::Counted(count)) = (&op.invocation, &op.result)
        else {
            continue;
        };
        let (min, max) = bounds.during(op.invoked_at, op.completed_at);
        if !(min..=max).contains(count) {
            let description =
                format!("a count of {count} was read when there were {min} to {max} rows");
            anomalies.add(run, Guarantee::ExactCount, description);
        }
    }
}

/// Sorted times. At each of them, one more row was certainly or possibly created or deleted.
struct Bounds {
    certainly_created: Vec<u64>,
    possibly_created: Vec<u64>,
    certainly_deleted: Vec<u64>,
    possibly_deleted: Vec<u64>,
}

impl Bounds {
    fn of(run: &ScopeRun, expectations: &Expectations) -> Self {
        let certain = |times: Vec<u64>| {
            if expectations.stored_on_accept {
                times
            } else {
                Vec::new()
            }
        };
        let deletes = run.operations.iter().filter(|op| {
            matches!(op.invocation, Invocation::Delete { .. }) && op.may_have_happened()
        });
        let mut bounds = Self {
            certainly_created: certain(
                run.creations
                    .iter()
                    .filter_map(|creation| creation.accepted_at())
                    .collect(),
            ),
            possibly_created: run
                .creations
                .iter()
                .filter(|creation| creation.may_exist())
                .map(|creation| creation.invoked_at())
                .collect(),
            certainly_deleted: certain(
                run.changes
                    .values()
                    .filter_map(|changes| changes.deleted_at)
                    .collect(),
            ),
            possibly_deleted: deletes.map(|op| op.invoked_at).collect(),
        };
        let Self {
            certainly_created,
            possibly_created,
            certainly_deleted,
            possibly_deleted,
        } = &mut bounds;
        for times in [
            certainly_created,
            possibly_created,
            certainly_deleted,
            possibly_deleted,
        ] {
            times.sort_unstable();
        }
        bounds
    }

    /// The lowest and highest correct result of a count that was invoked and completed at these
    /// times.
    fn during(&self, invoked_at: u64, completed_at: u64) -> (u64, u64) {
        let count_before =
            |times: &[u64], end: u64| times.partition_point(|time| *time < end) as u64;
        let min = count_before(&self.certainly_created, invoked_at)
            .saturating_sub(count_before(&self.possibly_deleted, completed_at));
        let max = count_before(&self.possibly_created, completed_at)
            .saturating_sub(count_before(&self.certainly_deleted, invoked_at));
        (min, max)
    }
}

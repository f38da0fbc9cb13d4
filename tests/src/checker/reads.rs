//! Checks reads during the run: an accepted number can be read immediately, and revisions never
//! decrease. Both do not hold while the database is behind.

use super::{
    Anomalies, Creation, Expectations, Guarantee, Invocation, Operation, OperationResult, ScopeRun,
    overlaps,
};
use std::collections::HashMap;

pub(super) fn check(run: &ScopeRun, expectations: &Expectations, anomalies: &mut Anomalies) {
    check_accepted_numbers(run, expectations, anomalies);
    check_revisions(run, expectations, anomalies);
}

fn may_be_stale(read: &Operation, expectations: &Expectations) -> bool {
    let window = &expectations.database_is_behind;
    overlaps(window, read.invoked_at, read.completed_at)
}

fn check_accepted_numbers(run: &ScopeRun, expectations: &Expectations, anomalies: &mut Anomalies) {
    let mut accepted_at: HashMap<u64, u64> = HashMap::new();
    for accepted in run.creations.iter().flat_map(Creation::accepted) {
        let at = accepted_at.entry(accepted.number).or_insert(accepted.at);
        *at = accepted.at.min(*at);
    }
    for (op, number) in reads(run) {
        if accepted_at
            .get(&number)
            .is_none_or(|at| *at >= op.invoked_at)
        {
            continue;
        }
        let id = run.ids[&number];
        match &op.result {
            OperationResult::Fail { status: 404 } if may_be_stale(op, expectations) => {}
            OperationResult::Fail { status: 404 } if !run.final_state.deleted => {
                anomalies.add(
                    run,
                    Guarantee::ReadYourWrites,
                    format!("number {number} was accepted, but a later read returned 404"),
                );
            }
            OperationResult::Fail { status: 410 } if !run.may_be_deleted(id) => {
                anomalies.add(
                    run,
                    Guarantee::Durable,
                    format!("a read of number {number} returned 410, but no client deleted it"),
                );
            }
            OperationResult::Row { id: other, .. } if other != id => {
                anomalies.add(
                    run,
                    Guarantee::Unique,
                    format!("number {number} was given to {id} and read as {other}"),
                );
            }
            _ => {}
        }
    }
}

/// Compares only the reads of the same client with each other.
fn check_revisions(run: &ScopeRun, expectations: &Expectations, anomalies: &mut Anomalies) {
    let mut reads: Vec<(&Operation, u64)> = reads(run).collect();
    reads.sort_by_key(|(op, _)| op.invoked_at);
    let mut seen: HashMap<(u32, &str), (u64, u64)> = HashMap::new();
    for (op, number) in reads {
        let OperationResult::Row { id, rev, .. } = &op.result else {
            continue;
        };
        let (newest, at) = seen
            .entry((op.client, id))
            .or_insert((*rev, op.completed_at));
        if *rev < *newest && *at < op.invoked_at && !may_be_stale(op, expectations) {
            let description = format!(
                "client {} read rev {rev} of number {number} after rev {newest}",
                op.client
            );
            anomalies.add(run, Guarantee::ReadYourWrites, description);
        }
        if *rev > *newest {
            (*newest, *at) = (*rev, op.completed_at);
        }
    }
}

fn reads<'a>(run: &ScopeRun<'a>) -> impl Iterator<Item = (&'a Operation, u64)> {
    run.operations.iter().filter_map(|op| match op.invocation {
        Invocation::Read { number } => Some((*op, number)),
        _ => None,
    })
}

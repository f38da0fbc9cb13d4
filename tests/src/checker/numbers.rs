//! Checks numbers: they are unique (I3), they rise (I4), and every missing one has a recorded cause
//! (I5).

use super::{Anomalies, Creation, Gap, Guarantee, Resolution, ScopeRun};
use std::collections::BTreeMap;

pub(super) fn check(run: &ScopeRun, anomalies: &mut Anomalies) {
    check_uniqueness(run, anomalies);
    check_order(run, anomalies);
    if !run.final_state.deleted {
        check_missing_numbers(run, anomalies);
    }
}

fn check_uniqueness(run: &ScopeRun, anomalies: &mut Anomalies) {
    for accepted in run.creations.iter().flat_map(Creation::accepted) {
        let first = run.ids[&accepted.number];
        if first != accepted.id {
            let description = format!(
                "number {} was given to {first} and to {}",
                accepted.number, accepted.id
            );
            anomalies.add(run, Guarantee::Unique, description);
        }
    }
}

/// A number, and the interval in which it was given: from the first attempt of its create to the
/// first response.
struct GivenNumber {
    number: u64,
    after: u64,
    before: u64,
}

fn check_order(run: &ScopeRun, anomalies: &mut Anomalies) {
    let mut given: BTreeMap<u64, GivenNumber> = BTreeMap::new();
    for creation in &run.creations {
        let after = creation.invoked_at();
        for accepted in creation.accepted() {
            let number = accepted.number;
            let given = given.entry(number).or_insert(GivenNumber {
                number,
                after,
                before: accepted.at,
            });
            given.after = given.after.min(after);
            given.before = given.before.min(accepted.at);
        }
    }
    let mut by_start: Vec<&GivenNumber> = given.values().collect();
    by_start.sort_unstable_by_key(|given| given.after);
    let mut by_end = by_start.clone();
    by_end.sort_unstable_by_key(|given| given.before);
    let mut ended = by_end.into_iter().peekable();
    let mut highest = 0;
    for later in by_start {
        while let Some(earlier) = ended.next_if(|earlier| earlier.before < later.after) {
            highest = highest.max(earlier.number);
        }
        if later.number < highest {
            let description = format!(
                "number {} was given after the response with number {highest}",
                later.number
            );
            anomalies.add(run, Guarantee::Increasing, description);
        }
    }
}

fn check_missing_numbers(run: &ScopeRun, anomalies: &mut Anomalies) {
    let state = run.final_state;
    let highest = state
        .rows
        .keys()
        .chain(state.resolutions.keys())
        .chain(run.ids.keys())
        .max();
    let mut gaps = state.gaps.clone();
    gaps.sort_unstable_by_key(|gap| gap.from);
    for gap in &gaps {
        check_gap(run, gap, anomalies);
    }
    let mut gaps = gaps.iter().peekable();
    for number in 1..highest.copied().unwrap_or(0) {
        while gaps.next_if(|gap| gap.to < number).is_some() {}
        let is_in_gap = gaps.peek().is_some_and(|gap| gap.from <= number);
        // An alias, or a row that was deleted.
        let resolves = matches!(
            state.resolutions.get(&number),
            Some(Resolution::Row { .. } | Resolution::Gone)
        );
        if !is_in_gap && !resolves && !state.rows.contains_key(&number) {
            anomalies.add(
                run,
                Guarantee::Explained,
                format!("number {number} is missing without a cause"),
            );
        }
    }
}

fn check_gap(run: &ScopeRun, gap: &Gap, anomalies: &mut Anomalies) {
    let Gap { from, to, cause } = gap;
    if !["voided", "block_lost"].contains(&cause.as_str()) {
        anomalies.add(
            run,
            Guarantee::Explained,
            format!("the gap from {from} to {to} has the cause {cause:?}"),
        );
    }
    for number in run
        .final_state
        .rows
        .range(from..=to)
        .map(|(number, _)| number)
    {
        anomalies.add(
            run,
            Guarantee::Explained,
            format!("number {number} is both a row and in a gap"),
        );
    }
}

//! Checks numbers: they are unique (I3), they rise (I4), and every missing one has a recorded cause
//! (I5).

use super::{
    Anomalies, Creation, Expectations, Gap, Guarantee, Operation, OperationResult, Resolution,
    ScopeRun, overlaps,
};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

pub(super) fn check(run: &ScopeRun, expectations: &Expectations, anomalies: &mut Anomalies) {
    check_uniqueness(run, anomalies);
    check_stored_numbers(run, anomalies);
    check_order(run, expectations, anomalies);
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

/// Attempts of one create can get several numbers, of which all but one become aliases. If the
/// client knows them all, the row has one of them.
fn check_stored_numbers(run: &ScopeRun, anomalies: &mut Anomalies) {
    let is_unknown = |op: &&Operation| op.result == OperationResult::Unknown;
    let creations = run.creations.iter();
    for creation in creations.filter(|creation| !creation.attempts.iter().any(is_unknown)) {
        let Some(first) = creation.accepted().next() else {
            continue;
        };
        if let Some(Resolution::Row { number, id }) = run.final_state.resolutions.get(&first.number)
            && id == first.id
            && creation.accepted().all(|given| given.number != *number)
        {
            let description = format!("number {} was stored as {number}", first.number);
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

fn check_order(run: &ScopeRun, expectations: &Expectations, anomalies: &mut Anomalies) {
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
    given
        .retain(|_, given| !overlaps(&expectations.two_redis_primaries, given.after, given.before));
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
    for gap in &state.gaps {
        check_gap(run, gap, anomalies);
    }
    // An alias, or a row that was deleted.
    let resolved = state.resolutions.iter().filter_map(|(number, resolution)| {
        matches!(resolution, Resolution::Row { .. } | Resolution::Gone).then_some(number)
    });
    let numbers = state.rows.keys().chain(resolved);
    let gaps = state.gaps.iter().map(|gap| gap.from..=gap.to);
    let explained = numbers.map(|number| *number..=*number).chain(gaps);
    for missing in uncovered(explained, highest.copied().unwrap_or(0)) {
        let description = format!("numbers {missing:?} are missing without a cause");
        anomalies.add(run, Guarantee::Explained, description);
    }
}

/// The ranges of numbers from 1 and below `end` that are in none of `ranges`. After a restore,
/// there are too many numbers to look at each.
pub(crate) fn uncovered(
    ranges: impl Iterator<Item = RangeInclusive<u64>>,
    end: u64,
) -> Vec<RangeInclusive<u64>> {
    let mut ranges: Vec<_> = ranges.filter(|range| *range.start() < end).collect();
    ranges.sort_unstable_by_key(|range| *range.start());
    let (mut uncovered, mut next) = (Vec::new(), 1);
    for range in ranges.into_iter().chain([end..=end]) {
        if next < *range.start() {
            uncovered.push(next..=range.start() - 1);
        }
        next = next.max(range.end() + 1);
    }
    uncovered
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

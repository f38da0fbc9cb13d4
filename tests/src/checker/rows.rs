//! Checks rows: every accepted create has exactly one (I1, I2), search finds it (I7), and there are
//! no others (I8, I9).

use super::creations::Creation;
use super::{Anomalies, Guarantee, Invocation, Operation, Resolution, Scope, ScopeRun};
use std::collections::HashMap;

/// The scope to which each content was sent, whether the request was accepted or not.
pub(super) fn scopes_by_content(history: &[Operation]) -> HashMap<&str, &Scope> {
    let contents = history.iter().filter_map(|op| match &op.invocation {
        Invocation::Create { content, .. } | Invocation::Edit { content, .. } => {
            Some((content.as_str(), &op.scope))
        }
        Invocation::Delete { .. } | Invocation::Read { .. } | Invocation::Count => None,
    });
    contents.collect()
}

pub(super) fn check(
    run: &ScopeRun,
    scopes_by_content: &HashMap<&str, &Scope>,
    anomalies: &mut Anomalies,
) {
    check_contents(run, scopes_by_content, anomalies);
    check_ids(run, anomalies);
    let mut rows_with: HashMap<&str, Vec<u64>> = HashMap::new();
    for (number, row) in &run.final_state.rows {
        rows_with.entry(&row.content).or_default().push(*number);
    }
    for creation in &run.creations {
        let rows = rows_with
            .get(creation.content)
            .map_or(&[][..], Vec::as_slice);
        check_creation(run, creation, rows, anomalies);
    }
    if !run.final_state.deleted {
        check_accepted_numbers(run, anomalies);
        check_edits(run, anomalies);
    }
    check_search(run, anomalies);
}

fn check_contents(
    run: &ScopeRun,
    scopes_by_content: &HashMap<&str, &Scope>,
    anomalies: &mut Anomalies,
) {
    for (number, row) in &run.final_state.rows {
        match scopes_by_content.get(row.content.as_str()) {
            Some(scope) if scope.app != run.scope.app => {
                anomalies.add(
                    run,
                    Guarantee::Applications,
                    format!("number {number} has text of {scope}"),
                );
            }
            Some(scope) if *scope != run.scope => {
                anomalies.add(
                    run,
                    Guarantee::Durable,
                    format!("number {number} has text of {scope}"),
                );
            }
            Some(_) => {}
            None => anomalies.add(
                run,
                Guarantee::DefiniteErrors,
                format!("no client wrote the text of number {number}"),
            ),
        }
    }
}

fn check_ids(run: &ScopeRun, anomalies: &mut Anomalies) {
    let mut numbers: HashMap<&str, u64> = HashMap::new();
    for (number, row) in &run.final_state.rows {
        if let Some(other) = numbers.insert(&row.id, *number) {
            anomalies.add(
                run,
                Guarantee::Once,
                format!("{} is the id of rows {other} and {number}", row.id),
            );
        }
    }
}

/// `rows` are the numbers of the rows with the content of this create.
fn check_creation(run: &ScopeRun, creation: &Creation, rows: &[u64], anomalies: &mut Anomalies) {
    let content = creation.content;
    if rows.len() > 1 {
        anomalies.add(
            run,
            Guarantee::Once,
            format!("{content:?} was created once, but is in rows {rows:?}"),
        );
    }
    if !rows.is_empty() && !creation.may_exist() {
        anomalies.add(
            run,
            Guarantee::DefiniteErrors,
            format!(
                "the create of {content:?} was refused, but it is in row {}",
                rows[0]
            ),
        );
    }
    let mut accepted = creation.accepted();
    let Some(first) = accepted.next() else { return };
    for other in accepted.filter(|other| other.id != first.id) {
        let ids = (first.id, other.id);
        anomalies.add(
            run,
            Guarantee::Once,
            format!(
                "the responses to one create have two ids, {} and {}",
                ids.0, ids.1
            ),
        );
    }
}

fn check_accepted_numbers(run: &ScopeRun, anomalies: &mut Anomalies) {
    for (number, id) in &run.ids {
        let changes = run.changes.get(id);
        match run.final_state.resolutions.get(number) {
            Some(Resolution::Row { id: other, .. }) if other != id => {
                anomalies.add(
                    run,
                    Guarantee::Unique,
                    format!("number {number} was given to {id}, but resolves to {other}"),
                );
            }
            Some(Resolution::Row { .. })
                if changes.is_some_and(|changes| changes.deleted_at.is_some()) =>
            {
                anomalies.add(
                    run,
                    Guarantee::Durable,
                    format!("number {number} is still live after an accepted delete"),
                );
            }
            Some(Resolution::Row { number: target, .. }) => {
                if run
                    .final_state
                    .rows
                    .get(target)
                    .is_none_or(|row| row.id != *id)
                {
                    anomalies.add(
                        run,
                        Guarantee::Durable,
                        format!("number {number} resolves to {target}, which is not in the list"),
                    );
                }
            }
            Some(Resolution::Gone) if run.may_be_deleted(id) => {}
            resolution => {
                let resolution = resolution.map_or("not read".to_owned(), |resolution| {
                    format!("{resolution:?}")
                });
                anomalies.add(
                    run,
                    Guarantee::Durable,
                    format!("number {number} was accepted, but is {resolution}"),
                );
            }
        }
    }
}

/// A row must have the content of its accepted edit with the highest `rev`, or else of its create.
/// The content of an edit with an unknown result is allowed too.
fn check_edits(run: &ScopeRun, anomalies: &mut Anomalies) {
    let created: HashMap<&str, &str> = run
        .creations
        .iter()
        .flat_map(|creation| {
            creation
                .accepted()
                .map(|accepted| (accepted.id, creation.content))
        })
        .collect();
    for (number, row) in &run.final_state.rows {
        let changes = run.changes.get(row.id.as_str());
        let edited = changes
            .and_then(|changes| changes.last_edit)
            .map(|(_, content)| content);
        let Some(expected) = edited.or_else(|| created.get(row.id.as_str()).copied()) else {
            continue;
        };
        let is_unknown_edit =
            changes.is_some_and(|changes| changes.unknown_edits.contains(&row.content.as_str()));
        if row.content != expected && !is_unknown_edit {
            let description = format!(
                "number {number} should have the content {expected:?}, but has {:?}",
                row.content
            );
            anomalies.add(run, Guarantee::Durable, description);
        }
    }
}

fn check_search(run: &ScopeRun, anomalies: &mut Anomalies) {
    let Some(hits) = &run.final_state.search_hits else {
        return;
    };
    for number in run
        .final_state
        .rows
        .keys()
        .filter(|number| !hits.contains(number))
    {
        anomalies.add(
            run,
            Guarantee::Searchable,
            format!("search does not find number {number}"),
        );
    }
    for number in hits
        .iter()
        .filter(|number| !run.final_state.rows.contains_key(number))
    {
        anomalies.add(
            run,
            Guarantee::Searchable,
            format!("search finds number {number}, which does not exist"),
        );
    }
}

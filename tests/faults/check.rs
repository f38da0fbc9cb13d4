//! The end of a round: waits until the system is at rest, and checks what the clients of each fault
//! have recorded.

use crate::applications;
use crate::note;
use crate::results::{Outcome, Tally};
use crate::round::Step;
use crate::system::System;
use futures::future::join_all;
use futures::{StreamExt, stream};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fmt::Write;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};
use testkit::checker::{
    Anomaly, Expectations, Guarantee, Invocation, Operation, OperationResult, Scope, check,
};
use testkit::final_state::read_final_state;
use testkit::metrics::problems_when_idle;
use testkit::watcher::Watcher;

const IDLE_TIMEOUT: Duration = Duration::from_secs(300);
/// Time for a watcher to catch up with a system at rest.
const WATCHER_TIMEOUT: Duration = Duration::from_secs(30);
/// A watcher may learn this much later that the database went back: when it has connected again.
const RESET_DELAY: Duration = Duration::from_secs(30);
/// Every row is compared with the lists. One in this many is also read by its number.
const READ_ONE_IN: usize = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Harm {
    Lost,
    Doubled,
    Renumbered,
    Other,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Finding {
    pub(crate) harm: Harm,
    pub(crate) description: String,
}

/// What the checks of all steps share.
struct Round<'a> {
    system: &'a System,
    dir: &'a Path,
    applications: Vec<Value>,
    /// When watchers may get a `reset` although they have missed few events.
    resets: Vec<Range<Instant>>,
}

/// Writes the findings of each fault, and the history of their scopes, to a file in `dir`.
pub(crate) async fn check_round(system: &System, steps: Vec<Step>, dir: &Path) -> Outcome {
    note("waiting until the system is at rest");
    let mut problems = problems_when_idle(&system.client, IDLE_TIMEOUT).await;
    // No gaps are explained while there are dead letters.
    if problems.is_empty() {
        system.cluster.explain_numbers().await;
    }
    note("checking");
    let behind = steps
        .iter()
        .filter_map(|step| step.effects.database_is_behind.clone());
    let round = Round {
        system,
        dir,
        applications: system
            .client
            .list(&format!("{}?per_page=100", applications::PATH))
            .await,
        resets: behind
            .map(|time| time.start..time.end + RESET_DELAY)
            .collect(),
    };
    let checks =
        stream::iter((1..).zip(steps)).map(|(number, step)| check_step(&round, number, step));
    let faults = checks.buffered(3).collect().await;
    let (code, output, _) = system.cluster.exit_code_of(&["audit"], &[]).await;
    if code != Some(0) {
        problems.push(format!("`chat-worker audit` failed: {output}"));
    }
    Outcome { faults, problems }
}

async fn check_step(round: &Round<'_>, number: u32, step: Step) -> Tally {
    let Step {
        fault,
        effects,
        recording,
    } = step;
    let load = &recording.load;
    let history = load.history();
    let window = |time: Option<Range<Instant>>| {
        time.map_or(0..0, |time| {
            load.time_of(time.start)..load.time_of(time.end)
        })
    };
    let expectations = Expectations {
        stored_on_accept: false,
        database_is_behind: window(effects.database_is_behind),
        two_redis_primaries: window(effects.two_redis_primaries),
    };
    let final_state = read_final_state(&round.system.client, &history, READ_ONE_IN).await;
    let anomalies = check(&history, &final_state, &expectations);
    let mut findings: Vec<Finding> = anomalies.iter().map(finding_of).collect();
    let applications = recording.applications.iter();
    findings.extend(applications.filter_map(|created| created.check(&round.applications)));
    let internal_errors = history
        .iter()
        .filter(|op| op.result == OperationResult::Fail { status: 500 });
    findings.extend(internal_errors.map(|op| other(format!("{op:?}"))));
    findings.extend(check_watchers(round, recording.watchers).await);
    findings.sort();
    if let Some(first) = findings.first() {
        let file = round.dir.join(format!("{number}-{}.txt", fault.name()));
        note(&format!(
            "{} findings in {}: {first:?}",
            findings.len(),
            file.display()
        ));
        let report = report(&findings, &expectations, &anomalies, &history);
        std::fs::write(file, report).expect("the directory can be written");
    }
    let count = |harm| findings.iter().filter(|found| found.harm == harm).count();
    Tally {
        fault: fault.name(),
        servers: round.system.setup.describe(fault).to_owned(),
        times: 1,
        messages: accepted_messages(&history),
        lost: count(Harm::Lost),
        doubled: count(Harm::Doubled),
        renumbered: count(Harm::Renumbered),
        other: count(Harm::Other),
        without_write: longest_without_write(&history),
        recovery: effects.recovery,
    }
}

async fn check_watchers(round: &Round<'_>, watchers: Vec<Watcher>) -> Vec<Finding> {
    let finish = |watcher: Watcher| watcher.findings(&round.system.client, WATCHER_TIMEOUT);
    let mut problems = Vec::new();
    for found in join_all(watchers.into_iter().map(finish)).await {
        problems.extend(found.faults);
        for at in found.early_resets {
            if !round.resets.iter().any(|time| time.contains(&at)) {
                problems.push(format!("a reset without a reason, {:?} ago", at.elapsed()));
            }
        }
    }
    let finding = |problem| other(format!("a reader of events: {problem}"));
    problems.into_iter().map(finding).collect()
}

fn finding_of(anomaly: &Anomaly) -> Finding {
    let harm = match anomaly.guarantee {
        Guarantee::Durable => Harm::Lost,
        Guarantee::Once => Harm::Doubled,
        Guarantee::Unique => Harm::Renumbered,
        _ => Harm::Other,
    };
    let description = anomaly.to_string();
    Finding { harm, description }
}

fn other(description: String) -> Finding {
    let harm = Harm::Other;
    Finding { harm, description }
}

fn report(
    findings: &[Finding],
    expectations: &Expectations,
    anomalies: &[Anomaly],
    history: &[Operation],
) -> String {
    let scopes: BTreeSet<&Scope> = anomalies.iter().map(|anomaly| &anomaly.scope).collect();
    let mut report = String::new();
    for Finding { harm, description } in findings {
        writeln!(report, "{harm:?}: {description}").ok();
    }
    writeln!(report, "\n{expectations:?}\n").ok();
    for op in history.iter().filter(|op| scopes.contains(&op.scope)) {
        writeln!(report, "{op:?}").ok();
    }
    report
}

/// A create that was accepted several times counts once.
fn accepted_messages(history: &[Operation]) -> usize {
    let ids = history
        .iter()
        .filter_map(|op| match (&op.invocation, &op.result) {
            (Invocation::Create { .. }, OperationResult::Ok { id, .. }) => {
                op.scope.chat.and(Some(id))
            }
            _ => None,
        });
    ids.collect::<BTreeSet<_>>().len()
}

/// The longest time in which one of the applications had no accepted write, from its first message
/// to the end of the history.
fn longest_without_write(history: &[Operation]) -> Duration {
    let end = history.iter().map(|op| op.completed_at).max();
    let applications: BTreeSet<&str> = history.iter().map(|op| op.scope.app.as_str()).collect();
    let longest = applications.into_iter().filter_map(|app| {
        let own = history.iter().filter(|op| op.scope.app == app);
        let writes = own.filter(|op| matches!(op.result, OperationResult::Ok { .. }));
        let writes = writes.skip_while(|op| op.scope.chat.is_none());
        let mut times: Vec<u64> = writes.map(|op| op.completed_at).chain(end).collect();
        times.sort_unstable();
        times.windows(2).map(|pair| pair[1] - pair[0]).max()
    });
    Duration::from_nanos(longest.max().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A create in chat 1. `id` is `None` if it was refused.
    fn create(app: &str, at: u64, id: Option<&str>) -> Operation {
        let accepted = |id: &str| OperationResult::Ok {
            number: 1,
            id: id.to_owned(),
            rev: 0,
        };
        Operation {
            client: 0,
            scope: Scope {
                app: app.to_owned(),
                chat: Some(1),
            },
            invocation: Invocation::Create {
                key: None,
                content: String::new(),
            },
            invoked_at: at,
            completed_at: at,
            result: id.map_or(OperationResult::Fail { status: 503 }, accepted),
            reason: None,
        }
    }

    #[test]
    fn refusals_repetitions_and_writes_of_other_applications_do_not_improve_the_figures() {
        let history = [
            create("a", 10, Some("one")),
            create("b", 20, Some("two")),
            create("a", 30, None),
            create("b", 40, Some("two")),
            create("a", 50, Some("three")),
        ];
        assert_eq!(accepted_messages(&history), 3);
        assert_eq!(longest_without_write(&history), Duration::from_nanos(40));
    }
}

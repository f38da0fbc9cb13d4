//! The results of rounds, and their sum as a table in Markdown.

use crate::schedule::Fault;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// One line in the file of a campaign.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct RoundResult {
    pub(crate) round: u64,
    pub(crate) commit: String,
    /// With its start and its check.
    pub(crate) seconds: u64,
    pub(crate) outcome: Outcome,
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Outcome {
    pub(crate) faults: Vec<Tally>,
    /// What went wrong, and belongs to no single fault.
    pub(crate) problems: Vec<String>,
}

/// The figures of one fault, or the sum of several.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Tally {
    pub(crate) fault: String,
    pub(crate) servers: String,
    pub(crate) times: usize,
    pub(crate) messages: usize,
    pub(crate) lost: usize,
    pub(crate) doubled: usize,
    pub(crate) renumbered: usize,
    pub(crate) other: usize,
    pub(crate) without_write: Duration,
    pub(crate) recovery: Duration,
}

impl Outcome {
    pub(crate) fn has_passed(&self) -> bool {
        let sum = Tally::sum(&self.faults);
        self.problems.is_empty() && sum.lost + sum.doubled + sum.renumbered + sum.other == 0
    }
}

impl Tally {
    pub(crate) fn sum<'a>(tallies: impl IntoIterator<Item = &'a Self>) -> Self {
        let mut sum = Self::default();
        for tally in tallies {
            sum.times += tally.times;
            sum.messages += tally.messages;
            sum.lost += tally.lost;
            sum.doubled += tally.doubled;
            sum.renumbered += tally.renumbered;
            sum.other += tally.other;
            sum.without_write = sum.without_write.max(tally.without_write);
            sum.recovery = sum.recovery.max(tally.recovery);
        }
        sum
    }

    fn cells(&self) -> String {
        format!(
            "{} | {} | {} | {} | {} | {} | {:.1} s | {:.1} s",
            self.times,
            self.messages,
            self.lost,
            self.doubled,
            self.renumbered,
            self.other,
            self.without_write.as_secs_f64(),
            self.recovery.as_secs_f64(),
        )
    }
}

pub(crate) fn tallies(results: &[RoundResult]) -> impl Iterator<Item = &Tally> {
    results.iter().flat_map(|result| &result.outcome.faults)
}

pub(crate) fn table(results: &[RoundResult]) -> String {
    let mut lines = vec![
        "| fault | servers | times | messages | lost | doubled | renumbered | other findings \
         | without a write | recovery | limit |"
            .to_owned(),
        "|---|---|--:|--:|--:|--:|--:|--:|--:|--:|---|".to_owned(),
    ];
    for fault in Fault::all() {
        let (name, limit) = (fault.name(), fault.recovery_limit_seconds());
        let mut by_servers: BTreeMap<&str, Vec<&Tally>> = BTreeMap::new();
        for tally in tallies(results).filter(|tally| tally.fault == name) {
            by_servers.entry(&tally.servers).or_default().push(tally);
        }
        for (servers, tallies) in by_servers {
            let is_late = |tally: &&&Tally| tally.recovery > Duration::from_secs(limit);
            let verdict = match tallies.iter().filter(is_late).count() {
                0 => "met".to_owned(),
                late => format!("{late} missed"),
            };
            let cells = Tally::sum(tallies).cells();
            lines.push(format!(
                "| `{name}` | {servers} | {cells} | {limit} s: {verdict} |"
            ));
        }
    }
    lines.push(format!(
        "| all | | {} | |",
        Tally::sum(tallies(results)).cells()
    ));
    let commits: BTreeSet<&str> = results.iter().map(|result| &*result.commit).collect();
    lines.push(format!(
        "\nRounds: {}, failed: {}, minutes: {}, commits: {}.",
        results.len(),
        results
            .iter()
            .filter(|result| !result.outcome.has_passed())
            .count(),
        results.iter().map(|result| result.seconds).sum::<u64>() / 60,
        Vec::from_iter(commits).join(", "),
    ));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn round(lost: usize, recovery_seconds: u64) -> RoundResult {
        let tally = Tally {
            fault: "redis-killed".to_owned(),
            servers: "Sentinel".to_owned(),
            times: 1,
            messages: 100,
            lost,
            without_write: Duration::from_secs(3),
            recovery: Duration::from_secs(recovery_seconds),
            ..Tally::default()
        };
        RoundResult {
            round: 1,
            commit: "abc".to_owned(),
            seconds: 90,
            outcome: Outcome {
                faults: vec![tally],
                problems: Vec::new(),
            },
        }
    }

    #[test]
    fn the_table_adds_counts_and_shows_the_longest_times() {
        let table = table(&[round(0, 6), round(2, 1)]);
        let expected = [
            "| `redis-killed` | Sentinel | 2 | 200 | 2 | 0 | 0 | 0 | 3.0 s | 6.0 s | 5 s: 1 missed |",
            "| all | | 2 | 200 | 2 | 0 | 0 | 0 | 3.0 s | 6.0 s | |",
            "",
            "Rounds: 2, failed: 1, minutes: 3, commits: abc.",
        ];
        assert_eq!(table.lines().skip(2).collect::<Vec<_>>(), expected);
    }
}

//! The report of both benchmarks: a table in Markdown for docs/benchmarks.md, and a JSON file with
//! the results of every round.

use crate::results::Results;
use crate::row::{Row, Target};
use crate::{bench_dir, machine};
use anyhow::Result;
use serde::Serialize;
use serde_json::json;
use std::io::Write;

const HEADER: &str = "| | measured | beside | ratio | target | |\n|---|---|---|---|---|---|\n";

/// When, where and how the benchmark ran.
#[derive(Serialize)]
pub(crate) struct Run {
    date: String,
    commit: String,
    machine: String,
    rounds: usize,
    /// What else a reader must know to judge the numbers, such as the versions of the servers.
    conditions: String,
}

impl Run {
    /// A run that has just ended on this machine.
    pub(crate) fn ended(rounds: usize, conditions: String) -> Self {
        Self {
            date: model::clock::now().to_rfc3339(),
            commit: machine::commit(),
            machine: machine::describe(),
            rounds,
            conditions,
        }
    }
}

/// Prints the rows that were measured, and writes `target/bench/<name>-<date>.json`.
pub(crate) fn report(name: &str, run: &Run, mut rows: Vec<Row>, results: &Results) -> Result<()> {
    rows.retain(|row| !row.measured.is_nan());
    let file = bench_dir()?.join(format!("{name}-{}.json", run.date.replace(':', "-")));
    let json = json!({ "run": run, "table": rows, "measurements": results.to_json() });
    std::fs::write(&file, serde_json::to_string_pretty(&json)?)?;

    let mut out = std::io::stdout();
    writeln!(
        out,
        "\n{}, commit {}, {}; {}; medians of {} rounds.\n",
        run.date, run.commit, run.machine, run.conditions, run.rounds
    )?;
    let lines: String = rows.iter().map(format_row).collect();
    writeln!(out, "{HEADER}{lines}\nEvery round: {}", file.display())?;
    Ok(())
}

fn format_row(row: &Row) -> String {
    let with_unit = |value: f64| match row.unit {
        "" => format_number(value),
        "1/s" => format!("{}/s", format_number(value)),
        unit => format!("{} {unit}", format_number(value)),
    };
    let as_bound = |bound: f64| match row.baseline {
        Some(_) => bound.to_string(),
        None => with_unit(bound),
    };
    let target = row.target.map(|target| match target {
        Target::AtLeast(bound) => format!("at least {}", as_bound(bound)),
        Target::AtMost(bound) => format!("at most {}", as_bound(bound)),
    });
    let verdict = |is_met| if is_met { "met" } else { "**short**" };
    let cells = [
        Some(with_unit(row.measured)),
        row.baseline.map(with_unit),
        row.ratio().map(|ratio| format!("{ratio:.2}")),
        target,
        row.meets_target().map(verdict).map(str::to_owned),
    ];
    let cells = cells.map(Option::unwrap_or_default).join(" | ");
    format!("| {} | {cells} |\n", row.title)
}

/// At least three significant digits, with commas between thousands.
pub(crate) fn format_number(value: f64) -> String {
    if value.is_nan() {
        return "-".to_owned();
    }
    if value < 100.0 {
        return format!("{value:.*}", if value < 10.0 { 2 } else { 1 });
    }
    let digits = format!("{value:.0}");
    let mut grouped = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index) % 3 == 0 {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    grouped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_target_applies_to_the_ratio_if_there_is_a_baseline() {
        let mut results = Results::default();
        results.add("x", "1/s", 80.0);
        results.add("bare", "1/s", 100.0);
        let rows = [
            results.row("x").at_least(90.0),
            results.compare("x", "bare").at_least(0.8),
            results.compare("x", "bare").at_most(0.7),
        ];
        let expected = [
            "| x | 80.0/s |  |  | at least 90.0/s | **short** |\n",
            "| x | 80.0/s | 100/s | 0.80 | at least 0.8 | met |\n",
            "| x | 80.0/s | 100/s | 0.80 | at most 0.7 | **short** |\n",
        ];
        assert_eq!(rows.each_ref().map(format_row), expected);
    }

    #[test]
    fn numbers_have_three_significant_digits_and_commas_between_thousands() {
        let shown = [1.234, 12.34, 123.4, 1_234_567.0].map(format_number);
        assert_eq!(shown, ["1.23", "12.3", "123", "1,234,567"]);
    }
}

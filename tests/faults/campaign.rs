//! Runs rounds until their time adds up to that of the campaign, and prints their sum. The result
//! of each round is appended to a file, so an interrupted campaign can be resumed.

use crate::results::{Outcome, RoundResult, Tally, table, tallies};
use crate::round::{OUTCOME, plan};
use crate::settings::Settings;
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;
use testkit::servers::{ELASTICSEARCH, MYSQL, RABBITMQ, REDIS};

/// Runs the command that follows with a network and process ids of its own, so that no process of
/// a round outlives it or the campaign. The first argument is the file for its output.
const ISOLATE: &str = r#"exec setpriv --pdeathsig KILL unshare --net --pid --kill-child --mount-proc \
    bash -c 'timeout --signal KILL 45m "$@" 2>&1 | tee "$0"' "$0" "$@""#;

/// Panics if a round has failed. Without the journal, it panics if nothing was lost.
#[expect(clippy::print_stdout, reason = "this is the result of the campaign")]
pub(crate) fn run(settings: &Settings) {
    fs::create_dir_all(settings.dir()).expect("the directory can be created");
    let results = match settings.round {
        // A repetition is not recorded: it must not replace a failure.
        Some(round) => vec![run_round(settings, round)],
        None => resume(settings),
    };
    println!("\n{}\n", table(&results));
    let failed = || results.iter().filter(|result| !result.outcome.has_passed());
    for RoundResult { round, outcome, .. } in failed() {
        println!("Round {round} failed. {}", outcome.problems.join("; "));
        println!("  logs: {}", round_dir(settings, *round).display());
        println!(
            "  to repeat it: make faults {} ROUND={round}",
            settings.arguments()
        );
    }
    if settings.has_journal {
        assert_eq!(failed().count(), 0, "rounds have failed");
    } else {
        let lost = Tally::sum(tallies(&results)).lost;
        assert!(
            lost > 0,
            "without the journal, the checker must find a loss"
        );
    }
}

fn resume(settings: &Settings) -> Vec<RoundResult> {
    let file = settings.dir().join("results.jsonl");
    let lines = fs::read_to_string(&file).unwrap_or_default();
    let parse = |line| serde_json::from_str(line).expect("each line is the result of a round");
    let mut results: Vec<RoundResult> = lines.lines().map(parse).collect();
    let next = results.last().map_or(1, |last| last.round + 1);
    for round in (next..).filter(|round| !plan(settings, *round).0.is_empty()) {
        if results.iter().map(|result| result.seconds).sum::<u64>() >= 60 * settings.minutes {
            break;
        }
        let result = run_round(settings, round);
        let line = serde_json::to_string(&result).expect("it has only plain values") + "\n";
        let appending = File::options().create(true).append(true).open(&file);
        let appended = appending.and_then(|mut file| file.write_all(line.as_bytes()));
        appended.expect("the results can be written");
        // The next round would probably end in the same way.
        let has_crashed = result.outcome.faults.is_empty();
        results.push(result);
        if has_crashed {
            break;
        }
    }
    results
}

fn run_round(settings: &Settings, round: u64) -> RoundResult {
    let (start, dir) = (Instant::now(), round_dir(settings, round));
    fs::remove_dir_all(&dir).ok();
    fs::create_dir(&dir).expect("the directory can be created");
    let commit = commit();
    let status = Command::new("bash")
        .args(["-c", ISOLATE])
        .arg(dir.join("round.log"))
        .arg(std::env::current_exe().expect("the path of this program is known"))
        .args(["--ignored", "--nocapture", "--exact", "round"])
        .env("FAULTS_ROUND", round.to_string())
        .env("TMPDIR", &dir)
        // Private servers start only where tests have servers. A round uses no shared one.
        .envs([MYSQL, REDIS, RABBITMQ, ELASTICSEARCH].map(|name| (name, "unused")))
        .status();
    let is_run = status.expect("bash can be started").success();
    assert!(
        is_run,
        "a round needs root, with the right to create namespaces"
    );
    let outcome = match fs::read(dir.join(OUTCOME)) {
        Ok(json) => serde_json::from_slice(&json).expect("the round has written its outcome"),
        Err(_) => Outcome {
            faults: Vec::new(),
            problems: vec!["It did not reach its end: see round.log.".to_owned()],
        },
    };
    if outcome.has_passed() {
        fs::remove_dir_all(&dir).expect("the directory can be deleted");
    } else {
        delete_data_of_servers(&dir);
    }
    RoundResult {
        round,
        commit,
        seconds: start.elapsed().as_secs(),
        outcome,
    }
}

fn round_dir(settings: &Settings, round: u64) -> PathBuf {
    let again = if settings.round.is_some() {
        "-again"
    } else {
        ""
    };
    settings.dir().join(format!("round-{round}{again}"))
}

/// They take gigabytes.
fn delete_data_of_servers(dir: &Path) {
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        fs::remove_dir_all(entry.path().join("data")).ok();
    }
}

fn commit() -> String {
    let describe = ["describe", "--always", "--dirty=-changed"];
    let output = Command::new("git").args(describe).output();
    let output = output.expect("git can be started").stdout;
    String::from_utf8_lossy(&output).trim().to_owned()
}

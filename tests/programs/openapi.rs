//! Schemathesis sends requests that it derives from the OpenAPI document: valid ones, invalid ones,
//! and sequences that use data from earlier responses. No response may be a server error or deviate
//! from the document, and every request that the document allows must be accepted. `openapi.py`
//! lists the rules that the document cannot express.

use std::process::Command;
use testkit::process::run;
use testkit::program::{ADMIN_KEY, Program};
use testkit::repository::repository;
use testkit::seed::Seed;
use testkit::skip::{require_programs, require_success};

#[tokio::test]
async fn responses_to_generated_requests_match_the_openapi_document() {
    // The seed and the number of examples are fixed, so that every run sends the same requests.
    run_schemathesis(Seed::of(1), "--max-examples=3").await;
}

/// Returns the summary of Schemathesis. Empty if it cannot be installed.
pub(crate) async fn run_schemathesis(seed: Seed, limit: &str) -> String {
    let is_installed = require_programs(&["python3:python3", "pip3:python3-pip"])
        && require_success("Schemathesis from PyPI", &mut schemathesis(&["--version"]));
    if !is_installed {
        return String::new();
    }
    let dir = tempfile::tempdir().expect("a directory can be made");
    let program = Program::start_with_keys(&dir.path().join("data")).await;
    let mut command = schemathesis(&["run", "--no-color", "--generation-database=none"]);
    command
        .arg(limit)
        .arg(format!("--seed={}", seed.number()))
        .arg(format!("--header=Authorization: Bearer {ADMIN_KEY}"))
        .arg(format!("{}/openapi.json", program.addresses.apis[0]))
        .env(
            "SCHEMATHESIS_HOOKS",
            repository("tests/programs/openapi.py"),
        )
        .current_dir(&dir);
    let ran = run(command).await;
    let (out, log) = (ran.stdout, program.log());
    assert_eq!(ran.code, Some(0), "{out}\n{}\n{log}", ran.stderr);
    program.stop().await;
    let summary = out.split("= SUMMARY =").nth(1);
    summary.unwrap_or_default().to_owned()
}

fn schemathesis(arguments: &[&str]) -> Command {
    let mut command = Command::new(repository("tests/scripts/schemathesis"));
    command.args(arguments);
    command
}

/// The duration of the long run.
#[expect(
    clippy::disallowed_methods,
    reason = "the duration is set in the environment"
)]
pub(crate) fn minutes() -> u64 {
    let minutes = std::env::var("SCHEMATHESIS_MINUTES").unwrap_or_else(|_| "10".to_owned());
    minutes.parse().expect("SCHEMATHESIS_MINUTES is a number")
}

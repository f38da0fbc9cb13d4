//! Schemathesis sends requests that it derives from the OpenAPI document: valid ones, invalid ones, and sequences that
//! use data from earlier responses. No response may be a server error or deviate from the document, and every request
//! that the document allows must be accepted. `openapi.py` lists the rules that the document cannot express.

use std::path::Path;
use std::process::{Command, Output};
use testkit::program::{ADMIN_KEY, Program};
use testkit::seed::Seed;
use testkit::skip::{require_programs, require_success};
use tokio::task::spawn_blocking;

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
            repository().join("tests/programs/openapi.py"),
        )
        .current_dir(&dir);
    let ran = run(command).await;
    let out = String::from_utf8_lossy(&ran.stdout);
    let log = program.log();
    assert!(
        ran.status.success(),
        "{out}\n{}\n{log}",
        String::from_utf8_lossy(&ran.stderr)
    );
    program.stop().await;
    let summary = out.split("= SUMMARY =").nth(1);
    summary.unwrap_or_default().to_owned()
}

fn schemathesis(arguments: &[&str]) -> Command {
    let mut command = Command::new(repository().join("tests/scripts/schemathesis"));
    command.args(arguments);
    command
}

fn repository() -> &'static Path {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.parent().expect("tests/ is in the repository")
}

async fn run(mut command: Command) -> Output {
    let ran = spawn_blocking(move || command.output()).await;
    ran.expect("running a program does not panic")
        .expect("the program can be started")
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

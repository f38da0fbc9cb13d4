//! Clients that are generated from the OpenAPI document, and the usual libraries for server-sent events. The programs that
//! use them are in tests/scripts/clients/.

use std::process::Command;
use testkit::kubernetes::repository;
use testkit::program::{ADMIN_KEY, Program};
use testkit::skip::{require_programs, require_success};
use tokio::task::spawn_blocking;

const NODE: [&str; 2] = ["node:nodejs", "npm:npm"];
const PYTHON: [&str; 2] = ["python3:python3", "pip3:python3-pip"];

#[tokio::test]
async fn a_generated_typescript_client_creates_lists_searches_and_follows() {
    check("typescript", &NODE).await;
}

#[tokio::test]
async fn a_generated_python_client_creates_lists_searches_and_follows() {
    check("python", &PYTHON).await;
}

#[tokio::test]
async fn a_linter_finds_no_error_in_the_document() {
    check("lint", &NODE).await;
}

async fn check(name: &str, programs: &[&str]) {
    let script = || Command::new(repository("tests/scripts/clients/run"));
    let need = "generators of clients from npm and PyPI";
    if !require_programs(programs) || !require_success(need, script().arg(name)) {
        return;
    }
    let dir = tempfile::tempdir().expect("a directory can be made");
    let program = Program::start_with_keys(&dir.path().join("data")).await;
    let mut command = script();
    command.args([name, &program.addresses.apis[0], ADMIN_KEY]);
    let ran = spawn_blocking(move || command.output()).await;
    let ran = ran
        .expect("running a program does not panic")
        .expect("the script can be started");
    let printed = [ran.stdout, ran.stderr].concat();
    assert!(
        ran.status.success(),
        "{}",
        String::from_utf8_lossy(&printed)
    );
    program.stop().await;
}

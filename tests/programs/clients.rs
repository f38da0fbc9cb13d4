//! Clients that are generated from the OpenAPI document, and the usual libraries for server-sent
//! events. The programs that use them are in tests/scripts/clients/.

use std::process::Command;
use testkit::process::run;
use testkit::program::{ADMIN_KEY, Program};
use testkit::repository::repository;
use testkit::skip::{require_programs, require_success};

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
    run(command).await.expect(0);
    program.stop().await;
}

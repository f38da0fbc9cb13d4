//! `make test` for an ordinary user: without root, without Docker, and with no programs but those
//! of a minimal system.
//!
//! These tests run the scripts of `make test` around some other tests of this program.

use std::fs::read_to_string;
use std::process::{Command, Output};
use testkit::repository::repository;

/// One test for each thing that can be missing, and its line in the summary.
const TESTS: [(&str, &str); 7] = [
    (
        "readme::the_tour_of_the_readme_works_on_a_cluster",
        "the servers of a cluster, which are started if Docker is running",
    ),
    (
        "faults::a_failure_of_every_server_under_load_breaks_no_promise",
        "root, to start and kill servers",
    ),
    ("readme::the_tour_of_the_readme_works_as_written", "curl"),
    (
        "browser::the_example_page_repeats_a_failed_request_and_returns_a_refused_text",
        "chromium and chromedriver",
    ),
    (
        "openapi::responses_to_generated_requests_match_the_openapi_document",
        "python3 and pip3",
    ),
    (
        "webhooks::the_receiver_in_the_documentation_accepts_only_signed_requests",
        "python3",
    ),
    (
        "clients::a_linter_finds_no_error_in_the_document",
        "node and npm",
    ),
];

#[test]
fn an_ordinary_user_passes_and_learns_what_was_skipped() {
    let output = run_as_ordinary_user("tests/scripts/skips tests/scripts/stack with");
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{output:?}");
    let (_, summary) = stdout.split_once("Some tests were skipped").expect(&stdout);
    for (_, need) in TESTS {
        let line = format!(" 1 test needs {need}\n");
        assert!(summary.contains(&line), "{line} is missing in {summary}");
    }
    assert!(summary.ends_with("make test-as-root\n"), "{summary}");
}

#[test]
fn in_ci_a_skip_is_a_failure() {
    let ci = read_to_string(repository(".ci/run")).unwrap();
    assert!(ci.contains("\nexport FAIL_ON_SKIP=1\n"));

    let output = run_as_ordinary_user("FAIL_ON_SKIP=1 tests/scripts/skips");
    let stdout = String::from_utf8_lossy(&output.stdout);
    let all_failed = format!("0 passed; {} failed", TESTS.len());
    assert!(stdout.contains(&all_failed), "{stdout}");
    assert!(!output.status.success());

    let output =
        run_as_ordinary_user("FAIL_ON_SKIP=1 tests/scripts/skips tests/scripts/stack with");
    assert!(output.stdout.is_empty(), "no test runs without servers");
    assert!(!output.status.success());
}

/// Runs `TESTS` under these scripts. Panics if they try to install something or to become root.
fn run_as_ordinary_user(scripts: &str) -> Output {
    let home = tempfile::tempdir().expect("a directory can be created");
    // The scripts are copied, because those in the repository would find the servers that are
    // running for it.
    let script = format!(
        r#"mkdir -p bin tests/scripts
        cp -R "$0"/{{skips,stack,offline}} tests/scripts
        printf '#!/bin/sh\necho 1000' > bin/id
        printf '#!/bin/sh\necho "$0 $*" >> ~/tried; exit 1' | tee bin/apt-get > bin/sudo
        chmod +x bin/*
        ln -s $(type -P bash sh env flock dirname mkdir mktemp rm grep sort cut uniq) bin
        unset $(compgen -v STACK_) FAIL_ON_SKIP OFFLINE
        PATH=$PWD/bin
        {scripts} "$@""#
    );
    let output = Command::new("bash")
        .args(["-ec", &script, &repository("tests/scripts")])
        .arg(std::env::current_exe().expect("the path of this program is known"))
        .arg("--exact")
        .args(TESTS.map(|(test, _)| test))
        .current_dir(&home)
        .env("HOME", home.path())
        .env("TMPDIR", home.path())
        .output()
        .expect("bash can be started");
    assert_eq!(read_to_string(home.path().join("tried")).ok(), None);
    output
}

//! Runs the README's tour as it is written, except for the address, the key, and that it waits for
//! the index until the message is found instead of for a fixed time.

use crate::skip::require_programs;
use serde_json::Value;
use std::path::Path;
use std::process::{Command, Output};
use tokio::task::spawn_blocking;

const ADDRESS: &str = "http://127.0.0.1:8080";
const PAUSE: &str = "\nsleep 3\n";
/// Waits until the edit and the deletion have reached the index, for a minute at most.
const UNTIL_FOUND: &str = r#"
until found=$(curl -s "$API/applications/$TOKEN/messages/search?query=invioce"); [[ $SECONDS -gt 60 || $found = *looked* && $found = *'"total":1,'* ]]; do
  sleep 0.2
done
"#;
/// Sends the key with every request.
const WITH_KEY: &str = r#"curl() { command curl --header "Authorization: Bearer $KEY" "$@"; }"#;

/// Runs the tour at `base`, such as `http://127.0.0.1:8080`. Panics unless every response is as the
/// README describes it.
pub async fn run_at(base: &str, key: Option<&str>) {
    if !require_programs(&["curl:curl"]) {
        return;
    }
    let tour = read_tour();
    for replaced in [ADDRESS, PAUSE] {
        assert!(
            tour.contains(replaced),
            "the tour does not contain {replaced:?}"
        );
    }
    let is_call = |line: &&str| line.starts_with("curl ");
    let calls = tour.lines().filter(is_call).count();
    assert!(calls >= 5, "the tour has only {calls} calls of curl");

    let tour = tour.replace(ADDRESS, base).replace(PAUSE, UNTIL_FOUND);
    let (script, key) = match key {
        Some(key) => (format!("{WITH_KEY}\n{tour}"), key.to_owned()),
        None => (tour, String::new()),
    };
    let output = spawn_blocking(move || run_bash(&script, &key)).await;
    let output = output.expect("starting bash does not panic");
    let stdout = String::from_utf8(output.stdout).expect("responses are text");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success(),
        "{}\n{stdout}\n{stderr}",
        output.status
    );
    let responses: Vec<Value> = serde_json::Deserializer::from_str(&stdout)
        .into_iter()
        .collect::<Result<_, _>>()
        .unwrap_or_else(|error| panic!("{error} in {stdout}"));
    assert_eq!(responses.len(), calls, "{stdout}");
    check_responses(&responses);
}

/// Checks the results that the comments in the tour describe.
fn check_responses(responses: &[Value]) {
    for response in responses {
        let failed = !response["detail"].is_null();
        assert!(!failed, "a request of the tour failed: {response}");
    }
    let numbers = responses
        .iter()
        .filter_map(|response| response["number"].as_u64());
    let numbers: Vec<_> = numbers.collect();
    let twice = numbers.windows(2).any(|pair| pair == [2, 2]);
    assert!(
        twice,
        "repeating a request with its key must return the same number: {numbers:?}"
    );
    let list = responses
        .iter()
        .position(|response| response["data"].is_array());
    let [list, chat, ..] = &responses[list.expect("the tour lists messages")..] else {
        panic!("the tour reads the chat after the list");
    };
    assert_eq!(list["data"].as_array().map(Vec::len), Some(2), "{list}");
    assert_eq!(chat["messages_count"], 2, "{chat}");
    let last = responses.last().expect("the tour has requests");
    assert_eq!(last["total"], 1, "the search must find the message: {last}");
    let highlight = last["messages"][0]["highlight"].as_str();
    let marked = highlight.is_some_and(|html| html.contains("<em>invoice</em>"));
    assert!(marked, "{last}");
}

/// The shell code between the markers in the README.
fn read_tour() -> String {
    let readme = Path::new(env!("CARGO_MANIFEST_DIR")).join("../README.md");
    let readme = std::fs::read_to_string(readme).expect("README.md can be read");
    let (_, rest) = readme
        .split_once("<!-- tour:begin -->")
        .expect("the README has a tour");
    let (tour, _) = rest
        .split_once("<!-- tour:end -->")
        .expect("the tour has an end");
    shell_blocks(tour).concat()
}

/// The blocks of shell code in a page.
pub fn shell_blocks(page: &str) -> Vec<String> {
    let blocks = page.split("\n```sh\n").skip(1);
    let code = |block: &str| match block.split_once("\n```") {
        Some((code, _)) => format!("{code}\n"),
        None => panic!("the shell block has no end: {block}"),
    };
    blocks.map(code).collect()
}

fn run_bash(script: &str, key: &str) -> Output {
    let dir = tempfile::tempdir().expect("a directory can be created");
    Command::new("bash")
        .args(["-euo", "pipefail", "-c", script])
        .current_dir(dir.path())
        .env("no_proxy", "127.0.0.1,localhost")
        .env("KEY", key)
        .output()
        .expect("bash can be started")
}

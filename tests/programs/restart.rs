//! Clean stops and restarts, a deleted index, and a backup under load of `chat-standalone`. No
//! message is lost, no number is skipped or reused, and only one process can use the data directory
//! at a time.

use crate::standalone::backup::back_up;
use crate::under_load::{Size, StandaloneUnderLoad, judge};
use futures::{StreamExt, stream};
use serde_json::json;
use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;
use testkit::checker::{Invocation, Operation, OperationResult, Scope};
use testkit::client::Client;
use testkit::eventually::eventually;
use testkit::load::path_of;
use testkit::metrics::wait_until_idle;
use testkit::process::run;
use testkit::program::{Program, command};
use testkit::response::Response;
use testkit::seed::Seed;

const TIMEOUT: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stop_under_load_loses_nothing_and_leaves_no_gap() {
    let seed = Seed::of_this_run();
    let dir = tempfile::tempdir().unwrap();
    let size = Size {
        applications: 1,
        chats_each: 3,
        creates: 800,
    };
    let mut system = StandaloneUnderLoad::start(&dir.path().join("data"), seed, size).await;
    for stop in 1..=3 {
        system.wait_for_creates(stop * 200).await;
        system.stop().await;
        system.start_again().await;
        system.resume_clients();
    }
    let (program, client, history) = system.finish().await;
    wait_until_idle(&client, TIMEOUT).await;
    let final_state = judge(&client, &history, seed).await;
    for (scope, state) in &final_state.scopes {
        assert_eq!(state.gaps, [], "{scope}");
    }
    program.stop().await;
}

#[tokio::test]
async fn a_second_process_is_refused_and_does_not_disturb_the_first() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let program = Program::start(&data).await;
    let client = Client::new(&program.addresses).await;
    let in_use = "is in use by another chat-standalone";
    let refused = run(command(&data, &[]))
        .await
        .expect(1)
        .expect_error(&format!("the data directory {} {in_use}", data.display()))
        .expect_error("--data-dir");
    assert_eq!(refused.stdout, "");
    client.create_chat().await;
    // The operating system releases the lock when the process ends, even if it is killed.
    drop(program);
    Program::start(&data).await.stop().await;
}

#[tokio::test]
async fn a_deleted_index_is_rebuilt_while_requests_are_served() {
    const MESSAGES: u64 = 900;
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let program = Program::start(&data).await;
    let client = Client::new(&program.addresses).await;
    let messages = format!("{}/messages", client.create_chat().await);
    stream::iter(1..=MESSAGES)
        .for_each_concurrent(16, async |number| {
            let body = json!({ "content": format!("needle {number}") });
            client.post(&messages, body).await.expect(201);
        })
        .await;
    program.stop().await;
    std::fs::remove_dir_all(data.join("index")).unwrap();

    let program = Program::start(&data).await;
    let client = client.at(&program.addresses);
    // The program answers requests before its index is complete.
    let listed = client.get(&format!("{messages}?limit=1")).await.expect(200);
    assert_eq!(listed.body["data"].as_array().map(Vec::len), Some(1));
    let created = client
        .post(&messages, json!({ "content": "needle, the last" }))
        .await;
    assert_eq!(created.expect(201).number(), MESSAGES + 1);
    let search = format!("{messages}/search?query=needle");
    let all = |response: &Response| response.body["total"] == MESSAGES + 1;
    client.get_until(&search, all).await.expect(200);
    let logged_twice = |log: &String| log.matches("the index equals the store").count() == 2;
    eventually(TIMEOUT, async || program.log(), logged_twice).await;
    program.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_made_under_load_contains_every_accepted_message_and_reuses_no_number() {
    let seed = Seed::of_this_run();
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let size = Size {
        applications: 1,
        chats_each: 3,
        creates: u64::MAX,
    };
    let under_load = StandaloneUnderLoad::start(&data, seed, size).await;
    under_load.wait_for_creates(1_000).await;
    let before = under_load.writers.load.history();
    let file = dir.path().join("copy.db");
    let hint = back_up(&data, &file).await.expect(0).stdout;
    let is_helpful = hint.contains("chat.db") && hint.contains("--data-dir");
    assert!(is_helpful, "{hint}");
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    under_load.writers.load.end();
    let shared_chats = under_load.writers.load.chats.clone();
    let (program, client, history) = under_load.finish().await;
    wait_until_idle(&client, TIMEOUT).await;
    judge(&client, &history, seed).await;

    let restored = dir.path().join("restored");
    std::fs::create_dir(&restored).unwrap();
    std::fs::rename(&file, restored.join("chat.db")).unwrap();
    let copy = Program::start(&restored).await;
    let log = copy.log();
    assert!(log.contains("revoked keys and removed members"), "{log}");
    let client = client.at(&copy.addresses);
    check_that_copy_contains_creates(&client, &before).await;
    for (scope, highest) in highest_numbers(&history) {
        // Chats that clients created may be newer than the copy, or deleted in it.
        if scope.chat.is_some() && !shared_chats.contains(&scope) {
            continue;
        }
        let list = path_of(&scope, None);
        let field = if scope.chat.is_some() {
            "content"
        } else {
            "name"
        };
        let created = client
            .post(&list, json!({ field: "after the copy" }))
            .await
            .expect(201);
        let number = created.number();
        assert!(number > highest, "{scope}: {number} follows {highest}");
        let skipped = client.get(&path_of(&scope, Some(number - 1))).await;
        assert_eq!(
            skipped.expect_problem(404, "never-stored").body["cause"],
            "block_lost"
        );
        if scope.chat.is_some() {
            let rows = client.list(&format!("{list}?limit=200")).await.len();
            let chat = client
                .get(list.trim_end_matches("/messages"))
                .await
                .expect(200);
            assert_eq!(chat.body["messages_count"], rows, "{scope}");
        }
    }
    copy.stop().await;
    program.stop().await;
}

/// Every accepted create must be in the copy, or deleted.
async fn check_that_copy_contains_creates(client: &Client, history: &[Operation]) {
    let created = history
        .iter()
        .filter_map(|op| match (&op.invocation, &op.result) {
            (Invocation::Create { .. }, OperationResult::Ok { number, id, .. }) => {
                Some((&op.scope, *number, id))
            }
            _ => None,
        });
    let mut responses = stream::iter(created)
        .map(async |(scope, number, id)| (id, client.get(&path_of(scope, Some(number))).await))
        .buffer_unordered(16);
    let mut found = 0;
    while let Some((id, response)) = responses.next().await {
        if response.status != 410 {
            assert_eq!(response.expect(200).id(), id);
            found += 1;
        }
    }
    assert!(found >= 500, "only {found} messages are in the copy");
}

/// The highest number of an accepted create in each scope.
fn highest_numbers(history: &[Operation]) -> BTreeMap<Scope, u64> {
    let mut highest = BTreeMap::new();
    for op in history {
        if let (Invocation::Create { .. }, OperationResult::Ok { number, .. }) =
            (&op.invocation, &op.result)
        {
            let last = highest.entry(op.scope.clone()).or_insert(*number);
            *last = (*last).max(*number);
        }
    }
    highest
}

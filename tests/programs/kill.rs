//! Kills `chat-standalone` repeatedly with `kill -9` under load. At the end, the checker verifies
//! the recorded history.

use crate::under_load::{CLIENTS, Size, StandaloneUnderLoad, judge, summary};
use futures::{StreamExt, stream};
use rand::RngExt;
use rand::rngs::SmallRng;
use serde_json::Value;
use std::time::{Duration, Instant};
use testkit::checker::{FinalState, Invocation, Operation, Scope};
use testkit::client::Client;
use testkit::load::{parent_of, path_of};
use testkit::metrics::wait_until_idle;
use testkit::seed::Seed;

const TIMEOUT: Duration = Duration::from_secs(60);
/// How many searches run at the same time.
const CONCURRENCY: usize = 16;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn kills_under_load_break_no_promise() {
    kill_under_load(1_200, 5).await;
}

/// Returns how many messages of deleted chats were searched for at the end.
#[expect(
    clippy::print_stdout,
    reason = "people read how far a long test has come"
)]
pub(crate) async fn kill_under_load(creates: u64, min_kills: u64) -> usize {
    let seed = Seed::of_this_run();
    let mut rng = seed.rng(u64::from(CLIENTS));
    let dir = tempfile::tempdir().expect("a directory can be made");
    let size = Size {
        applications: 2,
        chats_each: 5,
        creates,
    };
    let started = Instant::now();
    let mut system = StandaloneUnderLoad::start(&dir.path().join("data"), seed, size).await;
    system.writers.add_users(seed).await;
    let mut kills = 0;
    while kills < min_kills {
        let next = (kills + 1) * creates / (min_kills + 1) + rng.random_range(0..100);
        system.wait_for_creates(next).await;
        system.kill();
        kills += 1;
        // Sometimes the program is killed again while it recovers, or right after that.
        if rng.random_bool(0.25) {
            system
                .start_and_kill(Duration::from_millis(rng.random_range(0..400)))
                .await;
            kills += 1;
        }
        system.start_again().await;
        if rng.random_bool(0.25) {
            system.kill();
            kills += 1;
            system.start_again().await;
        }
        system.resume_clients();
    }
    let (mut program, client, history) = system.finish().await;
    println!(
        "{kills} kills in {:?}: {}",
        started.elapsed(),
        summary(&history)
    );

    // No client writes any more, so a restart can explain every missing number.
    program.kill();
    let program = testkit::program::Program::start(&dir.path().join("data")).await;
    let client = client.at(&program.addresses);
    wait_until_idle(&client, TIMEOUT).await;
    let final_state = judge(&client, &history, seed).await;
    check_that_lists_are_complete(&client, &final_state).await;
    check_that_stored_messages_are_found(&client, &final_state, &mut rng).await;
    let searched = check_that_deleted_chats_are_not_found(&client, &history, &final_state).await;
    println!("checked after {:?}", started.elapsed());
    program.stop().await;
    searched
}

/// A reader that follows `complete_through` must get past every gap, up to the last message.
async fn check_that_lists_are_complete(client: &Client, final_state: &FinalState) {
    let scopes = final_state.scopes.iter();
    for (scope, chat) in scopes.filter(|(scope, _)| scope.chat.is_some()) {
        let mut after = 0;
        while chat.rows.keys().any(|number| *number > after) {
            let path = format!("{}?after={after}&limit=200", path_of(scope, None));
            let page = client.get(&path).await.expect(200);
            let complete = page.body["complete_through"].as_u64().unwrap_or(0);
            assert!(complete > after, "{scope} is complete only up to {after}");
            after = complete;
        }
    }
}

/// The first word of a message is in no other message, so a search for it must find exactly one.
pub(crate) async fn check_that_stored_messages_are_found(
    client: &Client,
    final_state: &FinalState,
    rng: &mut SmallRng,
) {
    let chats: Vec<_> = final_state
        .scopes
        .iter()
        .filter(|(scope, state)| scope.chat.is_some() && !state.rows.is_empty())
        .collect();
    let samples: Vec<_> = (0..200)
        .map(|_| {
            let (scope, chat) = chats[rng.random_range(0..chats.len())];
            let row = chat.rows.iter().nth(rng.random_range(0..chat.rows.len()));
            (scope, row.expect("the index is below the number of rows"))
        })
        .collect();
    stream::iter(samples)
        .for_each_concurrent(CONCURRENCY, async |(scope, (number, row))| {
            let found = search(client, scope, &row.content).await;
            assert_eq!(found["total"], 1, "{:?}: {found}", row.content);
            assert_eq!(found["messages"][0]["number"], *number, "{found}");
        })
        .await;
}

/// No message of a deleted chat may be found, or be counted in `total`. Returns the number of
/// searches.
pub(crate) async fn check_that_deleted_chats_are_not_found(
    client: &Client,
    history: &[Operation],
    final_state: &FinalState,
) -> usize {
    let of_deleted = history.iter().filter_map(|op| match &op.invocation {
        Invocation::Create { content, .. } if final_state.scopes[&op.scope].deleted => {
            Some((&op.scope, content))
        }
        _ => None,
    });
    let of_deleted: Vec<_> = of_deleted.take(100).collect();
    let searched = of_deleted.len();
    stream::iter(of_deleted)
        .for_each_concurrent(CONCURRENCY, async |(scope, content)| {
            let found = search(client, scope, content).await;
            assert_eq!(found["total"], 0, "{scope} is deleted: {found}");
        })
        .await;
    searched
}

/// Searches the whole application for the first word of a text.
async fn search(client: &Client, scope: &Scope, text: &str) -> Value {
    let word = text.split(' ').next().unwrap_or_default();
    let everywhere = Scope {
        chat: None,
        ..scope.clone()
    };
    let path = format!(
        "{}/messages/search?query=%22{word}%22",
        parent_of(&everywhere)
    );
    client.read(&path).await.expect(200).body
}

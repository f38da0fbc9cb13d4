//! `persist::store` bisects a batch to find refused commands, retries after conflicts, and resolves
//! commits whose outcome is unknown.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use super::memory_rows::{ApplyOutcome, MemoryRows, REFUSED_CONTENT};
use model::command::{Command, Queue};
use model::error::Error;
use model::rows::CommandOutcome;
use model::testing::text_message;
use model::{AppId, ChatKey, Millis, Number, Uid};
use ops::persist::{CommandResult, store};
use proptest::prelude::*;

const APP: i64 = 7;

fn rows() -> MemoryRows {
    MemoryRows::with_application(AppId::from_stored(APP))
}

fn create_message(n: u64, text: &str) -> Command {
    let chat = ChatKey {
        app: AppId::from_stored(APP),
        number: Number::new(1).unwrap(),
    };
    let key = chat.message(Number::new(n).unwrap());
    let uid = Uid::from_digest(u128::from(n).to_be_bytes());
    Command::CreateMessage(text_message(key, uid, text, Millis::new(0)))
}

fn batch(size: u64, refused: &[usize]) -> Vec<Command> {
    (1..=size)
        .map(|n| create_message(n, "text"))
        .enumerate()
        .map(|(place, command)| {
            if refused.contains(&place) {
                create_message(place as u64 + 1, REFUSED_CONTENT)
            } else {
                command
            }
        })
        .collect()
}

fn is_done(result: &CommandResult, expected: CommandOutcome) -> bool {
    matches!(result, CommandResult::Done(outcome) if *outcome == expected)
}

fn unknown() -> Error {
    Error::OutcomeUnknown {
        number: None,
        uid: None,
    }
}

fn unavailable() -> Error {
    Error::unavailable("database", "connection refused")
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    #[test]
    fn refused_commands_are_found_and_all_others_are_stored(
        refused in prop_oneof![Just(1), Just(2), Just(7)]
            .prop_flat_map(|count| prop::sample::subsequence((0..1_000).collect::<Vec<usize>>(), count)),
    ) {
        let rows = rows();
        let commands = batch(1_000, &refused);
        let (results, index) = futures::executor::block_on(store(&rows, Queue::Messages, &commands));
        for (place, result) in results.iter().enumerate() {
            if refused.contains(&place) {
prop_assert!(matches!(result, CommandResult::Refused(why) if why.contains("refused")))
} else {
prop_assert!(is_done(result, CommandOutcome::New), "{place}: {result:?}")
}
        }
        prop_assert_eq!(rows.messages().len(), 1_000 - refused.len());
        prop_assert_eq!(index.len(), 1_000 - refused.len());
        prop_assert!(rows.counts_are_exact());
        // Bisecting 1,000 commands takes ten levels, each with at most two transactions per refused
        // command.
        let max_transactions = 1 + 2 * 10 * refused.len();
        prop_assert!(rows.transactions() <= max_transactions, "{}", rows.transactions());
    }
}

#[tokio::test]
async fn a_batch_of_only_refused_commands_ends() {
    let rows = rows();
    let all: Vec<usize> = (0..16).collect();
    let (results, index) = store(&rows, Queue::Messages, &batch(16, &all)).await;
    assert!(
        results
            .iter()
            .all(|result| matches!(result, CommandResult::Refused(_)))
    );
    assert_eq!(index, []);
    assert_eq!(rows.transactions(), 31);
}

#[tokio::test]
async fn an_empty_batch_has_no_results() {
    let rows = rows();
    let (results, index) = store(&rows, Queue::Messages, &[]).await;
    assert!(results.is_empty() && index.is_empty());
}

#[tokio::test]
async fn conflicts_and_locks_are_retried() {
    let busy = || ApplyOutcome::Fails(Error::Busy("locked".into()));
    let rows = rows().with_outcomes([
        ApplyOutcome::Fails(Error::Conflict),
        busy(),
        ApplyOutcome::Fails(Error::Conflict),
    ]);
    let (results, index) = store(&rows, Queue::Messages, &batch(3, &[])).await;
    assert!(
        results
            .iter()
            .all(|result| is_done(result, CommandOutcome::New))
    );
    assert_eq!(index.len(), 3);
    assert_eq!(rows.transactions(), 4);
}

#[tokio::test]
async fn lasting_conflicts_are_returned_as_busy() {
    let rows = rows().with_outcomes((0..100).map(|_| ApplyOutcome::Fails(Error::Conflict)));
    let (results, index) = store(&rows, Queue::Messages, &batch(3, &[])).await;
    let busy = |result: &CommandResult| matches!(result, CommandResult::NotDone(Error::Busy(_)));
    assert!(results.iter().all(busy), "{results:?}");
    assert_eq!(index, []);
    assert!(rows.transactions() < 20);
}

#[tokio::test]
async fn a_commit_without_a_reply_is_detected_and_not_repeated() {
    let rows = rows().with_outcomes([ApplyOutcome::CommitsWithoutReply]);
    let (results, index) = store(&rows, Queue::Messages, &batch(3, &[])).await;
    assert!(
        results
            .iter()
            .all(|result| is_done(result, CommandOutcome::Same)),
        "{results:?}"
    );
    assert_eq!(
        index.len(),
        3,
        "the rows are indexed, because the first attempt may not have done it"
    );
    assert_eq!(rows.messages().len(), 3);
    assert!(rows.counts_are_exact());
}

#[tokio::test]
async fn a_commit_that_did_not_happen_is_repeated() {
    let rows = rows().with_outcomes([ApplyOutcome::Fails(unknown())]);
    let (results, _) = store(&rows, Queue::Messages, &batch(3, &[])).await;
    assert!(
        results
            .iter()
            .all(|result| is_done(result, CommandOutcome::New)),
        "{results:?}"
    );
    assert!(rows.counts_are_exact());
}

#[tokio::test]
async fn an_unknown_commit_stays_unknown_while_the_store_is_unavailable() {
    let rows = rows().with_outcomes([
        ApplyOutcome::CommitsWithoutReply,
        ApplyOutcome::Fails(unavailable()),
    ]);
    let (results, _) = store(&rows, Queue::Messages, &batch(3, &[])).await;
    let is_unknown = |result: &CommandResult| {
        matches!(result, CommandResult::NotDone(Error::OutcomeUnknown { .. }))
    };
    assert!(results.iter().all(is_unknown), "{results:?}");
}

fn unknown_error() -> ApplyOutcome {
    ApplyOutcome::Fails(Error::internal("an unknown error"))
}

#[tokio::test]
async fn an_unknown_error_is_narrowed_down_to_the_command_that_causes_it() {
    let rows = rows().with_outcomes([
        unknown_error(), // the whole batch
        unknown_error(), // its first half
        ApplyOutcome::Normal,
        unknown_error(), // the first command
        ApplyOutcome::Normal,
        unknown_error(), // the first command again
    ]);
    let (results, index) = store(&rows, Queue::Messages, &batch(4, &[])).await;
    assert!(matches!(&results[0], CommandResult::Failed(why) if why.contains("an unknown error")));
    assert!(
        results[1..]
            .iter()
            .all(|result| is_done(result, CommandOutcome::New)),
        "{results:?}"
    );
    assert_eq!(index.len(), 3);
}

#[tokio::test]
async fn a_temporary_failure_is_not_attributed_to_a_command() {
    // The store works again before the second command is tried alone.
    let recovering_rows = || rows().with_outcomes([unknown_error(), unknown_error()]);
    let (results, index) = store(&recovering_rows(), Queue::Messages, &batch(2, &[])).await;
    assert!(
        results
            .iter()
            .all(|result| is_done(result, CommandOutcome::New)),
        "{results:?}"
    );
    assert_eq!(index.len(), 2);
    // It fails again as soon as the second command is stored.
    let outcomes = [unknown_error(), unknown_error(), ApplyOutcome::Normal];
    let rows = rows().with_outcomes(outcomes.into_iter().chain((0..9).map(|_| unknown_error())));
    let (results, _) = store(&rows, Queue::Messages, &batch(2, &[])).await;
    assert!(matches!(
        results[0],
        CommandResult::NotDone(Error::Internal(_))
    ));
}

#[tokio::test]
async fn commands_that_all_fail_alone_are_retried_later() {
    let rows = rows().with_outcomes((0..100).map(|_| unknown_error()));
    let (results, _) = store(&rows, Queue::Messages, &batch(8, &[])).await;
    let not_done =
        |result: &CommandResult| matches!(result, CommandResult::NotDone(Error::Internal(_)));
    assert!(results.iter().all(not_done), "{results:?}");
}

#[tokio::test]
async fn a_lasting_lock_delays_only_its_own_command() {
    // Nine attempts of the whole batch, then of its halves, its quarters and its last two commands.
    let locked = || ApplyOutcome::Fails(Error::Busy("locked".into()));
    let outcomes = (0..9).map(|_| locked()).chain([
        ApplyOutcome::Normal,
        locked(),
        ApplyOutcome::Normal,
        locked(),
        ApplyOutcome::Normal,
        locked(),
    ]);
    let rows = rows().with_outcomes(outcomes);
    let (results, _) = store(&rows, Queue::Messages, &batch(8, &[])).await;
    assert!(
        results[..7]
            .iter()
            .all(|result| is_done(result, CommandOutcome::New)),
        "{results:?}"
    );
    assert!(matches!(results[7], CommandResult::NotDone(Error::Busy(_))));
}

#[tokio::test]
async fn an_unavailable_store_is_called_once() {
    let rows = rows().with_outcomes([ApplyOutcome::Fails(unavailable())]);
    let (results, index) = store(&rows, Queue::Messages, &batch(3, &[])).await;
    let unavailable = |result: &CommandResult| {
        matches!(result, CommandResult::NotDone(Error::Unavailable { .. }))
    };
    assert!(results.iter().all(unavailable), "{results:?}");
    assert_eq!(index, []);
    assert_eq!(rows.transactions(), 1);
}

#[tokio::test]
async fn commands_committed_before_the_store_fails_are_done() {
    let refused = Error::Refused("a value".into());
    let rows = rows().with_outcomes([
        ApplyOutcome::Fails(refused),
        ApplyOutcome::Normal,
        ApplyOutcome::Fails(unavailable()),
    ]);
    let (results, index) = store(&rows, Queue::Messages, &batch(4, &[])).await;
    assert!(
        results[..2]
            .iter()
            .all(|result| is_done(result, CommandOutcome::New)),
        "{results:?}"
    );
    let unavailable = |result: &CommandResult| {
        matches!(result, CommandResult::NotDone(Error::Unavailable { .. }))
    };
    assert!(results[2..].iter().all(unavailable), "{results:?}");
    assert_eq!(index.len(), 2);
}

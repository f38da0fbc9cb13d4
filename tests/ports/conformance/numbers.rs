//! Conformance tests for every implementation of `Numbers`, one function per promise.
//!
//! Each test takes `open`, which opens the numbers of another process on the same store. If
//! processes share their numbers, `open` may return the same instance every time.

use super::fixture::{NOW, TIMEOUT, new_uid, number};
use futures::future::join_all;
use model::{AppId, ChatKey, Fingerprint, Scope, State};
use ports::{IdempotencyClaim, NumberGrant, Numbers};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

type Open = Box<dyn Fn() -> Arc<dyn Numbers> + Send + Sync>;

fn new_app() -> AppId {
    AppId::from_random(rand::random())
}

fn new_chat() -> ChatKey {
    new_app().chat(number(1))
}

fn new_claim() -> IdempotencyClaim {
    IdempotencyClaim {
        uid: new_uid(),
        fingerprint: Fingerprint::of(&[b"body"]),
        now: NOW,
    }
}

async fn take(numbers: &dyn Numbers, scope: Scope) -> u64 {
    match numbers.take(scope, None).await {
        Ok(NumberGrant::Given(number)) => number.get(),
        other => panic!("a number is given: {other:?}"),
    }
}

async fn take_claimed(numbers: &dyn Numbers, scope: Scope, claim: IdempotencyClaim) -> NumberGrant {
    let taken = numbers.take(scope, Some(claim)).await;
    taken.expect("a claim is answered")
}

async fn is_claimed(numbers: &dyn Numbers, scope: Scope, claim: IdempotencyClaim) -> bool {
    let claimed = numbers.is_claimed(scope, claim.uid).await;
    claimed.expect("is_claimed")
}

async fn last_assigned(numbers: &dyn Numbers, scope: Scope) -> u64 {
    let last = numbers.last_assigned(scope).await.expect("last_assigned");
    let other = Scope::Chats(model::AppId::from_random(rand::random()));
    let both = numbers.last_assigned_in(&[other, scope]).await;
    let both = both.expect("last_assigned_in");
    assert_eq!((both[0].unwrap_or(0), both[1].unwrap_or(last)), (0, last));
    last
}

/// The same claim, made so much later by the caller's clock that the first one is no longer in
/// flight.
fn much_later(claim: IdempotencyClaim) -> IdempotencyClaim {
    let later = i64::try_from(TIMEOUT.as_millis()).expect("a minute fits");
    IdempotencyClaim {
        now: claim.now.plus(later),
        ..claim
    }
}

/// Repeats `take` with this claim until the answer is no longer `InFlight`. This works whether the
/// adapter uses the caller's clock or one of its own.
async fn take_once_not_in_flight(
    numbers: &dyn Numbers,
    scope: Scope,
    claim: IdempotencyClaim,
) -> NumberGrant {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let taken = take_claimed(numbers, scope, claim).await;
        if !matches!(taken, NumberGrant::InFlight { .. }) {
            return taken;
        }
        assert!(
            Instant::now() < deadline,
            "it is still in flight: {taken:?}"
        );
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

// ----------------------------------------------------------------------------------------- numbers

pub(crate) async fn numbers_start_at_one_and_have_no_gaps(open: Open) {
    let numbers = open();
    let scope = Scope::Chats(new_app());
    for expected in 1..=100 {
        assert_eq!(take(&*numbers, scope).await, expected);
    }
}

pub(crate) async fn concurrent_callers_get_unique_and_rising_numbers(open: Open) {
    const CALLERS: u64 = 64;
    const EACH: u64 = 25;
    let numbers = open();
    let scope = Scope::Chats(new_app());
    let highest = Arc::new(AtomicU64::new(0));
    let callers = (0..CALLERS).map(|_| {
        let (numbers, highest) = (numbers.clone(), highest.clone());
        tokio::spawn(async move {
            let mut taken = Vec::new();
            for _ in 0..EACH {
                // Every number returned to any task before this request starts must be lower than
                // this request's number.
                let before = highest.load(Ordering::SeqCst);
                let number = take(&*numbers, scope).await;
                assert!(number > before, "{number} after {before}");
                highest.fetch_max(number, Ordering::SeqCst);
                taken.push(number);
            }
            taken
        })
    });
    let taken = join_all(callers).await;
    let mut all: Vec<u64> = taken
        .into_iter()
        .flat_map(|taken| taken.expect("numbers rise"))
        .collect();
    all.sort_unstable();
    assert_eq!(all, (1..=CALLERS * EACH).collect::<Vec<_>>());
}

pub(crate) async fn each_scope_has_its_own_numbers(open: Open) {
    let numbers = open();
    let chat = new_chat();
    numbers.mark(chat, State::Live).await;
    let scopes = [
        Scope::Chats(chat.app),
        Scope::Messages(chat),
        Scope::Revs(chat),
        Scope::Chats(new_app()),
    ];
    for scope in scopes {
        assert_eq!(take(&*numbers, scope).await, 1);
        assert_eq!(take(&*numbers, scope).await, 2);
    }
}

pub(crate) async fn an_aborted_call_loses_at_most_its_own_number(open: Open) {
    let numbers = open();
    let scope = Scope::Chats(new_app());
    let mut last = 0;
    for round in 0..40 {
        let aborted = tokio::spawn({
            let numbers = numbers.clone();
            async move { numbers.take(scope, None).await }
        });
        for _ in 0..round % 5 {
            tokio::task::yield_now().await;
        }
        aborted.abort();
        let _ = aborted.await;
        let next = take(&*numbers, scope).await;
        assert!(next > last, "{next} after {last}");
        last = next;
    }
}

pub(crate) async fn the_last_number_given_is_known(open: Open) {
    let numbers = open();
    let scope = Scope::Chats(new_app());
    assert_eq!(last_assigned(&*numbers, scope).await, 0);
    for _ in 0..7 {
        let number = take(&*numbers, scope).await;
        assert_eq!(last_assigned(&*numbers, scope).await, number);
    }
}

// --------------------------------------------------------------------------------------- existence

pub(crate) async fn a_chat_gives_numbers_only_after_it_is_marked_as_live(open: Open) {
    let numbers = open();
    let chat = new_chat();
    for scope in [Scope::Messages(chat), Scope::Revs(chat)] {
        let taken = numbers.take(scope, None).await.expect("take");
        assert_eq!(taken, NumberGrant::UnknownChat);
    }
    assert_eq!(last_assigned(&*numbers, Scope::Messages(chat)).await, 0);
    numbers.mark(chat, State::Live).await;
    numbers.mark(chat, State::Live).await;
    assert_eq!(take(&*numbers, Scope::Messages(chat)).await, 1);
    assert_eq!(take(&*numbers, Scope::Revs(chat)).await, 1);
}

pub(crate) async fn a_deleted_chat_stays_deleted(open: Open) {
    let numbers = open();
    let (used, unused) = (new_chat(), new_chat());
    numbers.mark(used, State::Live).await;
    take(&*numbers, Scope::Messages(used)).await;
    for chat in [used, unused] {
        numbers.mark(chat, State::Deleted).await;
        numbers.mark(chat, State::Live).await;
        for scope in [Scope::Messages(chat), Scope::Revs(chat)] {
            let taken = numbers.take(scope, Some(new_claim())).await.expect("take");
            assert_eq!(taken, NumberGrant::Gone);
        }
    }
}

pub(crate) async fn a_chat_whose_deletion_has_begun_is_looked_up_again(open: Open) {
    let numbers = open();
    let chat = new_chat();
    let scope = Scope::Messages(chat);
    numbers.mark(chat, State::Live).await;
    take(&*numbers, scope).await;
    numbers.begin_deletion(chat).await.expect("begin_deletion");
    let taken = numbers.take(scope, None).await.expect("take");
    assert_eq!(taken, NumberGrant::UnknownChat);
    numbers.mark(chat, State::Live).await;
    take(&*numbers, scope).await;
    numbers.mark(chat, State::Deleted).await;
    numbers.begin_deletion(chat).await.expect("begin_deletion");
    let taken = numbers.take(scope, None).await.expect("take");
    assert_eq!(taken, NumberGrant::Gone);
}

/// For adapters that remember which chats are live.
pub(crate) async fn during_a_deletion_a_chat_counts_as_live_for_one_second(open: Open) {
    let numbers = open();
    let chat = new_chat();
    let scope = Scope::Messages(chat);
    numbers.begin_deletion(chat).await.expect("begin_deletion");
    numbers.mark(chat, State::Live).await;
    take(&*numbers, scope).await;
    let deadline = Instant::now() + TIMEOUT;
    while numbers.take(scope, None).await.expect("take") != NumberGrant::UnknownChat {
        assert!(Instant::now() < deadline, "the chat is not looked up again");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

// ------------------------------------------------------------------------------------------ claims

pub(crate) async fn a_claim_is_in_flight_then_unsettled_then_replayed(open: Open) {
    let numbers = open();
    let (scope, claim) = (Scope::Chats(new_app()), new_claim());
    assert!(!is_claimed(&*numbers, scope, claim).await);
    let NumberGrant::Given(number) = take_claimed(&*numbers, scope, claim).await else {
        panic!("a new claim gets a number");
    };
    assert!(is_claimed(&*numbers, scope, claim).await);
    let repeated = take_claimed(&*numbers, scope, claim).await;
    let NumberGrant::InFlight { retry_after_ms } = repeated else {
        panic!("its publish may still be in progress: {repeated:?}");
    };
    assert!(retry_after_ms > 0);
    let late = much_later(claim);
    let taken = take_once_not_in_flight(&*numbers, scope, late).await;
    assert_eq!(taken, NumberGrant::Unsettled(number));
    // The caller that got `Unsettled` publishes again now; other callers have to wait for it.
    let taken = take_claimed(&*numbers, scope, late).await;
    assert!(matches!(taken, NumberGrant::InFlight { .. }), "{taken:?}");
    numbers.settle(scope, claim.uid, number);
    for claim in [claim, late, much_later(late)] {
        let taken = take_once_not_in_flight(&*numbers, scope, claim).await;
        assert_eq!(taken, NumberGrant::Replay(number));
    }
    assert!(is_claimed(&*numbers, scope, claim).await);
    assert_eq!(
        last_assigned(&*numbers, scope).await,
        number.get(),
        "one number for one claim"
    );
}

pub(crate) async fn a_claim_for_another_request_is_a_mismatch(open: Open) {
    let numbers = open();
    let (scope, claim) = (Scope::Chats(new_app()), new_claim());
    take_claimed(&*numbers, scope, claim).await;
    let other = IdempotencyClaim {
        fingerprint: Fingerprint::of(&[b"other body"]),
        ..claim
    };
    for other in [other, much_later(other)] {
        let taken = take_claimed(&*numbers, scope, other).await;
        assert_eq!(taken, NumberGrant::Mismatch);
    }
    numbers.settle(scope, claim.uid, number(1));
    take_once_not_in_flight(&*numbers, scope, claim).await;
    let taken = take_claimed(&*numbers, scope, other).await;
    assert_eq!(taken, NumberGrant::Mismatch);
}

pub(crate) async fn a_claim_made_concurrently_gets_one_number(open: Open) {
    let numbers = open();
    let (scope, claim) = (Scope::Chats(new_app()), new_claim());
    let callers = (0..32).map(|_| {
        let numbers = numbers.clone();
        tokio::spawn(async move { take_claimed(&*numbers, scope, claim).await })
    });
    let taken = join_all(callers).await;
    let given: Vec<NumberGrant> = taken
        .into_iter()
        .map(|taken| taken.expect("no caller panics"))
        .filter(|taken| !matches!(taken, NumberGrant::InFlight { .. }))
        .collect();
    assert_eq!(given, [NumberGrant::Given(number(1))]);
}

pub(crate) async fn a_claim_that_got_no_number_can_be_repeated_immediately(open: Open) {
    let numbers = open();
    let (chat, claim) = (new_chat(), new_claim());
    let scope = Scope::Messages(chat);
    let taken = take_claimed(&*numbers, scope, claim).await;
    assert_eq!(taken, NumberGrant::UnknownChat);
    assert!(!is_claimed(&*numbers, scope, claim).await);
    numbers.mark(chat, State::Live).await;
    let taken = take_claimed(&*numbers, scope, claim).await;
    assert_eq!(taken, NumberGrant::Given(number(1)));
}

pub(crate) async fn a_released_claim_gets_its_number_again_immediately(open: Open) {
    let numbers = open();
    let (scope, claim) = (Scope::Chats(new_app()), new_claim());
    let given = take_claimed(&*numbers, scope, claim).await;
    assert_eq!(given, NumberGrant::Given(number(1)));
    for _ in 0..3 {
        numbers.release(scope, claim.uid, number(1)).await;
        let repeated = take_claimed(&*numbers, scope, claim).await;
        assert_eq!(repeated, NumberGrant::Unsettled(number(1)));
        // The claim is in flight again.
        let concurrent = take_claimed(&*numbers, scope, claim).await;
        assert!(
            matches!(concurrent, NumberGrant::InFlight { .. }),
            "{concurrent:?}"
        );
    }
    // The first request was confirmed, but was too slow to settle the claim before another one took
    // it over.
    numbers.settle(scope, claim.uid, number(1));
    let replay = take_once_not_in_flight(&*numbers, scope, claim).await;
    assert_eq!(replay, NumberGrant::Replay(number(1)));
    numbers.release(scope, claim.uid, number(1)).await;
    let replay = take_claimed(&*numbers, scope, claim).await;
    assert_eq!(replay, NumberGrant::Replay(number(1)));
}

pub(crate) async fn closing_waits_until_claims_are_settled(open: Open) {
    let numbers = open();
    let (scope, claim) = (Scope::Chats(new_app()), new_claim());
    take_claimed(&*numbers, scope, claim).await;
    numbers.settle(scope, claim.uid, number(1));
    numbers.close().await.expect("close");
    let replay = take_claimed(&*numbers, scope, claim).await;
    assert_eq!(replay, NumberGrant::Replay(number(1)));
}

/// As if the claim had been lost after its request took number 2, and a repetition had then taken
/// number 1.
pub(crate) async fn a_publish_under_another_number_does_not_settle_a_claim(open: Open) {
    let numbers = open();
    let (scope, claim) = (Scope::Chats(new_app()), new_claim());
    let given = take_claimed(&*numbers, scope, claim).await;
    assert_eq!(given, NumberGrant::Given(number(1)));
    numbers.settle(scope, claim.uid, number(2));
    numbers.release(scope, claim.uid, number(2)).await;
    numbers.close().await.expect("close");
    let repeated = take_claimed(&*numbers, scope, claim).await;
    assert!(
        matches!(repeated, NumberGrant::InFlight { .. }),
        "{repeated:?}"
    );
}

pub(crate) async fn settling_an_unknown_claim_changes_nothing(open: Open) {
    let numbers = open();
    let (scope, claim) = (Scope::Chats(new_app()), new_claim());
    numbers.settle(scope, claim.uid, number(1));
    numbers.close().await.expect("close");
    let taken = take_claimed(&*numbers, scope, claim).await;
    assert_eq!(taken, NumberGrant::Given(number(1)));
}

// ---------------------------------------------------------------------------------------- restarts

pub(crate) async fn a_killed_process_leaves_gaps_but_no_number_is_given_twice(open: Open) {
    let scope = Scope::Chats(new_app());
    let mut last = 0;
    for process in 1..=5 {
        let numbers = open();
        // Before this process has given a number, `last_assigned` may be only an upper bound.
        assert!(last_assigned(&*numbers, scope).await >= last);
        for _ in 0..process * 3 {
            let number = take(&*numbers, scope).await;
            assert!(number > last, "{number} after {last}");
            last = number;
        }
        drop(numbers);
    }
}

pub(crate) async fn a_process_that_closes_cleanly_leaves_no_gap(open: Open) {
    let (scope, other) = (Scope::Chats(new_app()), Scope::Chats(new_app()));
    let mut expected = 1;
    for process in 1..=5 {
        let numbers = open();
        for _ in 0..process * 3 {
            assert_eq!(take(&*numbers, scope).await, expected);
            expected += 1;
        }
        assert_eq!(take(&*numbers, other).await, process);
        numbers.close().await.expect("close");
    }
}

pub(crate) async fn a_process_that_gave_no_number_changes_nothing_when_it_closes(open: Open) {
    let scope = Scope::Chats(new_app());
    let first = open();
    take(&*first, scope).await;
    first.close().await.expect("close");
    let idle = open();
    assert_eq!(last_assigned(&*idle, scope).await, 1);
    idle.close().await.expect("close");
    assert_eq!(take(&*open(), scope).await, 2);
}

pub(crate) async fn a_number_taken_while_closing_is_not_given_again(open: Open) {
    let scope = Scope::Chats(new_app());
    let mut all = Vec::new();
    for _ in 0..10 {
        let numbers = open();
        let callers: Vec<_> = (0..4)
            .map(|_| {
                let numbers = numbers.clone();
                tokio::spawn(async move {
                    let mut taken = Vec::new();
                    for _ in 0..20 {
                        taken.push(take(&*numbers, scope).await);
                        tokio::task::yield_now().await;
                    }
                    taken
                })
            })
            .collect();
        for _ in 0..20 {
            tokio::task::yield_now().await;
        }
        numbers.close().await.expect("close");
        for taken in join_all(callers).await {
            all.extend(taken.expect("numbers are given"));
        }
    }
    let count = all.len();
    all.sort_unstable();
    all.dedup();
    assert_eq!((count, all.len()), (800, 800), "a number was given twice");
}

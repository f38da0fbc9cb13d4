//! Tests of a pool with several requesters.

use super::*;
use crate::Work;
use futures::future::BoxFuture;
use futures::{FutureExt, poll};
use model::{AppId, UserId};

const KIND: PoolKind = PoolKind::Searches;
const TIMEOUT: Duration = Duration::from_secs(5);

fn user(app: i64, name: &str) -> Requester {
    Requester::of(AppId::from_stored(app), Some(UserId::of("", name)))
}

fn take_all(pool: &Pool, requester: Requester) -> Vec<Permit> {
    std::iter::from_fn(|| pool.try_acquire_for(requester, 1).ok()).collect()
}

/// Begins to wait for a permit.
async fn wait(pool: &Pool, work: Work) -> BoxFuture<'_, Result<Permit>> {
    let mut waiting = work.run(pool.acquire(TIMEOUT)).boxed();
    assert!(poll!(&mut waiting).is_pending());
    waiting
}

#[test]
fn the_error_says_whether_the_requester_or_others_have_too_much() {
    let pool = Pool::new(KIND, 3);
    let refusal = |requester| pool.try_acquire_for(requester, 1).err().map(|it| it.kind());
    let _first = take_all(&pool, user(1, "mallory"));
    assert_eq!(refusal(user(1, "mallory")), Some("share_exceeded"));
    assert_eq!([user(1, "ada"), user(2, "ada")].map(refusal), [None, None]);
    let _rest = take_all(&pool, Requester::SYSTEM);
    assert_eq!(refusal(user(2, "ada")), Some("busy"));
}

#[test]
fn nothing_is_kept_about_a_requester_that_has_returned_everything() {
    let pool = Pool::new(KIND, 100);
    let mut permit = pool.try_acquire_for(user(1, "ada"), 0).unwrap();
    permit.grow(50).unwrap();
    assert!(permit.grow(50).is_err());
    drop((permit, pool.overdraw(user(2, "bob"), 1_000)));
    let accounts = &pool.0.lock().accounts;
    let kept = [accounts.all, accounts.groups.len(), accounts.members.len()];
    assert_eq!(kept, [0, 0, 0]);
}

#[tokio::test]
async fn a_newcomer_waits_for_one_turn_of_a_requester_with_a_long_queue() {
    let pool = Pool::new(KIND, 1);
    let (mallory, ada) = (user(1, "mallory"), user(2, "ada"));
    let running = take_all(&pool, mallory);
    let mut queued = Vec::new();
    for _ in 0..10 {
        queued.push(wait(&pool, Work::of(mallory)).await);
    }
    let newcomer = wait(&pool, Work::of(ada)).await;
    drop(running);
    drop(queued.remove(0).await.unwrap());
    assert!(matches!(newcomer.now_or_never(), Some(Ok(_))));
}

#[tokio::test]
async fn one_busy_requester_gets_as_much_as_a_group_with_many_or_the_process() {
    let many: fn(u32) -> Requester = |name| user(1, &name.to_string());
    for others in [many, |_| Requester::SYSTEM] {
        let (pool, backend) = (
            Pool::new(KIND, 16),
            Requester::of(AppId::from_stored(2), None),
        );
        let running = (0..16).flat_map(|name| pool.try_acquire_for(others(name), 1));
        let running = (Vec::from_iter(running), take_all(&pool, backend));
        let (mut queued, mut own) = (Vec::new(), Vec::new());
        for name in 16..100 {
            queued.push(wait(&pool, Work::of(others(name))).await);
            own.push(wait(&pool, Work::of(backend)).await);
        }
        drop(running.0);
        assert!(pool.0.lock().accounts.taken(backend).member >= 7);
    }
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_waiter_holds_no_permit() {
    let pool = Pool::new(KIND, 2);
    let mallory = user(1, "mallory");
    let running = take_all(&pool, mallory);
    let timed_out = wait(&pool, Work::of(mallory)).await.await;
    assert!(matches!(timed_out, Err(Error::ShareExceeded(KIND))));
    let served_too_late = wait(&pool, Work::of(mallory)).await;
    drop(running);
    drop(served_too_late);
    assert_eq!(pool.in_use(), 0);
}

#[tokio::test]
async fn work_whose_access_has_ended_gets_nothing_even_if_it_was_waiting() {
    let pool = Pool::new(KIND, 1);
    let (running, work) = (pool.try_acquire(1), Work::of(user(1, "ada")));
    let waiting = wait(&pool, work.clone()).await;
    work.end_access();
    drop(running);
    assert!(matches!(waiting.await, Err(Error::Unauthenticated)));
    let later = work.run(async { pool.try_acquire(1) }).await;
    assert!(matches!(later, Err(Error::Unauthenticated)));
}

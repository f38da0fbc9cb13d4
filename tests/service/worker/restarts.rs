//! Restarts: a clean stop leaves no unfinished work. After a kill, unused numbers are explained as
//! gaps and unfinished work is completed.
//!
//! A kill is simulated by dropping the tokio runtime: none of its tasks continues, and everything
//! in memory is lost.

use crate::system::TIMEOUT;
use crate::worker::system::{Chat, System};
use model::GapCause;
use model::error::Error;
use std::path::Path;
use testkit::eventually::eventually;

/// One run of the program: runs `task` in its own runtime, and drops the runtime afterwards.
fn run<T>(task: impl AsyncFnOnce() -> T) -> T {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .unwrap();
    runtime.block_on(task())
}

fn with_chat(dir: &Path) -> Chat {
    run(async || {
        let system = System::start(dir).await;
        let chat = system.create_chat().await;
        system.stop().await;
        chat
    })
}

#[test]
fn ten_clean_restarts_leave_no_gaps() {
    let dir = tempfile::tempdir().unwrap();
    let chat = with_chat(dir.path());
    for restart in 0..10 {
        run(async || {
            let system = System::start(dir.path()).await;
            let chat = chat.after_restart(&system);
            let numbers = chat.send_many("after a restart", 3).await;
            assert_eq!(
                numbers,
                (restart * 3 + 1..=restart * 3 + 3).collect::<Vec<_>>()
            );
            assert_eq!(chat.rename("a name").await.unwrap().rev.get(), restart + 1);
            let next = Chat::create(system.ops(), chat.tenant).await.unwrap();
            assert_eq!(next.number.get(), restart + 2);
            system.stop().await;
        });
    }
    run(async || {
        let system = System::start(dir.path()).await;
        let chat = chat.after_restart(&system);
        assert_eq!(chat.count().await, 30);
        assert_eq!(chat.page(0).await.complete_through, 30);
        let gaps = chat
            .ops
            .gaps(chat.tenant, chat.number, 0, 10)
            .await
            .unwrap();
        assert_eq!(gaps.data, []);
        system.stop().await;
    });
}

#[test]
fn a_kill_leaves_explained_gaps_and_loses_no_accepted_message() {
    let dir = tempfile::tempdir().unwrap();
    let chat = with_chat(dir.path());
    for kill in 0..3 {
        run(async || {
            let system = System::start(dir.path()).await;
            let chat = chat.after_restart(&system);
            let first = kill * 256 + 1;
            assert_eq!(
                chat.send_many("before the kill", 5).await,
                (first..first + 5).collect::<Vec<_>>()
            );
        });
    }
    run(async || {
        let system = System::start(dir.path()).await;
        let chat = chat.after_restart(&system);
        assert_eq!(chat.count().await, 15);
        let gaps = chat
            .ops
            .gaps(chat.tenant, chat.number, 0, 10)
            .await
            .unwrap();
        let gaps: Vec<_> = gaps
            .data
            .iter()
            .map(|gap| (gap.from.get(), gap.to.get(), gap.cause))
            .collect();
        let lost = |from, to| (from, to, GapCause::BlockLost);
        assert_eq!(gaps, [lost(6, 256), lost(262, 512), lost(518, 768)]);
        assert_eq!(chat.page(0).await.complete_through, 768);
        let lost = chat.read(100).await;
        let expected = GapCause::BlockLost;
        assert!(
            matches!(lost, Err(Error::NeverStored { cause }) if cause == expected),
            "{lost:?}"
        );
        assert_eq!(chat.send("after").await.unwrap().number.get(), 769);
        system.expect_exact_counts().await;
        system.stop().await;
    });
}

#[test]
fn rows_not_indexed_before_a_kill_are_indexed_after_it() {
    let dir = tempfile::tempdir().unwrap();
    let chat = with_chat(dir.path());
    run(async || {
        let system = System::start(dir.path()).await;
        // Killed right after the last answer, so rows may not be indexed yet.
        chat.after_restart(&system)
            .send_many("hardly sent", 30)
            .await;
    });
    run(async || {
        let system = System::start(dir.path()).await;
        let chat = chat.after_restart(&system);
        chat.expect_to_find("hardly", &(1..=30).collect::<Vec<_>>())
            .await;
        let ports = &system.embedded.worker_ports;
        let stored = ports.store.digests(None, 10).await.unwrap();
        assert_eq!(stored, ports.search.digests(None, 10).await.unwrap());
        system.stop().await;
    });
}

#[test]
fn an_interrupted_purge_continues_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let chat = with_chat(dir.path());
    run(async || {
        let system = System::start(dir.path()).await;
        let chat = chat.after_restart(&system);
        chat.send_many("words to forget", 50).await;
        chat.expect_to_find("forget", &(1..=50).collect::<Vec<_>>())
            .await;
        chat.delete().await;
    });
    run(async || {
        let system = System::start(dir.path()).await;
        let ports = &system.embedded.worker_ports;
        let chats = async || {
            let stored = ports.store.digests(None, 10).await.unwrap();
            let indexed = ports.search.digests(None, 10).await.unwrap();
            (stored.len(), indexed.len())
        };
        eventually(TIMEOUT, chats, |chats| *chats == (0, 0)).await;
        assert!(matches!(
            chat.after_restart(&system).read(1).await,
            Err(Error::Gone)
        ));
        system.stop().await;
    });
}

#[test]
fn an_idempotency_key_still_works_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let chat = with_chat(dir.path());
    run(async || {
        let system = System::start(dir.path()).await;
        let accepted = chat
            .after_restart(&system)
            .send_with_key("once", Some("key"))
            .await
            .unwrap();
        assert_eq!((accepted.number.get(), accepted.replayed), (1, false));
    });
    run(async || {
        let system = System::start(dir.path()).await;
        let chat = chat.after_restart(&system);
        let accepted = chat.send_with_key("once", Some("key")).await.unwrap();
        assert_eq!((accepted.number.get(), accepted.replayed), (1, true));
        let other = chat.send_with_key("another", Some("key")).await;
        assert!(
            matches!(other, Err(Error::IdempotencyMismatch)),
            "{other:?}"
        );
        assert_eq!(chat.count().await, 1);
        system.stop().await;
    });
}

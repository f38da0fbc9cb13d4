//! A full disk: a batch that does not fit is refused as a whole, stored rows stay readable, and
//! writing works again without a restart once there is room.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use crate::test_application::TestApplication;
use adapters::sql::{SqlStore, open_sqlite};
use model::error::Error;
use model::{ChatKey, Number, Scope};
use ops::counts;
use ops::persist::CommandResult;
use ports::{BlockRequest, GlobalReader, Sequences};

const SMALL: u32 = 120;
const ROOMY: u32 = 100_000;
const BATCH: u64 = 20;

fn is_full(result: &CommandResult) -> bool {
    match result {
        CommandResult::NotDone(error @ Error::Unavailable { .. }) => {
            error.to_string().contains("the disk is full")
        }
        _ => false,
    }
}

/// Stores messages until the disk is full.
async fn fill(application: &mut TestApplication, store: &SqlStore) {
    let text = "words ".repeat(200);
    loop {
        let results = application.try_to_store_messages(store, BATCH, &text).await;
        if results.iter().any(is_full) {
            assert!(
                results.iter().all(is_full),
                "a part of the batch was stored: {results:?}"
            );
            return;
        }
        assert!(application.stored < 10_000, "the disk never becomes full");
    }
}

async fn expect_exact(application: &TestApplication, store: &SqlStore) {
    let messages = store.all_messages(None, 10_000).await.unwrap().data;
    assert_eq!(messages.len() as u64, application.stored);
    let chats = store.all_chats(None, 10).await.unwrap().data;
    assert_eq!(chats[0].1.messages_count, application.stored);
    let (checked, drifts) = counts::audit(store, false).await.unwrap();
    assert!(checked >= 3);
    assert_eq!(drifts, []);
}

#[tokio::test]
async fn a_full_disk_refuses_whole_batches_and_recovers_by_itself() {
    let dir = tempfile::tempdir().unwrap();
    let store = open_sqlite(&dir.path().join("chat.db"), Some(SMALL))
        .await
        .unwrap();
    let mut application = TestApplication::with_chats(&store).await;
    for round in 1..=3 {
        fill(&mut application, &store).await;
        assert!(application.stored > 0);
        expect_exact(&application, &store).await;
        // Further batches are refused too, and reading still works.
        let text = "words ".repeat(200);
        for _ in 0..3 {
            let results = application
                .try_to_store_messages(&store, BATCH, &text)
                .await;
            assert!(results.iter().all(is_full), "{results:?}");
        }
        expect_exact(&application, &store).await;
        store.set_max_pages(SMALL + round * 60).await.unwrap();
        application.store_messages(&store, BATCH).await;
        expect_exact(&application, &store).await;
    }
    store.set_max_pages(ROOMY).await.unwrap();
    counts::fold(&store, std::time::Duration::MAX)
        .await
        .unwrap();
    expect_exact(&application, &store).await;
    store.close().await;
}

#[tokio::test]
async fn numbers_reserved_before_the_disk_was_full_are_not_reserved_again() {
    let dir = tempfile::tempdir().unwrap();
    let store = open_sqlite(&dir.path().join("chat.db"), Some(SMALL))
        .await
        .unwrap();
    let mut application = TestApplication::with_chats(&store).await;
    let scope = |n| {
        Scope::Messages(ChatKey {
            app: application.app,
            number: Number::new(n).unwrap(),
        })
    };
    let request = |scope| BlockRequest {
        scope,
        size: 256,
        expected_lo: None,
        at_least: 0,
    };
    let (used, scopes) = (scope(1), (100..2_000).map(scope).collect::<Vec<_>>());
    let before = store.reserve(&[request(used)]).await.unwrap()[0];
    fill(&mut application, &store).await;
    let mut last = before.hi;
    let mut refused = false;
    for scope in scopes {
        // Each new scope needs room for its row, so at some point a reservation fails.
        match store.reserve(&[request(used), request(scope)]).await {
            Ok(blocks) => last = blocks[0].hi,
            Err(error) => {
                assert!(matches!(error, Error::Unavailable { .. }), "{error}");
                refused = true;
                break;
            }
        }
    }
    assert!(refused, "the disk never becomes full");
    assert_eq!(
        store.high(used).await.unwrap(),
        last,
        "a part of the reservation was stored"
    );
    store.set_max_pages(ROOMY).await.unwrap();
    let after = store.reserve(&[request(used)]).await.unwrap()[0];
    assert_eq!(after.lo, last);
    store.close().await;
}

//! Copying a SQLite database with `backup` while it is in use, and starting from the copy.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use crate::test_application::TestApplication;
use adapters::sql::{SqlStore, backup, open_sqlite};
use model::error::Error;
use model::{AppId, ChatKey, Millis, Number, Scope};
use ops::{counts, gaps};
use ports::{BlockRequest, GlobalReader, Sequences, Upkeep};
use std::path::Path;

async fn open(file: &Path) -> SqlStore {
    open_sqlite(file, None).await.unwrap()
}

async fn reserve_block(store: &SqlStore, scope: Scope) -> (u64, u64) {
    let request = BlockRequest {
        scope,
        size: 256,
        expected_lo: None,
        at_least: 0,
    };
    let block = store.reserve(&[request]).await.unwrap()[0];
    (block.lo, block.hi)
}

fn chat(app: AppId, number: u64) -> ChatKey {
    ChatKey {
        app,
        number: Number::new(number).unwrap(),
    }
}

#[tokio::test]
async fn a_restored_copy_assigns_no_number_that_the_original_assigned_later() {
    let dir = tempfile::tempdir().unwrap();
    let (file, copy) = (dir.path().join("chat.db"), dir.path().join("copy.db"));
    let original = open(&file).await;
    let mut application = TestApplication::with_chats(&original).await;
    application.store_messages(&original, 5).await;
    let app = application.app;
    let empty_app = TestApplication::without_chats(&original).await;
    reserve_block(&original, Scope::Chats(app)).await;
    reserve_block(&original, Scope::Messages(chat(app, 1))).await;
    backup(&file, &copy).await.unwrap();
    #[cfg(unix)]
    {
        let permissions = std::fs::metadata(&copy).unwrap().permissions();
        let mode = std::os::unix::fs::PermissionsExt::mode(&permissions);
        assert_eq!(mode & 0o777, 0o600, "only its owner can read it");
    }
    // Scopes that were in use when the copy was made, and scopes that are first used after that.
    let scopes = [
        Scope::Chats(app),
        Scope::Chats(empty_app),
        Scope::Messages(chat(app, 1)),
        Scope::Messages(chat(app, 2)),
        Scope::Revs(chat(app, 1)),
    ];
    let mut last_reserved = Vec::new();
    for scope in scopes {
        last_reserved.push(reserve_block(&original, scope).await.1);
    }
    original.close().await;

    let restored = open(&copy).await;
    for (scope, last) in scopes.into_iter().zip(last_reserved) {
        let (lo, _) = reserve_block(&restored, scope).await;
        assert!(lo > last, "{scope:?}: {lo} after {last}");
        let jumps = restored.jumps(scope, 0, lo).await.unwrap();
        assert!(jumps.contains(&lo), "{scope:?}: the jump is recorded");
    }
    // The skipped numbers are explained as gaps. Opening the copy a second time does not skip
    // numbers again.
    let explained = gaps::explain_all_at_start(&restored, Millis::new(0))
        .await
        .unwrap();
    assert!(explained > 1_000_000);
    let high = restored.high(scopes[0]).await.unwrap();
    restored.close().await;
    let reopened = open(&copy).await;
    assert_eq!(reopened.high(scopes[0]).await.unwrap(), high);
    reopened.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_made_during_writes_is_a_consistent_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("chat.db");
    let original = open(&file).await;
    let mut application = TestApplication::with_chats(&original).await;
    let writing = tokio::spawn({
        let original = original.clone();
        async move {
            for _ in 0..60 {
                application.store_messages(&original, 10).await;
            }
            application
        }
    });
    let mut copies = Vec::new();
    while !writing.is_finished() {
        let copy = dir.path().join(format!("copy {}.db", copies.len()));
        backup(&file, &copy).await.unwrap();
        copies.push(copy);
    }
    let application = writing.await.unwrap();
    for copy in &copies {
        let restored = open(copy).await;
        let stored = restored
            .all_messages(None, 10_000)
            .await
            .unwrap()
            .data
            .len();
        // Messages are stored in batches of ten, and a copy contains only whole batches.
        assert!(stored <= 600 && stored.is_multiple_of(10), "{stored}");
        let (_, drifts) = counts::audit(&restored, false).await.unwrap();
        assert_eq!(drifts, []);
        restored.close().await;
    }
    assert_eq!(application.stored, 600);
    original.close().await;
}

#[tokio::test]
async fn a_backup_overwrites_no_copy_and_removes_partial_ones() {
    let dir = tempfile::tempdir().unwrap();
    let (file, copy) = (dir.path().join("chat.db"), dir.path().join("copy.db"));
    open(&file).await.close().await;
    std::fs::write(dir.path().join("copy.db.partial"), "half a copy").unwrap();
    backup(&file, &copy).await.unwrap();
    let names: Vec<_> = std::fs::read_dir(dir.path())
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .filter(|name| name.contains("partial"))
        .collect();
    assert_eq!(names, [""; 0]);
    let before = std::fs::read(&copy).unwrap();
    let refused = backup(&file, &copy).await;
    assert!(
        matches!(
            refused,
            Err(Error::Unavailable {
                component: "backup",
                ..
            })
        ),
        "{refused:?}"
    );
    assert_eq!(std::fs::read(&copy).unwrap(), before);
}

#[tokio::test]
async fn a_failed_backup_leaves_no_file() {
    let dir = tempfile::tempdir().unwrap();
    let copy = dir.path().join("copy.db");
    let missing = backup(&dir.path().join("chat.db"), &copy).await;
    assert!(
        matches!(missing, Err(Error::Unavailable { .. })),
        "{missing:?}"
    );
    let file = dir.path().join("chat.db");
    open(&file).await.close().await;
    let no_directory = backup(&file, &dir.path().join("no such directory/copy.db")).await;
    assert!(
        matches!(no_directory, Err(Error::Unavailable { .. })),
        "{no_directory:?}"
    );
    assert!(!copy.exists());
}

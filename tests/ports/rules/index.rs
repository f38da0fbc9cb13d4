//! Comparing and auditing the index, including entries without a row in the store.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use adapters::sql::{SqlStore, open_sqlite};
use model::command::{Command, Queue};
use model::testing::text_message;
use model::{
    Access, AppId, ChatKey, KeyId, KeyRecord, MessageKey, Millis, Name, Number, Token, Uid,
};
use ops::{index, persist};
use ports::{Applications, IndexDocument, IndexEntry, IndexWrite, NewApplication, Search};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use testkit::memory_search::MemorySearch;

const NOW: Millis = Millis::new(1_700_000_000_000);

fn number(n: u64) -> Number {
    Number::new(n).unwrap()
}

fn uid(n: u8) -> Uid {
    Uid::from_digest([n; 16])
}

fn new_uid() -> Uid {
    Uid::from_digest(model::clock::random_bytes())
}

fn application(app: AppId) -> NewApplication {
    NewApplication {
        app,
        token: Token::from_random([7; 16]),
        name: Name::parse("index").unwrap(),
        idem_salt: [0; 32],
        idem_key: None,
        key: KeyRecord {
            id: KeyId::from_random(7),
            hash: [0; 32],
            access: Access::Write,
            created_at: NOW,
            expires_at: None,
            revoked_at: None,
        },
    }
}

fn document(key: MessageKey, uid: Uid) -> IndexWrite {
    IndexWrite::Put(IndexDocument {
        entry: IndexEntry {
            key,
            uid,
            version: 1,
        },
        words: "stale".into(),
        author: None,
        created_at: NOW,
    })
}

fn create(key: MessageKey, uid: Uid) -> Command {
    Command::CreateMessage(text_message(key, uid, "fresh", NOW))
}

/// A store with messages 1 to `messages` in chat 1, and an empty index.
async fn filled_store(dir: &Path, messages: u8) -> (SqlStore, MemorySearch, ChatKey) {
    let store = open_sqlite(&dir.join("chat.db"), None).await.unwrap();
    let app = AppId::from_stored(7);
    let chat = ChatKey {
        app,
        number: number(1),
    };
    store.create_application(application(app)).await.unwrap();
    let creates = (1..=messages).map(|n| create(chat.message(number(u64::from(n))), uid(n)));
    persist::store(&store, Queue::Messages, &creates.collect::<Vec<_>>()).await;
    (store, MemorySearch::default(), chat)
}

async fn audited(store: &SqlStore, search: &MemorySearch) -> (u64, u64) {
    let audited = index::audit(Duration::ZERO, store, search, &mut |_| {})
        .await
        .unwrap();
    assert_eq!(audited.examples.len() as u64, audited.differing);
    (audited.messages, audited.rows)
}

#[tokio::test]
async fn a_comparison_removes_every_entry_whose_uid_has_no_row() {
    let dir = tempfile::tempdir().unwrap();
    let (store, search, chat) = filled_store(dir.path(), 1).await;
    let stale = [
        document(chat.message(number(1)), uid(2)),
        document(chat.message(number(9)), uid(3)),
    ];
    search.write(&stale).await.unwrap();

    let first = index::repair(&store, &search).await.unwrap();
    let second = index::repair(&store, &search).await.unwrap();

    assert_eq!((first.chats, first.differing), (1, 1));
    assert_eq!((second.chats, second.differing), (1, 0));
    let left = search.entries(chat, 0, 10).await.unwrap();
    assert_eq!(
        left,
        [IndexEntry {
            key: chat.message(number(1)),
            uid: uid(1),
            version: 1
        }]
    );
}

#[tokio::test]
async fn a_lost_message_that_is_stored_again_after_a_comparison_is_found() {
    let dir = tempfile::tempdir().unwrap();
    let (store, search, chat) = filled_store(dir.path(), 1).await;
    let lost = chat.message(number(2));
    search.write(&[document(lost, uid(2))]).await.unwrap();
    index::repair(&store, &search).await.unwrap();

    persist::store(&store, Queue::Messages, &[create(lost, uid(2))]).await;
    index::index_rows(&store, &search, &[lost]).await.unwrap();
    assert_eq!(search.version(lost, uid(2)).await.unwrap(), Some(1));
}

#[tokio::test]
async fn an_audit_counts_missing_and_surplus_entries_and_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let (store, search, chat) = filled_store(dir.path(), 3).await;
    let keys = [1, 2].map(|n| chat.message(number(n)));
    index::index_rows(&store, &search, &keys).await.unwrap();
    let without_row = [
        document(chat.message(number(2)), uid(9)),
        document(chat.message(number(8)), uid(8)),
    ];
    search.write(&without_row).await.unwrap();
    // Number 3 is missing.
    assert_eq!(audited(&store, &search).await, (3, 3));
    assert_eq!(audited(&store, &search).await, (3, 3));
    index::repair(&store, &search).await.unwrap();
    assert_eq!(audited(&store, &search).await, (3, 0));
}

#[tokio::test]
async fn an_audit_waits_for_rows_on_their_way_to_the_index() {
    let dir = tempfile::tempdir().unwrap();
    let (store, search, _) = filled_store(dir.path(), 3).await;
    let (store, search) = (Arc::new(store), Arc::new(search));
    let indexing = tokio::spawn({
        let (store, search) = (store.clone(), search.clone());
        async move { index::repair(&*store, &*search).await.unwrap() }
    });
    let timeout = Duration::from_secs(60);
    let audited = index::audit(timeout, &*store, &*search, &mut |_| {})
        .await
        .unwrap();
    assert_eq!(audited.rows, 0);
    indexing.await.unwrap();
}

#[tokio::test]
async fn a_comparison_writes_all_rows_of_many_and_of_large_chats() {
    let dir = tempfile::tempdir().unwrap();
    let (store, search, chat) = filled_store(dir.path(), 1).await;
    let large = (2..=2_500).map(|n| create(chat.message(number(n)), new_uid()));
    let small = (2..=40).map(|n| {
        let chat = ChatKey {
            number: number(n),
            ..chat
        };
        create(chat.message(number(1)), new_uid())
    });
    let creates: Vec<Command> = large.chain(small).collect();
    for batch in creates.chunks(500) {
        persist::store(&store, Queue::Messages, batch).await;
    }
    let mut reports = Vec::new();
    let mut report = |progress| reports.push(progress);
    let compared = index::repair_with_progress(&store, &search, &mut report)
        .await
        .unwrap();
    assert_eq!((compared.chats, compared.messages), (40, 2_539));
    assert_eq!((compared.differing, compared.rows_written), (40, 2_539));
    assert_eq!(reports.len(), 40);
    assert_eq!(audited(&store, &search).await, (2_539, 0));
    assert_eq!(index::repair(&store, &search).await.unwrap().differing, 0);
}

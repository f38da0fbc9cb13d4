//! Rebuilding the index, and filling a lost one, from a store that is being written to.

use super::CHECK_INTERVAL;
use super::index::TestIndex;
use super::proxy::{Fault, Proxy};
use crate::conformance::search;
use adapters::elasticsearch::ElasticIndex;
use adapters::sql::{SqlStore, open_sqlite};
use model::command::{Command, DeleteMessage, Queue};
use model::error::{Error, Result};
use model::testing::text_message;
use model::{
    Access, AppId, ChatKey, KeyId, KeyRecord, MessageKey, Millis, Name, Number, Rev, Token, Uid,
    clock,
};
use ops::index::{self, INDEXING_TIMEOUT, IndexAudit};
use ops::persist;
use ops::reindex::{self, Progress, Rebuilt, Step};
use ports::{Applications, NewApplication, Rebuild, Search};
use reqwest::Method;
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tempfile::TempDir;

const NOW: Millis = Millis::new(1_700_000_000_000);
const APP: i64 = 7;

/// A store with messages in several chats, none of which are indexed yet.
struct Store {
    rows: SqlStore,
    _dir: TempDir,
}

impl Store {
    async fn with(chats: u64, messages: u64) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let rows = open_sqlite(&dir.path().join("chat.db"), None)
            .await
            .unwrap();
        let application = NewApplication {
            app: AppId::from_stored(APP),
            token: Token::from_random([7; 16]),
            name: Name::parse("rebuild").unwrap(),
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
        };
        rows.create_application(application).await.unwrap();
        let store = Self { rows, _dir: dir };
        for chat in 1..=chats {
            let creates = (1..=messages).map(|number| create(key(chat, number)));
            store.execute(creates.collect()).await;
        }
        store
    }

    /// Executes the commands as a worker does, but does not index the changed rows.
    async fn execute(&self, commands: Vec<Command>) {
        persist::store(&self.rows, Queue::Messages, &commands).await;
    }

    async fn audit(&self, index: &dyn Search) -> IndexAudit {
        index::audit(INDEXING_TIMEOUT, &self.rows, index, &mut |_| {})
            .await
            .unwrap()
    }

    async fn rebuild(&self, index: &ElasticIndex, steps: &mut Vec<Step>) -> Result<Rebuilt> {
        self.rebuild_within(INDEXING_TIMEOUT, index, steps).await
    }

    async fn rebuild_within(
        &self,
        timeout: Duration,
        index: &ElasticIndex,
        steps: &mut Vec<Step>,
    ) -> Result<Rebuilt> {
        let mut progress = |progress: Progress| {
            if steps.last() != Some(&progress.step) {
                steps.push(progress.step);
            }
        };
        reindex::rebuild(&self.rows, index, timeout, clock::now(), &mut progress).await
    }
}

fn key(chat: u64, number: u64) -> MessageKey {
    let chat = ChatKey {
        app: AppId::from_stored(APP),
        number: Number::new(chat).unwrap(),
    };
    chat.message(Number::new(number).unwrap())
}

fn create(key: MessageKey) -> Command {
    let uid = Uid::from_digest(clock::random_bytes());
    Command::CreateMessage(text_message(key, uid, "a word", NOW))
}

fn delete(key: MessageKey, rev: i64) -> Command {
    Command::DeleteMessage(DeleteMessage {
        key,
        rev: Rev::from_stored(rev),
        accepted_at: NOW,
        if_match: None,
    })
}

async fn opened(test: &TestIndex) -> ElasticIndex {
    test.open().await.with_check_interval(CHECK_INTERVAL)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rebuilt_index_contains_everything_written_during_the_rebuild() {
    let Some(test) = TestIndex::new().await else {
        return;
    };
    let index = opened(&test).await;
    let store = Arc::new(Store::with(30, 20).await);
    index::repair(&store.rows, &index).await.unwrap();
    let stop = Arc::new(AtomicBool::new(false));
    let writing = tokio::spawn({
        let (store, stop, index) = (store.clone(), stop.clone(), opened(&test).await);
        async move {
            let mut numbers = 21..;
            while !stop.load(Ordering::Relaxed) {
                let number = numbers.next().unwrap();
                let new = key(1 + number % 3, number);
                let old = key(4, number);
                let rev = i64::try_from(number).unwrap();
                store.execute(vec![create(new), create(old)]).await;
                let refused = index::index_rows(&store.rows, &index, &[new, old]).await;
                assert_eq!(refused.unwrap(), []);
                store.execute(vec![delete(old, rev)]).await;
                let refused = index::index_rows(&store.rows, &index, &[old]).await;
                assert_eq!(refused.unwrap(), []);
            }
        }
    });
    let mut steps = Vec::new();
    let rebuilt = store.rebuild(&index, &mut steps).await;
    stop.store(true, Ordering::Relaxed);
    writing.await.unwrap();
    let rebuilt = rebuilt.unwrap();
    assert!(rebuilt.name.ends_with("-messages-v2"), "{rebuilt:?}");
    assert!(
        rebuilt.messages >= 600 && rebuilt.rows_written >= 600,
        "{rebuilt:?}"
    );
    assert_eq!(
        steps[..3],
        [
            Step::Waiting(index.dual_write_delay()),
            Step::Copying,
            Step::Verifying
        ]
    );
    let audited = store.audit(&index).await;
    assert_eq!((audited.differing, audited.rows), (0, 0), "{audited:?}");
    assert_eq!(index.unfilled().await.unwrap(), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_rebuild_continues_where_it_stopped() {
    let Some(test) = TestIndex::new().await else {
        return;
    };
    let index = opened(&test).await;
    let store = Store::with(5, 10).await;
    let begun = index.begin().await.unwrap();
    let copied = index::repair(&store.rows, &*begun.search).await.unwrap();
    assert_eq!(copied.rows_written, 50);
    assert_eq!(store.audit(&*begun.search).await.rows, 0);
    let rebuilt = store.rebuild(&index, &mut Vec::new()).await.unwrap();
    assert_eq!((rebuilt.name, rebuilt.rows_written), (begun.name, 0));
    assert_eq!(store.audit(&index).await.rows, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_index_that_differs_from_the_store_is_not_put_into_use() {
    let Some(test) = TestIndex::new().await else {
        return;
    };
    opened(&test).await;
    let store = Store::with(2, 5).await;
    let proxy = Proxy::before(&test.server.url, None).await;
    let index = test
        .open_at(&proxy.url())
        .with_check_interval(CHECK_INTERVAL);
    let refused = index_id(&store, key(2, 3)).await;
    proxy.always(Some(Fault::Documents(vec![refused], 400)));
    let error = store
        .rebuild_within(Duration::from_millis(1_500), &index, &mut Vec::new())
        .await
        .unwrap_err();
    assert!(matches!(error, Error::Busy(_)), "{error}");
    assert!(error.to_string().contains("in 1 chats"), "{error}");
    assert_eq!(index.size().await.unwrap(), 0, "the old index is in use");
    proxy.always(None);
    let rebuilt = store.rebuild(&index, &mut Vec::new()).await.unwrap();
    assert_eq!((rebuilt.chats, rebuilt.messages), (2, 10));
    assert_eq!(store.audit(&index).await.rows, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_index_by_older_rules_is_searched_until_a_new_one_replaces_it() {
    let Some(test) = TestIndex::new().await else {
        return;
    };
    let index = opened(&test).await;
    assert!(!index.is_outdated().await.unwrap());
    // As before rules had a version: without positions in the words of a chat.
    let name = &test.server.indices(&test.prefix).await[0];
    let (_, mut created) = test.server.send(Method::GET, name, None).await;
    let mut mappings = created[name]["mappings"].take();
    mappings["_meta"] = json!({ "filled": true });
    mappings["properties"]["chat_words"]["index_options"] = json!("freqs");
    let older = json!({ "mappings": mappings, "aliases": created[name]["aliases"] }).to_string();
    test.server.remove(name).await;
    let (status, response) = test.server.send(Method::PUT, name, Some(&older)).await;
    assert!(status.is_success(), "{response}");
    assert!(index.is_outdated().await.unwrap());

    let store = Store::with(2, 10).await;
    index::repair(&store.rows, &index).await.unwrap();
    while found(&index, "word").await < 10 {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    assert_eq!(found(&index, "\"a word\"").await, 0);
    store.rebuild(&index, &mut Vec::new()).await.unwrap();
    assert!(!index.is_outdated().await.unwrap());
    assert_eq!(found(&index, "\"a word\"").await, 10);
}

/// How many messages of chat 1 this query finds.
async fn found(index: &ElasticIndex, query: &str) -> u64 {
    search::count_hits(Arc::new(index.clone()), key(1, 1).chat, query).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_index_is_filled_again() {
    let Some(test) = TestIndex::new().await else {
        return;
    };
    let index = opened(&test).await;
    let store = Store::with(20, 10).await;
    let filled = reindex::fill(&store.rows, &index, &index).await.unwrap();
    assert_eq!(filled.unwrap().rows_written, 200);
    assert_eq!(
        reindex::fill(&store.rows, &index, &index).await.unwrap(),
        None
    );
    for name in test.server.indices(&test.prefix).await {
        test.server.remove(&name).await;
    }
    let audited = index::audit(Duration::ZERO, &store.rows, &index, &mut |_| {}).await;
    assert!(
        matches!(audited, Err(Error::Unavailable { .. })),
        "{audited:?}"
    );
    // The next write creates the index again.
    index::index_rows(&store.rows, &index, &[key(1, 1)])
        .await
        .unwrap();
    let filled = reindex::fill(&store.rows, &index, &index).await.unwrap();
    assert!(
        filled.is_some_and(|filled| filled.rows_written >= 199),
        "{filled:?}"
    );
    assert_eq!(store.audit(&index).await.rows, 0);
}

async fn index_id(store: &Store, key: MessageKey) -> String {
    use ports::GlobalReader;
    let writes = store.rows.index_writes(&[key]).await.unwrap();
    writes[0].entry().uid.to_string()
}

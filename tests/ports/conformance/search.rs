//! Conformance tests for every implementation of `Search`, one function per promise.
//!
//! Each test creates its own applications, so others may use the index at the same time. Results
//! are polled, because an engine may show a write only after a delay.

mod contents;
mod matching;
mod pages;
mod rebuilding;
mod scope;
mod versions;

pub(crate) use contents::*;
pub(crate) use matching::*;
pub(crate) use pages::*;
pub(crate) use rebuilding::*;
pub(crate) use scope::*;
pub(crate) use versions::*;

use super::fixture::{TIMEOUT, retry};
use model::search::{Query, words};
use model::{AppId, ChatKey, Millis, Number, TenantId, Uid};
use ports::{Digest, Hits, IndexDocument, IndexEntry, IndexWrite, Search, SearchRequest, Sort};
use std::fmt::Debug;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The number of a chat, and of a message in it.
type ChatAndNumber = (u64, u64);

/// A new tenant whose messages only one test writes and searches.
struct Tenant {
    search: Arc<dyn Search>,
    id: TenantId,
}

impl Tenant {
    fn new(search: &Arc<dyn Search>) -> Self {
        let app = AppId::from_random(rand::random());
        Self {
            search: search.clone(),
            id: model::testing::tenant(app),
        }
    }

    fn chat(&self, number: u64) -> ChatKey {
        self.id.app().chat(number_of(number))
    }

    /// A new message in version 1, created `number` seconds after the epoch.
    fn message(&self, (chat, number): ChatAndNumber, text: &str) -> IndexDocument {
        let key = self.chat(chat).message(number_of(number));
        let entry = IndexEntry {
            key,
            uid: Uid::from_digest(rand::random()),
            version: 1,
        };
        let seconds = i64::try_from(number).expect("the number is small");
        IndexDocument {
            entry,
            words: words(text),
            author: None,
            created_at: Millis::new(seconds * 1000),
        }
    }

    async fn write(&self, writes: &[IndexWrite]) {
        let results = retry(|| self.search.write(writes)).await;
        assert_eq!(results.len(), writes.len(), "one result per write");
        assert!(results.iter().all(Result::is_ok), "{results:?}");
    }

    async fn put(&self, messages: impl IntoIterator<Item = IndexDocument>) {
        let writes: Vec<IndexWrite> = messages.into_iter().map(IndexWrite::Put).collect();
        self.write(&writes).await;
    }

    /// Puts these texts as the messages 1, 2, 3 .. of chat 1.
    async fn put_texts<T: AsRef<str>>(&self, texts: &[T]) {
        let messages = (1..).zip(texts);
        self.put(messages.map(|(number, text)| self.message((1, number), text.as_ref())))
            .await;
    }

    fn request(&self, query: &str) -> SearchRequest {
        let query = Query::parse(query).expect("the query contains a token");
        let (tenant, sort) = (self.id, Sort::Number);
        SearchRequest {
            tenant,
            chat: None,
            among: Vec::new(),
            query,
            authors: Vec::new(),
            since: None,
            until: None,
            sort,
            offset: 0,
            limit: 100,
        }
    }

    async fn search(&self, request: &SearchRequest) -> Hits {
        retry(|| self.search.query(request)).await
    }

    async fn hits(&self, request: &SearchRequest) -> Vec<ChatAndNumber> {
        let hits = self.search(request).await.hits;
        assert!(
            hits.iter().all(|hit| hit.key.chat.app == self.id.app()),
            "a hit of another tenant: {hits:?}"
        );
        hits.iter()
            .map(|hit| (hit.key.chat.number.get(), hit.key.number.get()))
            .collect()
    }

    async fn expect_hits(&self, request: SearchRequest, expected: &[ChatAndNumber]) {
        eventually(&format!("{request:?}"), expected.to_vec(), || {
            self.hits(&request)
        })
        .await;
    }

    async fn expect(&self, query: &str, expected: &[ChatAndNumber]) {
        self.expect_hits(self.request(query), expected).await;
    }

    async fn entries(&self, chat: u64) -> Vec<IndexEntry> {
        retry(|| self.search.entries(self.chat(chat), 0, 1000)).await
    }

    /// Digests of this tenant's chats.
    async fn digests(&self) -> Vec<(ChatKey, Digest)> {
        let before = AppId::from_stored(self.id.app().get() - 1);
        let before = before.chat(Number::MAX);
        let digests = retry(|| self.search.digests(Some(before), 100)).await;
        digests
            .into_iter()
            .take_while(|(chat, _)| chat.app == self.id.app())
            .collect()
    }
}

/// How many messages this query finds in a chat.
pub(crate) async fn count_hits(search: Arc<dyn Search>, chat: ChatKey, query: &str) -> u64 {
    let id = model::testing::tenant(chat.app);
    let tenant = Tenant { search, id };
    let request = SearchRequest {
        chat: Some(chat.number),
        ..tenant.request(query)
    };
    tenant.search(&request).await.total
}

async fn eventually<T: PartialEq + Debug, F: Future<Output = T>>(
    what: &str,
    expected: T,
    probe: impl Fn() -> F,
) {
    let start = Instant::now();
    loop {
        let actual = probe().await;
        if actual == expected {
            return;
        }
        assert!(
            start.elapsed() < TIMEOUT,
            "{what}: {actual:?} instead of {expected:?}"
        );
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

fn number_of(number: u64) -> Number {
    Number::new(number).expect("the number is in range")
}

fn edited(message: &IndexDocument, version: u64, text: &str) -> IndexDocument {
    let entry = IndexEntry {
        version,
        ..message.entry
    };
    IndexDocument {
        entry,
        words: words(text),
        ..message.clone()
    }
}

fn removed(message: &IndexDocument, version: u64) -> IndexWrite {
    IndexWrite::Remove(IndexEntry {
        version,
        ..message.entry
    })
}

fn digest_of(entries: &[IndexEntry]) -> Digest {
    let mut digest = Digest::default();
    entries
        .iter()
        .for_each(|entry| digest.add(entry.uid, entry.version));
    digest
}

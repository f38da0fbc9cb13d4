//! A search index in memory that reads every document for every query: the rules of
//! `model::search` without any optimisation. The faster engines have to return the same results.

use async_trait::async_trait;
use model::error::Result;
use model::{ChatKey, MessageKey, TenantId, Uid};
use ports::{
    Digest, Hit, Hits, IndexDocument, IndexEntry, IndexWrite, Position, Search, SearchRequest, Sort,
};
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};

#[derive(Debug, Default)]
pub struct MemorySearch {
    /// The latest write of each message; a removal stays as a tombstone.
    documents: Mutex<HashMap<Uid, IndexWrite>>,
}

impl MemorySearch {
    fn documents(&self) -> MutexGuard<'_, HashMap<Uid, IndexWrite>> {
        // No write stops halfway, so the map is consistent even after a panic.
        self.documents
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    fn visible<T>(&self, map: impl FnMut(&IndexDocument) -> Option<T>) -> Vec<T> {
        let documents = self.documents();
        let visible = documents.values().filter_map(|write| match write {
            IndexWrite::Put(document) => Some(document),
            IndexWrite::Remove(_) | IndexWrite::Withdraw(_) | IndexWrite::Forget(_) => None,
        });
        visible.filter_map(map).collect()
    }
}

#[async_trait]
impl Search for MemorySearch {
    async fn write(&self, writes: &[IndexWrite]) -> Result<Vec<Result<()>>> {
        let mut documents = self.documents();
        for write in writes {
            let entry = write.entry();
            if let IndexWrite::Forget(_) = write {
                documents.remove(&entry.uid);
            } else if documents
                .get(&entry.uid)
                .is_none_or(|old| old.order() <= write.order())
            {
                documents.insert(entry.uid, write.clone());
            }
        }
        Ok(writes.iter().map(|_| Ok(())).collect())
    }

    async fn query(&self, request: &SearchRequest) -> Result<Hits> {
        let mut hits = self.visible(|document| {
            let tokens: Vec<&str> = document.words.split(' ').collect();
            if !in_scope(document, request.tenant, request) {
                return None;
            }
            let hit = Hit {
                key: document.entry.key,
                score: request.query.match_tokens(&tokens)?.score(),
            };
            Some((position(document), hit))
        });
        let total = hits.len() as u64;
        match request.sort {
            Sort::Number => hits.sort_by_key(|(_, hit)| hit.key),
            Sort::Relevance => {
                hits.sort_by(|(_, a), (_, b)| {
                    b.score
                        .total_cmp(&a.score)
                        .then(Reverse(a.key).cmp(&Reverse(b.key)))
                });
            }
            Sort::Newest { after } => {
                hits.retain(|(position, _)| after.is_none_or(|after| *position < after));
                hits.sort_by_key(|(position, _)| Reverse(*position));
            }
        }
        let (positions, hits): (Vec<Position>, Vec<Hit>) = hits
            .into_iter()
            .skip(request.offset as usize)
            .take(request.limit as usize)
            .unzip();
        let has_next =
            matches!(request.sort, Sort::Newest { .. }) && hits.len() == request.limit as usize;
        Ok(Hits {
            total: total.min(Hits::MAX_TOTAL),
            total_capped: total > Hits::MAX_TOTAL,
            hits,
            next: positions.last().copied().filter(|_| has_next),
        })
    }

    async fn version(&self, key: MessageKey, uid: Uid) -> Result<Option<u64>> {
        match self.documents().get(&uid) {
            Some(IndexWrite::Put(document)) if document.entry.key == key => {
                Ok(Some(document.entry.version))
            }
            _ => Ok(None),
        }
    }

    async fn digests(&self, after: Option<ChatKey>, limit: u32) -> Result<Vec<(ChatKey, Digest)>> {
        let mut digests: BTreeMap<ChatKey, Digest> = BTreeMap::new();
        for entry in self.visible(|document| Some(document.entry)) {
            if after.is_none_or(|after| entry.key.chat > after) {
                digests
                    .entry(entry.key.chat)
                    .or_default()
                    .add(entry.uid, entry.version);
            }
        }
        Ok(digests.into_iter().take(limit as usize).collect())
    }

    async fn entries(&self, chat: ChatKey, after: u64, limit: u32) -> Result<Vec<IndexEntry>> {
        let mut entries = self.visible(|document| {
            let key = document.entry.key;
            (key.chat == chat && key.number.get() > after).then_some(document.entry)
        });
        entries.sort_by_key(|entry| (entry.key, entry.uid));
        entries.truncate(limit as usize);
        Ok(entries)
    }

    async fn expunge(&self) -> Result<()> {
        Ok(())
    }

    async fn ready(&self) -> Result<()> {
        Ok(())
    }
}

fn position(document: &IndexDocument) -> Position {
    let key = document.entry.key;
    Position {
        created_at: document.created_at,
        chat: key.chat.number,
        number: key.number,
    }
}

fn in_scope(document: &IndexDocument, tenant: TenantId, request: &SearchRequest) -> bool {
    let IndexDocument {
        entry,
        words: _,
        author,
        created_at,
    } = document;
    entry.key.chat.app == tenant.app()
        && request
            .chat
            .is_none_or(|chat| entry.key.chat.number == chat)
        && (request.among.is_empty() || request.among.contains(&entry.key.chat.number))
        && (request.authors.is_empty()
            || author
                .as_ref()
                .is_some_and(|author| request.authors.contains(author)))
        && request.since.is_none_or(|since| *created_at >= since)
        && request.until.is_none_or(|until| *created_at < until)
}

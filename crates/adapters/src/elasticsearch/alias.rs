//! `Search` on the index that an alias points to. Creates no index.

use super::bulk::{self, Bulk, BulkResponse, bulks};
use super::compare::{self, CountResponse, DigestsResponse, EntriesResponse};
use super::find::{self, SearchResponse};
use super::schema::routing;
use super::server::{REQUEST_TIMEOUT, SEARCH_TIMEOUT, Server};
use async_trait::async_trait;
use elasticsearch::indices::{IndicesFlushParts, IndicesForcemergeParts};
use elasticsearch::{BulkParts, CountParts, SearchParts};
use model::error::{Error, Result};
use model::{AppId, ChatKey, MessageKey, Uid};
use ports::{Digest, Hits, IndexEntry, IndexWrite, Search, SearchRequest};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

/// The initial and maximum number of digests per request.
const MAX_DIGESTS: u32 = 1_000;
/// The timeout for digests. Long, because the server reads all documents of a chat to compute its
/// digest, and one chat may be as large as all others together.
const DIGEST_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct Alias {
    server: Arc<Server>,
    name: String,
    /// How many digests to request at once. Reduced when the server is too slow, and raised again
    /// afterwards.
    digests_per_request: AtomicU32,
}

/// The outcome of several writes.
pub(super) enum WriteOutcome {
    /// One result for each write, in order.
    Results(Vec<Result<()>>),
    /// The alias points to no index. Some of the writes may be in an index that it pointed to
    /// before.
    NoIndex,
}

impl Alias {
    pub(super) fn new(server: Arc<Server>, name: String) -> Self {
        Self {
            server,
            name,
            digests_per_request: AtomicU32::new(MAX_DIGESTS),
        }
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn missing(&self) -> Error {
        self.server.unavailable(&format!(
            "the index {} does not exist, or other programs keep removing it",
            self.name
        ))
    }

    /// The number of messages in the index; 0 if there is no index.
    pub(super) async fn size(&self) -> Result<u64> {
        let index = [self.name()];
        let request = self.server.client.count(CountParts::Index(&index));
        let request = request.body(compare::all()).send();
        let response = self.server.receive(request, REQUEST_TIMEOUT).await?;
        match response.status {
            200 => Ok(response.json::<CountResponse>()?.count),
            404 => Ok(0),
            _ => Err(self.server.error(&response, "the count")),
        }
    }

    pub(super) async fn write(&self, writes: &[IndexWrite]) -> Result<WriteOutcome> {
        let mut results = Vec::with_capacity(writes.len());
        for bulk in bulks(writes) {
            match self.send_bulk(writes, bulk).await? {
                WriteOutcome::Results(more) => results.extend(more),
                WriteOutcome::NoIndex => return Ok(WriteOutcome::NoIndex),
            }
        }
        Ok(WriteOutcome::Results(results))
    }

    /// Sends one request. If it is too large for the server, it is split in halves, if necessary
    /// repeatedly.
    async fn send_bulk(&self, writes: &[IndexWrite], bulk: Bulk) -> Result<WriteOutcome> {
        let mut results = Vec::with_capacity(bulk.writes.len());
        // The last element is sent next.
        let mut waiting = vec![bulk];
        while let Some(Bulk {
            writes: range,
            body,
        }) = waiting.pop()
        {
            let request = self.server.client.bulk(BulkParts::Index(&self.name));
            let request = request
                // Otherwise the server would create a missing index, but not with our mapping.
                .require_alias(true)
                .filter_path(bulk::FILTER)
                .body(vec![body])
                .send();
            let response = self.server.receive(request, REQUEST_TIMEOUT).await?;
            match response.status {
                200 => {
                    let items = response.json::<BulkResponse>()?.items;
                    if items.len() != range.len() {
                        return Err(self
                            .server
                            .unavailable("its response does not match the bulk request"));
                    }
                    if items.iter().any(bulk::Item::has_no_index) {
                        return Ok(WriteOutcome::NoIndex);
                    }
                    results.extend(items.iter().map(bulk::Item::result));
                }
                404 => return Ok(WriteOutcome::NoIndex),
                413 if range.len() == 1 => results.push(Err(bulk::refused("it is too large"))),
                413 => {
                    let middle = range.start + range.len() / 2;
                    for half in [middle..range.end, range.start..middle] {
                        let bulks = bulks(&writes[half.clone()]).into_iter().rev();
                        waiting.extend(bulks.map(|bulk| Bulk {
                            writes: half.start + bulk.writes.start..half.start + bulk.writes.end,
                            body: bulk.body,
                        }));
                    }
                }
                _ => return Err(self.server.error(&response, "the bulk request")),
            }
        }
        Ok(WriteOutcome::Results(results))
    }

    async fn fetch_digests(
        &self,
        after: Option<ChatKey>,
        chats: u32,
    ) -> Result<Vec<(ChatKey, Digest)>> {
        let body = compare::digests(after, chats);
        let response: DigestsResponse = self.search(None, body, DIGEST_TIMEOUT).await?;
        complete(response.digests())
    }

    /// Fails if some shards do not respond. After a timeout on the server the response can still be
    /// incomplete, which the types in `find` and `compare` detect.
    async fn search<T: DeserializeOwned>(
        &self,
        app: Option<AppId>,
        body: Value,
        timeout: Duration,
    ) -> Result<T> {
        let index = [self.name()];
        let app = app.map(routing);
        let routing = app.as_deref().map(|app| [app]);
        let request = self.server.client.search(SearchParts::Index(&index));
        let mut request = request.allow_partial_search_results(false).body(body);
        if let Some(routing) = &routing {
            // All searches of a tenant use the same copy of its shard, because copies can differ
            // for a moment, and pages would then not fit together.
            request = request.routing(routing).preference(routing[0]);
        }
        let response = self.server.receive(request.send(), timeout).await?;
        if !response.is_success() {
            return Err(self.server.error(&response, "the search"));
        }
        response.json()
    }
}

/// The error for an incomplete response.
fn complete<T>(content: Option<T>) -> Result<T> {
    content.ok_or_else(|| Error::Busy("the index returned an incomplete result".to_owned()))
}

#[async_trait]
impl Search for Alias {
    async fn write(&self, writes: &[IndexWrite]) -> Result<Vec<Result<()>>> {
        match Alias::write(self, writes).await? {
            WriteOutcome::Results(results) => Ok(results),
            WriteOutcome::NoIndex => Err(self.missing()),
        }
    }

    async fn query(&self, request: &SearchRequest) -> Result<Hits> {
        let app = Some(request.tenant.app());
        let response: SearchResponse = self
            .search(app, find::search(request), SEARCH_TIMEOUT)
            .await?;
        complete(response.hits(request))
    }

    async fn version(&self, key: MessageKey, uid: Uid) -> Result<Option<u64>> {
        let body = compare::version(key, uid);
        let response: EntriesResponse = self
            .search(Some(key.chat.app), body, SEARCH_TIMEOUT)
            .await?;
        complete(response.version())
    }

    async fn digests(&self, after: Option<ChatKey>, limit: u32) -> Result<Vec<(ChatKey, Digest)>> {
        loop {
            let chats = self.digests_per_request.load(Ordering::Relaxed);
            match self.fetch_digests(after, limit.min(chats)).await {
                Err(Error::Busy(_)) if chats > 1 => {
                    self.digests_per_request
                        .store((chats / 8).max(1), Ordering::Relaxed);
                }
                Ok(digests) => {
                    let more = (chats * 2).min(MAX_DIGESTS);
                    self.digests_per_request.store(more, Ordering::Relaxed);
                    return Ok(digests);
                }
                Err(error) => return Err(error),
            }
        }
    }

    async fn entries(&self, chat: ChatKey, after: u64, limit: u32) -> Result<Vec<IndexEntry>> {
        let body = compare::entries(chat, after, limit);
        let response: EntriesResponse = self.search(Some(chat.app), body, REQUEST_TIMEOUT).await?;
        complete(response.entries(chat))
    }

    async fn expunge(&self) -> Result<()> {
        let (indices, index) = (self.server.client.indices(), [self.name()]);
        // A merge keeps the deleted documents that the last flush has not covered.
        let flush = indices.flush(IndicesFlushParts::Index(&index)).send();
        let mut response = self.server.receive(flush, REQUEST_TIMEOUT).await?;
        if response.is_success() {
            let merge = indices.forcemerge(IndicesForcemergeParts::Index(&index));
            response = match self
                .server
                .receive(merge.only_expunge_deletes(true).send(), REQUEST_TIMEOUT)
                .await
            {
                // It can take hours, and continues without its connection.
                Err(Error::Busy(_)) => return Ok(()),
                response => response?,
            };
        }
        if !response.is_success() {
            return Err(self.server.error(&response, "expunging deleted documents"));
        }
        Ok(())
    }

    async fn ready(&self) -> Result<()> {
        let nothing = json!({ "size": 0, "query": { "match_none": {} } });
        let _: Value = self.search(None, nothing, SEARCH_TIMEOUT).await?;
        Ok(())
    }
}

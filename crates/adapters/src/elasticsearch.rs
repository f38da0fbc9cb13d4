//! `Search` on Elasticsearch 8 and 9, with core features only: no scripts, no plugins, no
//! server-side copies.
//!
//! Programs use an alias, `<prefix>-<system id>-messages`, so that the index behind it can be
//! rebuilt while they run. Writes are versioned, so their order and repetition do not matter; a
//! removed message leaves a tombstone. Responses are limited in time, and by pages and filters in
//! size. A partial response is never treated as a complete one.
//!
//! `server` sets up the client, `schema` defines the documents, `bulk` writes, `find` searches,
//! `compare` lists what the index contains, `alias` combines these four, and `indices` creates,
//! swaps and removes indices.

mod alias;
mod bulk;
mod compare;
mod find;
mod indices;
mod names;
mod schema;
mod server;
#[cfg(test)]
mod tests;

use crate::identity::Identity;
use admission::Pool;
use alias::{Alias, WriteOutcome};
use async_trait::async_trait;
use indices::{IndexState, Indices};
use model::endpoint::{Endpoint, IndexLayout};
use model::error::{Error, Result};
use model::{ChatKey, InvalidValue, MessageKey, Millis, PoolKind, Uid};
use names::Names;
use parking_lot::Mutex;
use ports::{
    Digest, Hits, IndexEntry, IndexWrite, NewIndex, Rebuild, SEARCH_TURN_TIMEOUT, Search,
    SearchRequest,
};
use server::Server;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

/// How often a writer checks whether a new index is being built.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// After this many intervals every writer knows about the new index, even a slow one.
const CHECKS_UNTIL_KNOWN: u32 = 3;

/// Searches of one process at the same time. Further ones would wait in the queue of the server,
/// where one tenant delays all others.
const MAX_SEARCHES: usize = 8;

/// Cheap to clone.
#[derive(Clone)]
pub struct ElasticIndex {
    server: Arc<Server>,
    /// Without the id of the system.
    names: Names,
    identity: Option<Identity>,
    /// Made when the names are known.
    inner: Arc<OnceLock<Inner>>,
    layout: IndexLayout,
    check_interval: Duration,
    searches: Pool,
}

struct Inner {
    in_use: Alias,
    next: Alias,
    indices: Indices,
    last_check: Mutex<Option<RebuildCheck>>,
}

/// The state of the indices, and when it was checked.
#[derive(Clone, Copy)]
struct RebuildCheck {
    at: Instant,
    state: IndexState,
}

impl ElasticIndex {
    /// Does not connect to the server yet. `prefix` starts the names of all indices and aliases.
    /// `Invalid` for an unusable prefix or address, or for an address without TLS unless
    /// `trust.plaintext` allows it.
    pub fn open(endpoint: &Endpoint, prefix: &str) -> Result<Self> {
        let names = Names::new(prefix).ok_or_else(|| {
            let problem = format!("{prefix:?} is not a valid prefix for the names of indices");
            let fix = "use 1 to 40 lower case letters, digits, dashes and underscores, starting with a letter";
            Error::invalid("index prefix", InvalidValue::new(problem, fix))
        })?;
        Ok(Self {
            server: Arc::new(Server::new(endpoint)?),
            names,
            identity: None,
            inner: Arc::default(),
            layout: IndexLayout::DEFAULT,
            check_interval: CHECK_INTERVAL,
            searches: Pool::new(PoolKind::Searches, MAX_SEARCHES),
        })
    }

    /// Adds the id of the system to the prefix. Nothing is sent until the id is known.
    #[must_use]
    pub fn of_system(self, identity: Identity) -> Self {
        Self {
            identity: Some(identity),
            inner: Arc::default(),
            ..self
        }
    }

    /// For indices that are created from now on.
    #[must_use]
    pub fn with_layout(self, layout: IndexLayout) -> Self {
        Self {
            layout,
            inner: Arc::default(),
            ..self
        }
    }

    /// Shortens the interval for tests. All writers of an index must use the same one.
    pub fn with_check_interval(self, check_interval: Duration) -> Self {
        Self {
            check_interval,
            ..self
        }
    }

    /// Creates an empty index if there is none. Safe to repeat, and to call from several processes
    /// at once.
    pub async fn ensure(&self) -> Result<()> {
        self.inner()?.indices.ensure().await
    }

    /// Deletes all indices of this system, also unused ones.
    pub async fn delete_all(&self) -> Result<()> {
        self.inner()?.indices.remove_all().await
    }

    fn inner(&self) -> Result<&Inner> {
        let system = self.identity.as_ref().map(Identity::get).transpose()?;
        Ok(self.inner.get_or_init(|| {
            let names = system.map_or_else(|| self.names.clone(), |id| self.names.of_system(id));
            Inner {
                in_use: Alias::new(self.server.clone(), names.in_use()),
                next: Alias::new(self.server.clone(), names.next()),
                indices: Indices::new(self.server.clone(), names, self.layout),
                last_check: Mutex::new(None),
            }
        }))
    }
}

impl Inner {
    /// The state of the indices. It may be up to `check_interval` old.
    async fn state(&self, check_interval: Duration) -> Result<IndexState> {
        let last_check = *self.last_check.lock();
        match last_check {
            Some(check) if check.at.elapsed() < check_interval => Ok(check.state),
            _ => {
                let at = Instant::now();
                let state = self.indices.state().await?;
                *self.last_check.lock() = Some(RebuildCheck { at, state });
                Ok(state)
            }
        }
    }

    /// Writes to the index that is being built. This happens before the write to the current index:
    /// if the new one replaces it in between, it already has these writes.
    async fn write_next(
        &self,
        writes: &[IndexWrite],
        check_interval: Duration,
    ) -> Result<Option<Vec<Result<()>>>> {
        let state = self.state(check_interval).await?;
        if state.is_newer {
            return Err(Error::Busy(
                "a newer version has rebuilt the search index and has to write to it; after a downgrade, run \
                 chat-worker reindex"
                    .to_owned(),
            ));
        }
        if !state.next_exists {
            return Ok(None);
        }
        match self.next.write(writes).await? {
            WriteOutcome::Results(results) => Ok(Some(results)),
            // The new index was put into use or removed in the meantime.
            WriteOutcome::NoIndex => {
                *self.last_check.lock() = None;
                Ok(None)
            }
        }
    }

    async fn write_in_use(&self, writes: &[IndexWrite]) -> Result<Vec<Result<()>>> {
        if let WriteOutcome::Results(results) = self.in_use.write(writes).await? {
            return Ok(results);
        }
        tracing::warn!(
            index = self.in_use.name(),
            "the search index is missing; creating an empty one"
        );
        self.indices.ensure().await?;
        match self.in_use.write(writes).await? {
            WriteOutcome::Results(results) => Ok(results),
            WriteOutcome::NoIndex => Err(self.in_use.missing()),
        }
    }
}

#[async_trait]
impl Search for ElasticIndex {
    async fn write(&self, writes: &[IndexWrite]) -> Result<Vec<Result<()>>> {
        let next = self
            .inner()?
            .write_next(writes, self.check_interval)
            .await?;
        let in_use = self.inner()?.write_in_use(writes).await?;
        Ok(match next {
            Some(next) => in_use
                .into_iter()
                .zip(next)
                .map(|(a, b)| a.and(b))
                .collect(),
            None => in_use,
        })
    }

    async fn query(&self, request: &SearchRequest) -> Result<Hits> {
        let _permit = self.searches.acquire(SEARCH_TURN_TIMEOUT).await?;
        self.inner()?.in_use.query(request).await
    }

    async fn version(&self, key: MessageKey, uid: Uid) -> Result<Option<u64>> {
        self.inner()?.in_use.version(key, uid).await
    }

    async fn digests(&self, after: Option<ChatKey>, limit: u32) -> Result<Vec<(ChatKey, Digest)>> {
        self.inner()?.in_use.digests(after, limit).await
    }

    async fn entries(&self, chat: ChatKey, after: u64, limit: u32) -> Result<Vec<IndexEntry>> {
        self.inner()?.in_use.entries(chat, after, limit).await
    }

    async fn expunge(&self) -> Result<()> {
        self.inner()?.in_use.expunge().await
    }

    /// `Unavailable` when the server does not respond, refuses, or has no index in use.
    async fn ready(&self) -> Result<()> {
        self.inner()?.in_use.ready().await
    }
}

#[async_trait]
impl Rebuild for ElasticIndex {
    async fn begin(&self) -> Result<NewIndex> {
        let name = self.inner()?.indices.begin().await?;
        let next = Alias::new(self.server.clone(), self.inner()?.next.name().to_owned());
        Ok(NewIndex {
            name,
            search: Arc::new(next),
        })
    }

    fn dual_write_delay(&self) -> Duration {
        self.check_interval * CHECKS_UNTIL_KNOWN
    }

    async fn finish(&self, name: &str) -> Result<()> {
        self.inner()?.indices.finish(name).await
    }

    async fn give_up(&self) -> Result<()> {
        self.inner()?.indices.give_up().await
    }

    async fn sweep(&self, now: Millis) -> Result<u32> {
        self.inner()?.indices.sweep(now).await
    }

    async fn size(&self) -> Result<u64> {
        self.inner()?.in_use.size().await
    }

    async fn unfilled(&self) -> Result<Option<String>> {
        self.inner()?.indices.unfilled().await
    }

    async fn is_outdated(&self) -> Result<bool> {
        self.inner()?.indices.is_outdated().await
    }

    async fn mark_filled(&self, name: &str) -> Result<()> {
        self.inner()?.indices.mark_filled(name).await
    }
}

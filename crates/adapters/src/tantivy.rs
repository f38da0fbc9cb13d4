//! The search index of a single process: tantivy, in its own directory beside the database.
//!
//! The index is disposable: the messages that a search finds are read from the database, and a
//! directory that cannot be read is replaced by an empty index, which the comparison with the
//! database at startup fills. A write is committed and visible when it returns. There is one
//! tantivy writer. It is created on demand, and dropped after an error, so that writing works again
//! as soon as a full disk has space. It is also dropped after a while without writes, because its
//! threads hold tens of megabytes.
//!
//! `files` opens the directory, `schema` defines the documents, `write` keeps versions in order,
//! `find` and `typos` answer queries, `compare` lists what the index contains. File access runs on
//! blocking threads.

mod cancel;
mod compare;
mod files;
mod find;
mod schema;
mod typos;
mod write;

use admission::{Permit, Pool};
use async_trait::async_trait;
use cancel::CancelOnDrop;
use model::error::{Error, Result};
use model::{ChatKey, MessageKey, PoolKind, Uid};
use parking_lot::Mutex;
use ports::{Digest, Hits, IndexEntry, IndexWrite, SEARCH_TURN_TIMEOUT, Search, SearchRequest};
use schema::Fields;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tantivy::{Index, IndexReader};

/// Cheap to clone.
#[derive(Clone)]
pub struct TantivyIndex {
    inner: Arc<Inner>,
    /// One more than there are cores, because a part is kept for those who have none. More would
    /// only cost memory.
    searches: Pool,
    /// An index by older rules. While it exists, queries use it, because this one is not complete
    /// yet.
    older: Arc<Mutex<Option<TantivyIndex>>>,
    dir: PathBuf,
}

/// An idle writer is closed after this time, which is long enough for most merges to finish.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// Shorter than others wait for their turn.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(3);

struct Inner {
    fields: Fields,
    reader: IndexReader,
    /// This kind of lock is poisoned by a panic, after which the writer must be reset.
    writer: std::sync::Mutex<write::Writer>,
    /// The number of writes that were started.
    writes: AtomicU64,
    /// The error of the last write, if it failed.
    failure: Mutex<Option<String>>,
}

impl TantivyIndex {
    /// Opens the index in `dir`. A directory that is missing, damaged or of another schema becomes
    /// an empty index, with a warning for the latter two. An index by older rules is kept beside a
    /// new one until `mark_complete`. `Unavailable` when the directory cannot be written. Blocks;
    /// reads every file once to verify its checksum.
    pub fn open(dir: &Path) -> Result<Self> {
        files::set_aside_older(dir).map_err(unavailable)?;
        let index = match files::open(dir).map_err(unavailable)? {
            Some(index) => index,
            None => files::create(dir).map_err(unavailable)?,
        };
        let older_dir = files::older_dir(dir);
        let older = match files::open(&older_dir).map_err(unavailable)? {
            Some(older) => Some(Self::new(older, older_dir, None)?),
            None => None,
        };
        Self::new(index, dir.to_owned(), older)
    }

    fn new(index: Index, dir: PathBuf, older: Option<Self>) -> Result<Self> {
        let reader = files::reader(&index).map_err(unavailable)?;
        let inner = Arc::new(Inner {
            fields: Fields::new().0,
            reader,
            writer: std::sync::Mutex::new(write::Writer::new(index)),
            writes: AtomicU64::new(0),
            failure: Mutex::new(None),
        });
        let cores = std::thread::available_parallelism().map_or(2, usize::from);
        Ok(Self {
            inner,
            searches: Pool::new(PoolKind::Searches, cores.max(2) + 1),
            older: Arc::new(Mutex::new(older)),
            dir,
        })
    }

    fn older(&self) -> Option<Self> {
        self.older.lock().clone()
    }

    /// Waits for running merges. Needed only if the same process opens the index again: a merge
    /// continues after the index is dropped, although tantivy has already released its lock, and
    /// would undo what the new writer has committed. A process that is about to exit can skip this,
    /// which takes seconds for a large index.
    pub async fn close(self) -> Result<()> {
        let older = self.older();
        blocking(move || {
            for index in [Some(self), older].into_iter().flatten() {
                index.inner.writer().close(&index.inner.reader);
            }
            Ok(())
        })
        .await
    }

    async fn read<T, F>(&self, read: F) -> Result<T>
    where
        T: Send + 'static,
        F: FnOnce(&tantivy::Searcher, &Fields) -> tantivy::Result<T> + Send + 'static,
    {
        let permit = self.searches.acquire(SEARCH_TURN_TIMEOUT).await?;
        self.read_with(permit, read).await
    }

    async fn read_with<T, F>(&self, permit: Permit, read: F) -> Result<T>
    where
        T: Send + 'static,
        F: FnOnce(&tantivy::Searcher, &Fields) -> tantivy::Result<T> + Send + 'static,
    {
        let inner = self.inner.clone();
        blocking(move || {
            let _permit = permit;
            read(&inner.reader.searcher(), &inner.fields).map_err(unavailable)
        })
        .await
    }

    /// Closes the writer after `IDLE_TIMEOUT`, unless another write has started by then.
    fn close_writer_when_idle(&self, write_number: u64) {
        // A weak reference, so that dropping the index closes it.
        let inner = Arc::downgrade(&self.inner);
        tokio::spawn(async move {
            tokio::time::sleep(IDLE_TIMEOUT).await;
            let idle = inner
                .upgrade()
                .filter(|inner| inner.writes.load(Ordering::Relaxed) == write_number);
            if let Some(inner) = idle {
                tokio::task::spawn_blocking(move || inner.writer().close(&inner.reader));
            }
        });
    }
}

impl Inner {
    fn writer(&self) -> std::sync::MutexGuard<'_, write::Writer> {
        self.writer.lock().unwrap_or_else(|poisoned| {
            // Resetting the writer discards what the panic left uncommitted.
            self.writer.clear_poison();
            let mut writer = poisoned.into_inner();
            writer.reset();
            writer
        })
    }
}

#[async_trait]
impl Search for TantivyIndex {
    async fn write(&self, writes: &[IndexWrite]) -> Result<Vec<Result<()>>> {
        if let Some(older) = self.older() {
            older.write(writes).await?;
        }
        let count = writes.len();
        let writes = writes.to_vec();
        let inner = self.inner.clone();
        let write_number = inner.writes.fetch_add(1, Ordering::Relaxed) + 1;
        let write = move || inner.writer().write(&inner.reader, &inner.fields, &writes);
        let written = blocking(move || write().map_err(unavailable)).await;
        *self.inner.failure.lock() = written.as_ref().err().map(Error::to_string);
        written?;
        self.close_writer_when_idle(write_number);
        Ok((0..count).map(|_| Ok(())).collect())
    }

    async fn query(&self, request: &SearchRequest) -> Result<Hits> {
        let request = request.clone();
        let index = self.older().unwrap_or_else(|| self.clone());
        let permit = index.searches.acquire(SEARCH_TURN_TIMEOUT).await?;
        let guard = CancelOnDrop::default();
        let cancelled = guard.0.clone();
        let finding = index.read_with(permit, move |searcher, fields| {
            find::find(searcher, fields, &request, &cancelled)
        });
        let found = tokio::time::timeout(SEARCH_TIMEOUT, finding).await;
        found.unwrap_or_else(|_| Err(Error::Busy("the search took too long".to_owned())))
    }

    async fn version(&self, key: MessageKey, uid: Uid) -> Result<Option<u64>> {
        let index = self.older().unwrap_or_else(|| self.clone());
        index
            .read(move |searcher, fields| compare::version(searcher, fields, key, uid))
            .await
    }

    async fn digests(&self, after: Option<ChatKey>, limit: u32) -> Result<Vec<(ChatKey, Digest)>> {
        self.read(move |searcher, fields| compare::digests(searcher, fields, after, limit as usize))
            .await
    }

    async fn entries(&self, chat: ChatKey, after: u64, limit: u32) -> Result<Vec<IndexEntry>> {
        self.read(move |searcher, fields| {
            compare::entries(searcher, fields, chat, after, limit as usize)
        })
        .await
    }

    async fn expunge(&self) -> Result<()> {
        let inner = self.inner.clone();
        blocking(move || write::expunge(|| inner.writer(), &inner.reader).map_err(unavailable))
            .await
    }

    async fn mark_complete(&self) -> Result<()> {
        let older = self.older.lock().take();
        let Some(older) = older else {
            return Ok(());
        };
        let dir = older.dir.clone();
        older.close().await?;
        blocking(move || std::fs::remove_dir_all(dir).map_err(unavailable)).await
    }

    /// `Unavailable` while the last write failed.
    async fn ready(&self) -> Result<()> {
        if let Some(older) = self.older() {
            older.ready().await?;
        }
        match self.inner.failure.lock().clone() {
            Some(failure) => Err(unavailable(failure)),
            None => Ok(()),
        }
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    tokio::task::spawn_blocking(work)
        .await
        .map_err(Error::internal)?
}

fn unavailable(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Error {
    Error::unavailable("index", error)
}

//! Opens the ports for a single process on one directory: SQLite, a queue in memory, and a tantivy
//! index.

use crate::directory::FileDirectory;
use crate::memory::applications::MemoryApplications;
use crate::memory::limiter::MemoryLimiter;
use crate::memory::notifier::MemoryNotifier;
use crate::memory::numbers::MemoryNumbers;
use crate::memory::queue::{DirtyKeys, MemoryQueue};
use crate::sql::{self, SqlStore};
use crate::tantivy::TantivyIndex;
use model::error::Result;
use ports::{FileStore, Limiter, Numbers, Ports, Search, WorkerPorts};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The settings of the embedded backends.
#[derive(Clone, Debug)]
pub struct EmbeddedSettings {
    /// An existing directory that the caller has locked.
    pub data_dir: PathBuf,
    /// Numbers reserved at a time.
    pub number_block: u32,
    /// Bounds the database, for tests of a full disk.
    pub max_pages: Option<u32>,
}

/// The ports of a single process on one directory.
#[derive(Clone)]
pub struct Embedded {
    pub ports: Ports,
    pub worker_ports: WorkerPorts,
    /// Rows waiting for the index.
    pub dirty: Arc<DirtyKeys>,
    pub limiter: Arc<dyn Limiter>,
    store: SqlStore,
}

pub fn database_file(data_dir: &Path) -> PathBuf {
    data_dir.join("chat.db")
}

pub async fn open_embedded(settings: &EmbeddedSettings) -> Result<Embedded> {
    let EmbeddedSettings {
        data_dir,
        number_block,
        max_pages,
    } = settings;
    let store = sql::open_sqlite(&database_file(data_dir), *max_pages).await?;
    let search: Arc<dyn Search> = Arc::new(TantivyIndex::open(&data_dir.join("index"))?);
    let queue = MemoryQueue::default();
    let dirty = queue.dirty();
    let store_port = Arc::new(store.clone());
    let numbers: Arc<dyn Numbers> = Arc::new(MemoryNumbers::new(store_port.clone(), *number_block));
    let queue = Arc::new(queue);
    let notifier = Arc::new(MemoryNotifier::default());
    let files: Arc<dyn FileStore> = Arc::new(FileDirectory::new(FileDirectory::path_beside(
        &database_file(data_dir),
    )));
    let ports = Ports {
        store: store_port.clone(),
        application_records: Arc::new(MemoryApplications::new(store_port.clone())),
        numbers: numbers.clone(),
        publisher: queue.clone(),
        search: search.clone(),
        files: Some(files.clone()),
        notifier: notifier.clone(),
    };
    let worker_ports = WorkerPorts {
        store: store_port.clone(),
        writer: store_port.clone(),
        numbers,
        publisher: Arc::new(queue.with_own_slots()),
        subscriber: queue,
        journal: None,
        search,
        files: Some(files),
        notifier,
    };
    Ok(Embedded {
        ports,
        worker_ports,
        dirty,
        limiter: Arc::new(MemoryLimiter::default()),
        store,
    })
}

impl Embedded {
    /// A function that says whether the queue for indexing has dropped rows since its last call.
    pub fn take_overflow(&self) -> impl Fn() -> bool + Clone + use<> {
        let dirty = self.dirty.clone();
        move || dirty.take_overflow()
    }

    /// Returns unused numbers and closes the database. No other work may be in progress.
    pub async fn close(&self) -> Result<()> {
        let closed = self.worker_ports.numbers.close().await;
        self.store.close().await;
        closed
    }

    /// Limits the size of the database to `pages`.
    pub async fn set_max_pages(&self, pages: u32) -> Result<()> {
        self.store.set_max_pages(pages).await
    }
}

/// An online copy of the database in `data_dir`; see `sql::backup`.
pub async fn backup(data_dir: &Path, target: &Path) -> Result<()> {
    sql::backup(&database_file(data_dir), target).await
}

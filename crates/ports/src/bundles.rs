//! The ports that one part of a program gets.

use crate::{
    ApplicationRecords, ChangeNotifier, FileStore, JournalPorts, Numbers, Publisher, Search, Store,
    Subscriber, Writer,
};
use std::sync::Arc;

/// The ports that `Ops` uses.
#[derive(Clone)]
pub struct Ports {
    pub store: Arc<dyn Store>,
    pub application_records: Arc<dyn ApplicationRecords>,
    pub numbers: Arc<dyn Numbers>,
    pub publisher: Arc<dyn Publisher>,
    pub search: Arc<dyn Search>,
    /// `None` without a store for files.
    pub files: Option<Arc<dyn FileStore>>,
    pub notifier: Arc<dyn ChangeNotifier>,
}

/// The ports a worker uses.
#[derive(Clone)]
pub struct WorkerPorts {
    pub store: Arc<dyn Store>,
    pub writer: Arc<dyn Writer>,
    pub numbers: Arc<dyn Numbers>,
    pub publisher: Arc<dyn Publisher>,
    pub subscriber: Arc<dyn Subscriber>,
    /// `None` without a journal.
    pub journal: Option<JournalPorts>,
    pub search: Arc<dyn Search>,
    /// `None` without a store for files.
    pub files: Option<Arc<dyn FileStore>>,
    pub notifier: Arc<dyn ChangeNotifier>,
}

//! The ports that one part of a program gets.

use crate::{
    ApplicationRecords, Applications, ChangeLog, ChangeNotifier, GlobalReader, Members, Numbers,
    Publisher, Reader, Search, Sequences, Subscriber, Upkeep, Webhooks, Writer,
};
use std::sync::Arc;

/// The ports that `Ops` uses.
#[derive(Clone)]
pub struct Ports {
    pub applications: Arc<dyn Applications>,
    pub application_records: Arc<dyn ApplicationRecords>,
    pub members: Arc<dyn Members>,
    pub reader: Arc<dyn Reader>,
    pub global_reader: Arc<dyn GlobalReader>,
    pub sequences: Arc<dyn Sequences>,
    pub numbers: Arc<dyn Numbers>,
    pub publisher: Arc<dyn Publisher>,
    pub search: Arc<dyn Search>,
    pub change_log: Arc<dyn ChangeLog>,
    pub notifier: Arc<dyn ChangeNotifier>,
    pub webhooks: Arc<dyn Webhooks>,
}

/// The ports a worker uses.
#[derive(Clone)]
pub struct WorkerPorts {
    pub writer: Arc<dyn Writer>,
    pub upkeep: Arc<dyn Upkeep>,
    pub global_reader: Arc<dyn GlobalReader>,
    pub numbers: Arc<dyn Numbers>,
    pub publisher: Arc<dyn Publisher>,
    pub subscriber: Arc<dyn Subscriber>,
    pub search: Arc<dyn Search>,
    pub notifier: Arc<dyn ChangeNotifier>,
}

//! An API and a worker on a database that can go back, with a journal in memory.

use crate::conformance::fixture::{create_chat, expect_live, new_application, number};
use crate::servers::mysql::database::Database;
use adapters::memory::notifier::MemoryNotifier;
use adapters::memory::queue::MemoryQueue;
use adapters::sql::{SqlNumbers, SqlStore};
use async_trait::async_trait;
use model::command::{Command, DeadLetterReason, Queue};
use model::endpoint::JournalLimits;
use model::error::{Error, Result};
use model::journal::Entry;
use model::testing::tenant;
use model::{ChatKey, Uid, clock};
use ops::journal;
use ops::persist::CommandResult;
use parking_lot::Mutex;
use ports::{
    Applications, Journal, JournalPorts, JournalReader, JournalStart, Lookup, Reader, WorkerPorts,
};
use std::sync::Arc;
use testkit::memory_search::MemorySearch;

/// The tables that these tests change.
const TABLES: [&str; 15] = [
    "applications",
    "api_keys",
    "chats",
    "messages",
    "preconditions",
    "purges",
    "count_ledger",
    "feeds",
    "changes",
    "sequences",
    "number_jumps",
    "restores",
    "commits",
    "journal_cursor",
    "webhooks",
];

#[derive(Clone, Default)]
pub(super) struct MemoryJournal {
    /// By offset; `None` once an entry has expired.
    pub(super) entries: Arc<Mutex<Vec<Option<Entry>>>>,
    pub(super) dead_letters: Arc<Mutex<Vec<DeadLetterReason>>>,
}

#[async_trait]
impl Journal for MemoryJournal {
    async fn ready(&self) -> Result<()> {
        Ok(())
    }

    async fn append(&self, entry: &Entry) -> Result<()> {
        self.entries.lock().push(Some(entry.clone()));
        Ok(())
    }

    async fn read(&self, start: JournalStart) -> Result<Box<dyn JournalReader>> {
        let offset = match start {
            JournalStart::Offset(offset) => usize::try_from(offset).unwrap(),
            JournalStart::First | JournalStart::Time(_) => 0,
            JournalStart::Last => self.entries.lock().len().saturating_sub(1),
        };
        Ok(Box::new(MemoryReader(self.clone(), offset)))
    }

    async fn dead_letter(&self, _: &[u8], reason: DeadLetterReason, _: String) -> Result<()> {
        self.dead_letters.lock().push(reason);
        Ok(())
    }

    fn limits(&self) -> JournalLimits {
        JournalLimits {
            max_age_seconds: u64::MAX,
            max_bytes: u64::MAX,
        }
    }
}

/// The journal, and the next offset.
struct MemoryReader(MemoryJournal, usize);

#[async_trait]
impl JournalReader for MemoryReader {
    async fn next(&mut self) -> Result<(u64, Entry)> {
        let entries = self.0.entries.lock();
        let mut rest = entries.iter().enumerate().skip(self.1);
        let next = rest.find_map(|(offset, entry)| Some((offset, entry.clone()?)));
        let (offset, entry) = next.ok_or_else(|| Error::Busy("no entry follows".into()))?;
        self.1 = offset + 1;
        Ok((offset as u64, entry))
    }
}

pub(super) struct System {
    pub(super) database: Arc<Database>,
    pub(super) api: SqlStore,
    pub(super) worker: WorkerPorts,
    pub(super) ports: JournalPorts,
    pub(super) journal: MemoryJournal,
    worker_id: Uid,
}

impl System {
    pub(super) async fn start(server: &str) -> Option<Self> {
        let database = Arc::new(Database::with_own_tables(server).await?);
        let store = database.store();
        Some(Self::on(database, store.clone(), store))
    }

    pub(super) fn on(database: Arc<Database>, api: SqlStore, worker: SqlStore) -> Self {
        let journal = MemoryJournal::default();
        let (store, queue) = (Arc::new(worker.clone()), Arc::new(MemoryQueue::default()));
        let ports = JournalPorts {
            journal: Arc::new(journal.clone()),
            commits: store.clone(),
            application_records: store.clone(),
        };
        Self {
            database,
            api: api.with_journal(ports.journal.clone()),
            worker: WorkerPorts {
                files: Default::default(),
                store: store.clone(),
                writer: store,
                numbers: Arc::new(SqlNumbers::new(worker)),
                publisher: queue.clone(),
                subscriber: queue,
                journal: Some(ports.clone()),
                search: Arc::new(MemorySearch::default()),
                notifier: Arc::new(MemoryNotifier::default()),
            },
            ports,
            journal,
            worker_id: clock::new_uid(),
        }
    }

    /// Chat 1 of a new application.
    pub(super) async fn new_chat(&self) -> ChatKey {
        let application = new_application();
        let chat = application.app.chat(number(1));
        self.api.create_application(application).await.unwrap();
        self.store([Command::CreateChat(create_chat(chat))]).await;
        chat
    }

    /// Stores and journals one batch.
    pub(super) async fn store(&self, commands: impl Into<Vec<Command>>) -> Vec<CommandResult> {
        let writer = &*self.worker.writer;
        let (results, _, entries) =
            journal::store(writer, &self.ports, Queue::Messages, commands.into()).await;
        journal::append(&self.ports, &entries).await.unwrap();
        results
    }

    pub(super) async fn check(&self) {
        let checked = journal::check(&self.worker, &self.ports, self.worker_id);
        checked.await.unwrap();
    }

    /// The number under which a message is stored and its text, or why there is none.
    pub(super) async fn read(&self, chat: ChatKey, message: u64) -> String {
        let found = self
            .api
            .message(tenant(chat.app), chat.number, number(message));
        match found.await.unwrap() {
            Lookup::Live(message) => format!("{} {}", message.number, message.content.as_str()),
            other => format!("{other:?}"),
        }
    }

    pub(super) async fn messages_count(&self, chat: ChatKey) -> u64 {
        let found = self.api.chat(tenant(chat.app), chat.number).await;
        expect_live(found.unwrap()).messages_count
    }

    pub(super) async fn back_up(&self) {
        let copy = |table| {
            format!(
                "DROP TABLE IF EXISTS old_{table}; CREATE TABLE old_{table} LIKE {table}; INSERT INTO old_{table} SELECT * FROM {table};"
            )
        };
        self.database.execute(TABLES.map(copy).concat()).await;
    }
}

/// Replaces the rows with those of the last `back_up`.
pub(super) async fn go_back(database: &Database) {
    let restore =
        |table| format!("DELETE FROM {table}; INSERT INTO {table} SELECT * FROM old_{table};");
    let sql = format!("START TRANSACTION; {} COMMIT", TABLES.map(restore).concat());
    database.execute(sql).await;
}

//! The store: `Store`, `Writer` and `Commits` in SQL.
//!
//! One implementation for SQLite, MySQL, MariaDB and Vitess. Apart from opening and migrating a
//! database, all differences are in `Dialect`. Statements use no RETURNING and no INSERT IGNORE: a
//! SELECT or a `Conflict` shows which rows exist.
//!
//! For Vitess, every statement about an application names its `app_id`. A statement that locks rows
//! of applications stays within one partition, because no shard detects a deadlock across shards. A
//! subquery that has to read the same snapshot takes `app_id` from the outer query.

mod activity;
mod applications;
mod bind;
mod change_items;
mod change_log;
mod changes;
mod cleanups;
mod commits;
mod decode;
mod dialect;
mod driver;
mod erasures;
mod file_states;
mod files;
mod fold;
mod gaps;
mod global_reader;
mod inbox;
mod journal_cursor;
mod journaled;
mod keys;
mod ledger;
mod limits;
mod list;
mod members;
mod message_counts;
#[cfg(feature = "cluster")]
mod mysql;
mod numbers;
mod pool;
mod profiles;
mod purge;
mod purge_cursors;
mod reactions;
mod read_positions;
mod reader;
mod removal;
mod restore;
mod retention;
mod rows;
mod schema;
mod sequences;
mod sqlite;
mod statement;
mod sweeps;
mod truncations;
mod tx;
mod upkeep;
mod watermarks;
mod webhooks;
mod window;
mod writer;

#[cfg(feature = "cluster")]
pub use mysql::{
    DatabaseOwner, Migrated, MysqlSettings, SeparatedCopy, after_restore, migrate, migrate_for,
    open_mysql,
};
pub use numbers::SqlNumbers;
pub use restore::RaisedSequences;
pub use sqlite::{backup, files_of, open_sqlite};

use crate::batcher::Batcher;
use crate::identity::Identity;
use bind::Bind;
use dialect::Dialect;
use driver::Row;
use model::error::{Error, Result};
use model::{AppId, Partitions, Uid};
use pool::Connections;
use ports::{Journal, Store, StoredRequest};
use read_positions::ReadPosition;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tx::Tx;

/// The SQL store behind all ports that read or write rows. Cheap to clone.
#[derive(Clone)]
pub struct SqlStore {
    reads: Connections,
    writes: Connections,
    backend: Backend,
    stored_requests: Batcher<(AppId, Uid), Result<Option<StoredRequest>>>,
    read_positions: Batcher<ReadPosition, Result<bool>>,
    journal: Option<Arc<dyn Journal>>,
}

/// The database behind the store.
#[derive(Clone)]
struct Backend {
    dialect: &'static Dialect,
    /// The address of the server without credentials; `None` for a database in this process.
    address: Option<Arc<str>>,
    /// Checks that a new connection reaches a primary, once for all callers that wait. `None`
    /// without a server.
    probe: Option<Batcher<(), Result<()>>>,
    /// Sends when another server has become the primary. `None` without a server.
    failovers: Option<watch::Sender<()>>,
    statement_timeout: Duration,
    partitions: Partitions,
    /// Stays unknown for a database in this process.
    identity: Identity,
}

impl Backend {
    fn error(&self, error: sqlx::Error) -> Error {
        self.with_address((self.dialect.classify)(error))
    }

    fn commit_error(&self, error: sqlx::Error) -> Error {
        self.with_address((self.dialect.classify_commit)(error))
    }

    /// See `SqlStore::write`.
    async fn write<T>(
        &self,
        connections: &Connections,
        work: impl AsyncFnOnce(&mut Tx) -> Result<T>,
    ) -> Result<T> {
        let session = self.session(connections).await?;
        let mut tx = Tx::begin(session, self.dialect.begin_write).await?;
        match work(&mut tx).await {
            Ok(value) => tx.commit().await.map(|()| value),
            Err(error) => {
                tx.rollback().await;
                Err(error)
            }
        }
    }

    /// Adds the address of the server to `Unavailable` errors.
    fn with_address(&self, error: Error) -> Error {
        match (error, &self.address) {
            (Error::Unavailable { component, source }, Some(address)) => {
                Error::unavailable(component, format!("{address}: {source}"))
            }
            (error, _) => error,
        }
    }
}

impl Store for SqlStore {}

impl SqlStore {
    fn new(reads: Connections, writes: Connections, backend: Backend) -> Self {
        let (pool, of) = (reads.clone(), backend.clone());
        let find = move |uids| reader::stored_requests(of.clone(), pool.clone(), uids);
        let (pool, of) = (writes.clone(), backend.clone());
        let raise = move |positions| read_positions::raise(of.clone(), pool.clone(), positions);
        Self {
            reads,
            writes,
            backend,
            stored_requests: Batcher::new(find),
            read_positions: Batcher::new(raise),
            journal: None,
        }
    }

    /// Waits for running statements and closes every connection.
    pub async fn close(&self) {
        self.reads.pool.close().await;
        self.writes.pool.close().await;
    }

    /// Begins a transaction whose statements all read the same snapshot.
    async fn begin_read(&self) -> Result<Tx> {
        let session = self.backend.session(&self.reads).await?;
        Tx::begin(session, self.backend.dialect.begin_read).await
    }

    /// Runs `work` in a transaction that may write. Commits if it succeeds, otherwise rolls back.
    async fn write<T>(&self, work: impl AsyncFnOnce(&mut Tx) -> Result<T>) -> Result<T> {
        self.backend.write(&self.writes, work).await
    }

    /// Executes one UPDATE or DELETE in its own transaction; returns whether it found a row.
    async fn update_one(&self, sql: impl Into<String>, values: impl Bind) -> Result<bool> {
        self.write(async |tx| tx.run(sql, values).await.map(|found| found > 0))
            .await
    }

    async fn fetch_all(&self, sql: impl Into<String>, values: impl Bind) -> Result<Vec<Row>> {
        let mut session = self.backend.session(&self.reads).await?;
        session.fetch_all(sql, values).await
    }

    async fn fetch_optional(
        &self,
        sql: impl Into<String>,
        values: impl Bind,
    ) -> Result<Option<Row>> {
        let mut session = self.backend.session(&self.reads).await?;
        session.fetch_optional(sql, values).await
    }
}

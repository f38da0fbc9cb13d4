//! A pooled connection (`Session`), and a transaction on it (`Tx`).
//!
//! A connection whose last statement or transaction may not have ended (a dropped future, a
//! timeout, a failed rollback) is closed instead of being returned to the pool. Its next user would
//! otherwise read the answer to another statement or an old snapshot, or write into a transaction
//! that is not its own.

use super::Backend;
use super::bind::Bind;
use super::driver::{Connection, Row};
use super::limits::{Limits, with_timeout};
use super::statement::insert;
use admission::Permit;
use model::error::Result;
use model::{AppId, Partitions, Uid};
use std::collections::BTreeSet;
use std::time::Duration;

/// How long a rollback may take before the connection is closed instead.
const ROLLBACK_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct Session {
    conn: Connection,
    backend: Backend,
    limits: Limits,
    /// No statement or transaction is in progress.
    idle: bool,
    _permit: Permit,
}

impl Session {
    pub(super) fn new(conn: Connection, permit: Permit, backend: Backend) -> Self {
        Self {
            conn,
            limits: Limits::new(&backend),
            backend,
            idle: true,
            _permit: permit,
        }
    }

    pub(super) async fn fetch_all(
        &mut self,
        sql: impl Into<String>,
        values: impl Bind,
    ) -> Result<Vec<Row>> {
        let (sql, parameters) = (sql.into(), values.parameters());
        let was_idle = self.start();
        let fetched = self.limits.run(self.conn.fetch_all(sql, parameters)).await;
        self.end(was_idle, fetched)
    }

    pub(super) async fn fetch_optional(
        &mut self,
        sql: impl Into<String>,
        values: impl Bind,
    ) -> Result<Option<Row>> {
        let (sql, parameters) = (sql.into(), values.parameters());
        let was_idle = self.start();
        let fetched = self
            .limits
            .run(self.conn.fetch_optional(sql, parameters))
            .await;
        self.end(was_idle, fetched)
    }

    async fn run(&mut self, sql: impl Into<String>, values: impl Bind) -> Result<u64> {
        let (sql, parameters) = (sql.into(), values.parameters());
        let was_idle = self.start();
        let done = self.limits.run(self.conn.run(sql, parameters)).await;
        self.end(was_idle, done)
    }

    pub(super) fn dialect(&self) -> &'static super::Dialect {
        self.backend.dialect
    }

    fn start(&mut self) -> bool {
        std::mem::replace(&mut self.idle, false)
    }

    /// After an answer, even an error, the connection is in the same state as before the statement.
    fn end<T>(&mut self, was_idle: bool, done: sqlx::Result<T>) -> Result<T> {
        let answered = matches!(done, Ok(_) | Err(sqlx::Error::Database(_)));
        self.idle = was_idle && answered;
        done.map_err(|error| self.backend.error(error))
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        if !self.idle {
            self.conn.close_on_drop();
        } else {
            self.limits.release(&mut self.conn);
        }
    }
}

/// Ends with `commit` or `rollback`. If it is dropped earlier, its connection is closed.
pub(super) struct Tx {
    session: Session,
}

impl Tx {
    pub(super) async fn begin(mut session: Session, statement: &'static str) -> Result<Self> {
        session.start();
        let begun = session
            .limits
            .run(session.conn.run_unprepared(statement))
            .await;
        session.end(false, begun)?;
        Ok(Self { session })
    }

    pub(super) fn session(&mut self) -> &mut Session {
        &mut self.session
    }

    pub(super) fn dialect(&self) -> &'static super::Dialect {
        self.session.dialect()
    }

    pub(super) async fn run(&mut self, sql: impl Into<String>, values: impl Bind) -> Result<u64> {
        self.session.run(sql, values).await
    }

    pub(super) async fn fetch_all(
        &mut self,
        sql: impl Into<String>,
        values: impl Bind,
    ) -> Result<Vec<Row>> {
        self.session.fetch_all(sql, values).await
    }

    pub(super) async fn fetch_optional(
        &mut self,
        sql: impl Into<String>,
        values: impl Bind,
    ) -> Result<Option<Row>> {
        self.session.fetch_optional(sql, values).await
    }

    pub(super) fn partitions(&self) -> Partitions {
        self.session.backend.partitions
    }

    /// Stores the id by which the journal knows this transaction, which concerns these
    /// applications.
    pub(super) async fn record_commit(
        &mut self,
        commit: Uid,
        apps: impl IntoIterator<Item = AppId>,
    ) -> Result<()> {
        let partitions = apps.into_iter().map(|app| self.partitions().of(app));
        let mut partitions: BTreeSet<u32> = partitions.collect();
        if partitions.is_empty() {
            partitions.insert(0);
        }
        self.record_commit_in(commit, partitions).await
    }

    /// Once for each partition, because each shard can lose its part of a transaction.
    pub(super) async fn record_commit_in(
        &mut self,
        commit: Uid,
        partitions: BTreeSet<u32>,
    ) -> Result<()> {
        let copies = partitions.len() as u64;
        let rows: Vec<_> = partitions.iter().map(|id| (commit, *id, copies)).collect();
        let sql = insert("commits", &["id", "partition_id", "copies"], rows.len());
        self.run(sql, rows).await.map(drop)
    }

    /// After an error the transaction must not be used any more.
    pub(super) async fn commit(&mut self) -> Result<()> {
        let Session { conn, limits, .. } = &mut self.session;
        let committed = limits.run(conn.run_unprepared("COMMIT")).await;
        match committed {
            Ok(()) => {
                self.session.idle = true;
                Ok(())
            }
            Err(error) => {
                let answered = matches!(error, sqlx::Error::Database(_));
                let error = self.session.backend.commit_error(error);
                if answered {
                    self.rollback().await;
                }
                Err(error)
            }
        }
    }

    /// Also ends transactions that only read. If the database has already rolled back on its own,
    /// ROLLBACK fails, and the connection is closed.
    pub(super) async fn rollback(&mut self) {
        let Session { conn, limits, .. } = &mut self.session;
        let done = with_timeout(
            ROLLBACK_TIMEOUT,
            limits.run(conn.run_unprepared("ROLLBACK")),
        )
        .await;
        self.session.idle = done.is_ok();
    }
}

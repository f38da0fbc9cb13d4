//! A pooled connection (`Session`), and a transaction on it (`Tx`).
//!
//! A connection whose last statement or transaction may not have ended (a dropped future, a
//! timeout, a failed rollback) is closed instead of being returned to the pool. Its next user would
//! otherwise read the answer to another statement or an old snapshot, or write into a transaction
//! that is not its own.

use super::Backend;
use super::bind::Bind;
use super::limits::{Limits, with_timeout};
use admission::Permit;
use model::Uid;
use model::error::Result;
use sqlx::any::AnyRow;
use sqlx::pool::PoolConnection;
use sqlx::{Any, AssertSqlSafe, Executor};
use std::time::Duration;

/// How long a rollback may take before the connection is closed instead.
const ROLLBACK_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct Session {
    conn: PoolConnection<Any>,
    backend: Backend,
    limits: Limits,
    /// No statement or transaction is in progress.
    idle: bool,
    _permit: Permit,
}

impl Session {
    pub(super) fn new(conn: PoolConnection<Any>, permit: Permit, backend: Backend) -> Self {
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
    ) -> Result<Vec<AnyRow>> {
        let query = values.bind_to(sqlx::query(AssertSqlSafe(sql.into())));
        let was_idle = self.start();
        let fetched = self.limits.run(query.fetch_all(&mut *self.conn)).await;
        self.end(was_idle, fetched)
    }

    pub(super) async fn fetch_optional(
        &mut self,
        sql: impl Into<String>,
        values: impl Bind,
    ) -> Result<Option<AnyRow>> {
        let query = values.bind_to(sqlx::query(AssertSqlSafe(sql.into())));
        let was_idle = self.start();
        let fetched = self.limits.run(query.fetch_optional(&mut *self.conn)).await;
        self.end(was_idle, fetched)
    }

    async fn run(&mut self, sql: impl Into<String>, values: impl Bind) -> Result<u64> {
        let query = values.bind_to(sqlx::query(AssertSqlSafe(sql.into())));
        let was_idle = self.start();
        let done = self.limits.run(query.execute(&mut *self.conn)).await;
        self.end(was_idle, done).map(|done| done.rows_affected())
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
        let begun = session.limits.run(session.conn.execute(statement)).await;
        session.end(false, begun)?;
        Ok(Self { session })
    }

    pub(super) fn session(&mut self) -> &mut Session {
        &mut self.session
    }

    pub(super) fn dialect(&self) -> &'static super::Dialect {
        self.session.backend.dialect
    }

    pub(super) async fn run(&mut self, sql: impl Into<String>, values: impl Bind) -> Result<u64> {
        self.session.run(sql, values).await
    }

    pub(super) async fn fetch_all(
        &mut self,
        sql: impl Into<String>,
        values: impl Bind,
    ) -> Result<Vec<AnyRow>> {
        self.session.fetch_all(sql, values).await
    }

    pub(super) async fn fetch_optional(
        &mut self,
        sql: impl Into<String>,
        values: impl Bind,
    ) -> Result<Option<AnyRow>> {
        self.session.fetch_optional(sql, values).await
    }

    /// Stores the id by which the journal knows this transaction.
    pub(super) async fn record_commit(&mut self, commit: Uid) -> Result<()> {
        let sql = "INSERT INTO commits (id) VALUES (?)";
        self.run(sql, commit).await.map(drop)
    }

    /// After an error the transaction must not be used any more.
    pub(super) async fn commit(&mut self) -> Result<()> {
        let Session { conn, limits, .. } = &mut self.session;
        let committed = limits.run(conn.execute("COMMIT")).await;
        match committed {
            Ok(_) => {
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
        let done = with_timeout(ROLLBACK_TIMEOUT, limits.run(conn.execute("ROLLBACK"))).await;
        self.session.idle = done.is_ok();
    }
}

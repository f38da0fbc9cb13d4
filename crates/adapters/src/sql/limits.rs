//! Ends the wait for an answer of the database: after a timeout, or when another server has become
//! the primary.

use super::Backend;
use super::driver::Connection;
use futures::FutureExt;
use std::io::{Error as IoError, ErrorKind};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::watch;

/// How long the ping may take with which sqlx takes a connection back into the pool. Without a
/// limit, a server that never answers would occupy this place in the pool for ever.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(10);

/// What ends the wait for an answer on one connection.
pub(super) struct Limits {
    timeout: Duration,
    failovers: Option<watch::Receiver<()>>,
}

impl Limits {
    /// For a connection that was just taken from the pool.
    pub(super) fn new(backend: &Backend) -> Self {
        Self {
            timeout: backend.statement_timeout,
            failovers: backend.failovers.as_ref().map(watch::Sender::subscribe),
        }
    }

    /// After a failover, fails without sending the statement.
    pub(super) async fn run<T>(
        &mut self,
        statement: impl Future<Output = sqlx::Result<T>>,
    ) -> sqlx::Result<T> {
        let timeout = self.timeout;
        tokio::select! {
            biased;
            error = self.failover() => Err(error),
            done = with_timeout(timeout, statement) => done,
        }
    }

    /// Returns once the connection no longer leads to the primary, and from then on at once.
    pub(super) async fn failover(&mut self) -> sqlx::Error {
        if let Some(failovers) = &mut self.failovers
            && failovers.changed().await.is_ok()
        {
            failovers.mark_changed();
            let problem = "another server has become the primary";
            return IoError::new(ErrorKind::ConnectionAborted, problem).into();
        }
        std::future::pending().await
    }

    /// Returns a connection to a server to its pool, in the background, or closes it if the server
    /// does not answer. Any other connection returns when it is dropped.
    pub(super) fn release(&mut self, conn: &mut Connection) {
        let (Some(failovers), Ok(runtime)) = (self.failovers.take(), Handle::try_current()) else {
            return;
        };
        let mut limits = Self {
            timeout: RELEASE_TIMEOUT,
            failovers: Some(failovers),
        };
        let release = conn.return_to_pool().map(Ok);
        runtime.spawn(async move { limits.run(release).await });
    }
}

pub(super) async fn with_timeout<T>(
    timeout: Duration,
    statement: impl Future<Output = sqlx::Result<T>>,
) -> sqlx::Result<T> {
    let done = tokio::time::timeout(timeout, statement).await;
    done.map_err(|_| timed_out(timeout))?
}

/// The error for a server that did not answer within `timeout`.
pub(super) fn timed_out(timeout: Duration) -> sqlx::Error {
    IoError::new(ErrorKind::TimedOut, format!("no answer within {timeout:?}")).into()
}

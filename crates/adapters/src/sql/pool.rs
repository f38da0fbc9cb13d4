//! Takes a connection from a pool. While a caller waits, a probe checks that the server accepts
//! connections.
//!
//! A pool reports the same timeout whether the server is down, slow, or all connections are in use.

use super::Backend;
use super::driver::{self, Connection};
use super::limits::timed_out;
use super::tx::Session;
use admission::{Permit, Pool};
use futures::future::BoxFuture;
use model::PoolKind;
use model::error::{Error, Result};
use std::time::Duration;

/// How long a caller waits for a connection to a server, including the login.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);
/// After this time without a connection, the server is probed. If it refuses the probe, the caller
/// waits no longer.
pub(super) const PROBE_DELAY: Duration = Duration::from_secs(2);

/// How long a caller waits while others use the connections. A probe ends before.
const TURN_TIMEOUT: Duration = Duration::from_secs(5);

/// Connections, and whose turn it is to use one.
#[derive(Clone)]
pub(super) struct Connections {
    pub(super) pool: driver::Pool,
    admission: Pool,
}

impl From<driver::Pool> for Connections {
    fn from(pool: driver::Pool) -> Self {
        let capacity = pool.max_connections() as usize;
        let admission = Pool::new(PoolKind::DatabaseConnections, capacity);
        Self { pool, admission }
    }
}

impl Backend {
    /// Boxed, because the future is large, and would be a part of the future of every statement.
    pub(super) fn session<'a>(&'a self, of: &'a Connections) -> BoxFuture<'a, Result<Session>> {
        Box::pin(async {
            let permit = self.wait_for_turn(of).await?;
            let conn = self.acquire(&of.pool).await?;
            // Afterwards, because a new connection reads the id of its database.
            self.identity.check_unchanged()?;
            Ok(Session::new(conn, permit, self.clone()))
        })
    }

    async fn wait_for_turn(&self, of: &Connections) -> Result<Permit> {
        let probing = async {
            tokio::time::sleep(PROBE_DELAY).await;
            self.probe().await
        };
        tokio::select! {
            biased;
            permit = of.admission.acquire(TURN_TIMEOUT) => permit,
            Err(unavailable) = probing => Err(unavailable),
        }
    }

    /// `Busy`: all connections stayed in use. `Unavailable`: the server refuses connections or does
    /// not answer.
    pub(super) async fn acquire(&self, pool: &driver::Pool) -> Result<Connection> {
        if self.probe.is_none() {
            return pool.acquire().await.map_err(|error| self.error(error));
        }
        let mut server_answered = false;
        let second_attempt = async {
            tokio::time::sleep(PROBE_DELAY).await;
            self.probe().await?;
            server_answered = true;
            // The first attempt may be waiting for a connection that the network has lost.
            Ok::<_, Error>(pool.acquire().await)
        };
        let acquired = tokio::select! {
            biased;
            first = pool.acquire() => first,
            second = second_attempt => second?,
        };
        acquired.map_err(|error| match error {
            sqlx::Error::PoolTimedOut if !server_answered => self.error(timed_out(CONNECT_TIMEOUT)),
            error => self.error(error),
        })
    }

    /// Opens a connection after this call began, and so learns which server is the primary.
    pub(super) async fn probe(&self) -> Result<()> {
        let Some(probe) = &self.probe else {
            return Ok(());
        };
        let panicked = || Err(Error::internal("the probe of the database panicked"));
        let probed = probe.submit((), 0).await.unwrap_or_else(panicked);
        probed.map_err(|error| self.with_address(error))
    }
}

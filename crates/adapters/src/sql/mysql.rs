//! Opening the store on MySQL 8 and later, MariaDB 10.6 and later, or Vitess.
//!
//! Connections are opened when the first statement needs them, so programs and servers may start in
//! any order, and programs reconnect to a server that was down. Write transactions run at READ
//! COMMITTED, where a search for missing rows locks no gaps. Pages are read from one snapshot.

mod copy;
mod errors;
mod exclusive;
mod migrate;
mod primary;
mod system_id;

pub use migrate::{DatabaseOwner, Migrated, after_restore, migrate, migrate_for};
pub use system_id::SeparatedCopy;

use super::dialect::Dialect;
use super::driver::Pool;
use super::limits::with_timeout;
use super::pool::{CONNECT_TIMEOUT, Connections, PROBE_DELAY};
use super::{Backend, SqlStore};
use crate::batcher::Batcher;
use crate::identity::Identity;
use model::Partitions;
use model::endpoint::Endpoint;
use model::error::{Error, Result};
use primary::Primary;
use secrecy::ExposeSecret;
use sqlx::mysql::{MySqlConnectOptions, MySqlPoolOptions, MySqlSslMode};
use sqlx::pool::PoolConnectionMetadata;
use sqlx::{ConnectOptions, Connection, Executor, MySqlConnection};
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::{Arc, Weak};
use std::time::Duration;

#[derive(Clone, Debug)]
pub struct MysqlSettings {
    /// `mysql://user:password@host:port/database`.
    pub endpoint: Endpoint,
    /// The file that `endpoint.trust.ca_pem` was read from: sqlx accepts only a file, and reads it
    /// for each connection.
    pub ca_file: Option<PathBuf>,
    /// The maximum number of connections.
    pub connections: u32,
    pub partitions: Partitions,
}

/// Executed on every new connection.
///
/// Lock timeouts are short: a statement that waits longer fails with `Busy` and can be retried.
/// `wait_timeout` ends the transaction of a process that was suspended: its lock in `feeds` would
/// stop every other writer of the application.
const BEGIN_SESSION: &str = "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED; \
    SET SESSION sql_mode = 'STRICT_ALL_TABLES,ERROR_FOR_DIVISION_BY_ZERO,NO_ENGINE_SUBSTITUTION,\
    ONLY_FULL_GROUP_BY', innodb_lock_wait_timeout = 5, lock_wait_timeout = 10, \
    wait_timeout = 10";

static MYSQL: Dialect = Dialect {
    begin_read: "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; \
                 START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY",
    // Vitess keeps the level of the previous transaction.
    begin_write: "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; START TRANSACTION",
    lock: " FOR UPDATE",
    // MariaDB does not know FOR SHARE.
    share_lock: " LOCK IN SHARE MODE",
    skip_locked: " FOR UPDATE SKIP LOCKED",
    by_key: " FORCE INDEX (PRIMARY)",
    by_uid: " FORCE INDEX (messages_by_uid)",
    by_index: |name| format!(" FORCE INDEX ({name})"),
    join_in_order: "STRAIGHT_JOIN",
    // MariaDB does not support an alias for the new row, hence VALUES().
    upsert_clause: |_, assignments| {
        let assignments = assignments.replace("NEW(", "VALUES(");
        format!(" ON DUPLICATE KEY UPDATE {assignments}")
    },
    delete_some: |table, _, condition| format!("DELETE FROM {table} WHERE {condition} LIMIT ?"),
    expunge: None,
    classify: errors::classify,
    classify_commit: errors::classify_commit,
};

/// Longer than any lock timeout.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(30);

/// A connection that was idle for longer is tested with a ping before it is used.
const PING_AFTER_IDLE: Duration = Duration::from_secs(1);
/// Without an answer to the ping, the connection is replaced. A failover can drop all connections
/// silently.
const PING_TIMEOUT: Duration = Duration::from_secs(1);

/// Idle connections are closed after one to two times this, before the server closes them
/// (`wait_timeout`).
const IDLE_TIMEOUT: Duration = Duration::from_secs(3);

/// While the database is in use, a new connection looks this often for a new primary.
const PRIMARY_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Opens the store without connecting, so it works even if the server is unavailable. `Invalid` for
/// a wrong address. Must be called inside a tokio runtime.
pub fn open_mysql(settings: &MysqlSettings) -> Result<SqlStore> {
    let identity = Identity::default();
    let primary = Arc::new(Primary::default());
    let pool = pool_options(&primary, &identity)
        .max_connections(settings.connections)
        .connect_lazy_with(options(settings)?);
    let options = pool.connect_options();
    tokio::spawn(look_for_new_primary(
        options.clone(),
        Arc::downgrade(&primary),
    ));
    let backend = Backend {
        dialect: &MYSQL,
        address: Some(settings.endpoint.address().into()),
        failovers: Some(primary.failovers.clone()),
        probe: Some(Batcher::new(move |callers| {
            probe_for(callers.len(), options.clone(), primary.clone())
        })),
        statement_timeout: STATEMENT_TIMEOUT,
        partitions: settings.partitions,
        identity,
    };
    let connections = Connections::from(Pool::Mysql(pool));
    Ok(SqlStore::new(connections.clone(), connections, backend))
}

fn pool_options(primary: &Arc<Primary>, identity: &Identity) -> MySqlPoolOptions {
    let (for_old, for_new, identity) = (primary.clone(), primary.clone(), identity.clone());
    MySqlPoolOptions::new()
        .acquire_timeout(CONNECT_TIMEOUT)
        .idle_timeout(IDLE_TIMEOUT)
        .test_before_acquire(false)
        .before_acquire(move |conn, meta| Box::pin(may_reuse(conn, meta, for_old.clone())))
        .after_connect(move |conn, _| {
            let (primary, identity) = (for_new.clone(), identity.clone());
            Box::pin(async move {
                conn.execute(BEGIN_SESSION).await?;
                // The pool only logs this error. Callers get it from the probe.
                primary.admit(conn).await.map_err(sqlx::Error::config)?;
                primary.record_use();
                system_id::observe(conn, &identity).await
            })
        })
}

async fn may_reuse(
    conn: &mut MySqlConnection,
    meta: PoolConnectionMetadata,
    primary: Arc<Primary>,
) -> sqlx::Result<bool> {
    primary.record_use();
    if !primary.is_reached_by(meta.age) {
        return Ok(false);
    }
    if meta.idle_for > PING_AFTER_IDLE {
        with_timeout(PING_TIMEOUT, conn.ping()).await?;
    }
    Ok(true)
}

/// A busy pool opens no connections by itself. Ends when the store is dropped.
async fn look_for_new_primary(options: Arc<MySqlConnectOptions>, primary: Weak<Primary>) {
    loop {
        tokio::time::sleep(PRIMARY_CHECK_INTERVAL).await;
        let Some(primary) = primary.upgrade() else {
            return;
        };
        if primary.take_use()
            && let Err(error) = probe(&options, &primary).await
        {
            tracing::debug!(%error, "cannot look for a new primary");
        }
    }
}

/// Opens a connection outside of the pool and closes it. `Unavailable` if its server is read-only.
async fn probe(options: &MySqlConnectOptions, primary: &Primary) -> Result<()> {
    let connect = async {
        let mut conn = options.connect().await?;
        conn.execute(BEGIN_SESSION).await?;
        let admitted = primary.admit(&mut conn).await;
        conn.close().await.map(|()| admitted)
    };
    // Its callers wait no longer, and later ones wait for the next probe.
    let probed = with_timeout(CONNECT_TIMEOUT - PROBE_DELAY, connect).await;
    probed.map_err(errors::classify)??.check_writable()
}

/// Probes once, and returns the same result for each caller.
async fn probe_for(
    callers: usize,
    options: Arc<MySqlConnectOptions>,
    primary: Arc<Primary>,
) -> Vec<Result<()>> {
    let probed = probe(&options, &primary).await;
    let copy = |_| {
        probed
            .as_ref()
            .copied()
            .map_err(Error::copy_for_another_caller)
    };
    (0..callers).map(copy).collect()
}

/// The address with the TLS parameters of sqlx. Without `trust.plaintext` the certificate and host
/// name of the server are always verified, even if the address has a weaker `ssl-mode`. With
/// `trust.plaintext` the `ssl-mode` in the address applies; its default is PREFERRED: TLS if the
/// server offers it, without verification.
fn options(settings: &MysqlSettings) -> Result<MySqlConnectOptions> {
    let MysqlSettings {
        endpoint, ca_file, ..
    } = settings;
    let invalid = |problem: &str| {
        let fix = "write mysql://user:password@host:port/database";
        Error::invalid("address", model::InvalidValue::new(problem, fix))
    };
    let url = endpoint.url.expose_secret();
    let options = MySqlConnectOptions::from_str(url).map_err(|_| {
        invalid("the address of the database is not a URL, or one of its parameters is not valid")
    })?;
    if !url.starts_with("mysql:") && !url.starts_with("mariadb:") {
        return Err(invalid(
            "the address of the database does not start with mysql:// or mariadb://",
        ));
    }
    // `BEGIN_SESSION` sets the SQL mode. Vitess refuses the one of sqlx.
    let mut options = options.pipes_as_concat(false).no_engine_substitution(false);
    if !endpoint.trust.plaintext {
        options = options.ssl_mode(MySqlSslMode::VerifyIdentity);
    }
    Ok(match ca_file {
        Some(file) => options.ssl_ca(file),
        None => options,
    })
}

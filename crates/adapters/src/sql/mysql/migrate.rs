//! `chat-worker migrate`: creates the tables and updates them to the schema version of this
//! program.
//!
//! MySQL commits each statement that changes a table on its own, so a migration that was killed is
//! applied in part. Every migration can therefore be repeated from its start (`IF NOT EXISTS`), and
//! one that did not finish is repeated.

use super::super::decode::ColumnReader;
use super::super::restore::{RaisedSequences, raise_every_sequence};
use super::super::schema::SCHEMA;
use super::{
    BEGIN_SESSION, CONNECT_TIMEOUT, MysqlSettings, errors, open_mysql, options, system_id,
    with_timeout,
};
use model::error::{Error, Result};
use model::{InvalidValue, clock};
use sqlx::migrate::{MigrateError, Migrator};
use sqlx::mysql::MySqlConnectOptions;
use sqlx::{Connection, Executor, MySqlConnection};
use std::time::Duration;

static MIGRATIONS: Migrator = sqlx::migrate!("../../migrations/mysql");

/// Lets only one migration of a database run at a time; waits up to 60 seconds.
const LOCK: &str = "SELECT GET_LOCK(CONCAT('chat.migrate.', LEFT(SHA2(DATABASE(), 256), 40)), 60)";

const IS_LOCK_FREE: &str =
    "SELECT IS_FREE_LOCK(CONCAT('chat.migrate.', LEFT(SHA2(DATABASE(), 256), 40)))";

/// How often a running migration checks that it still has the lock.
const LOCK_CHECK_INTERVAL: Duration = Duration::from_secs(5);

const NO_SUCH_TABLE: u16 = 1146;

/// The schema versions before and after a migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Migrated {
    /// 0 if there was no schema.
    pub before: i64,
    pub after: i64,
}

/// The system that uses the database, and whether it may take over the database of another one.
#[derive(Clone, Debug)]
pub struct DatabaseOwner {
    pub name: String,
    pub adopts: bool,
}

/// Updates the tables to the schema version of this program; does nothing if they are up to date.
/// Safe to run in several processes at once, and after a migration that was killed. `SchemaTooNew`:
/// a newer program has migrated the database, and nothing was changed. `Busy`: another migration
/// has been running for more than a minute, or the connection broke. A retry continues.
pub async fn migrate(settings: &MysqlSettings) -> Result<Migrated> {
    migrate_for(settings, None).await
}

/// Like `migrate`, and records the owner of the database. `Invalid`: the database belongs to
/// another system, and nothing was changed.
pub async fn migrate_for(
    settings: &MysqlSettings,
    owner: Option<&DatabaseOwner>,
) -> Result<Migrated> {
    let backend = open_mysql(settings)?.backend;
    let options = options(settings)?;
    let connected = with_timeout(CONNECT_TIMEOUT, MySqlConnection::connect_with(&options)).await;
    let mut conn = connected.map_err(|error| backend.error(error))?;
    let migrated = migrate_on(&mut conn, &options, owner).await;
    // Closing the connection releases the lock.
    let _ = conn.close().await;
    migrated.map_err(|error| backend.with_address(error))
}

async fn migrate_on(
    conn: &mut MySqlConnection,
    options: &MySqlConnectOptions,
    owner: Option<&DatabaseOwner>,
) -> Result<Migrated> {
    conn.execute(BEGIN_SESSION)
        .await
        .map_err(errors::classify)?;
    let row = conn.fetch_one(LOCK).await.map_err(errors::classify)?;
    if ColumnReader::over(&row.into()).get::<Option<i64>>()? != Some(1) {
        return Err(Error::Busy(
            "another migration has been running for a minute".into(),
        ));
    }
    let before = version(conn).await?;
    if before > SCHEMA {
        return Err(too_new(before));
    }
    let is_new = match owner {
        Some(owner) => !is_recorded(conn, owner).await?,
        None => false,
    };
    // sqlx refuses to continue after an unfinished migration. Without its record, sqlx runs that
    // migration again.
    let delete = "DELETE FROM _sqlx_migrations WHERE success = FALSE";
    unless_table_missing(conn.execute(delete).await)?;
    tokio::select! {
        migrated = MIGRATIONS.run(&mut *conn) => migrated.map_err(migration_error)?,
        () = lock_lost(options) => {
            return Err(Error::Busy("the connection of the migration broke".into()));
        }
    }
    system_id::create(conn).await?;
    let after = version(conn).await?;
    if let Some(owner) = owner.filter(|_| is_new) {
        conn.execute("DELETE FROM owner")
            .await
            .map_err(errors::classify)?;
        let record = sqlx::query("INSERT INTO owner (name) VALUES (?)").bind(owner.name.clone());
        record.execute(conn).await.map_err(errors::classify)?;
    }
    Ok(Migrated { before, after })
}

/// Returns when the server has released the lock, because the connection of the migration broke.
/// The migration itself may wait forever then: while a table is changed, nothing is sent, and a NAT
/// or a load balancer drops such a connection silently.
async fn lock_lost(options: &MySqlConnectOptions) {
    loop {
        tokio::time::sleep(LOCK_CHECK_INTERVAL).await;
        // A server that does not answer now may still be running the migration.
        let checked = tokio::time::timeout(CONNECT_TIMEOUT, is_lock_free(options)).await;
        if let Ok(Ok(true)) = checked {
            return;
        }
    }
}

async fn is_lock_free(options: &MySqlConnectOptions) -> Result<bool> {
    let connected = MySqlConnection::connect_with(options).await;
    let mut conn = connected.map_err(errors::classify)?;
    let row = conn
        .fetch_one(IS_LOCK_FREE)
        .await
        .map_err(errors::classify)?;
    let _ = conn.close().await;
    Ok(ColumnReader::over(&row.into()).get::<Option<i64>>()? == Some(1))
}

/// Whether `owner` is recorded already. Fails if another owner is recorded, unless `owner` adopts
/// the database.
async fn is_recorded(conn: &mut MySqlConnection, owner: &DatabaseOwner) -> Result<bool> {
    let row = unless_table_missing(conn.fetch_optional("SELECT name FROM owner").await)?;
    let Some(row) = row.flatten() else {
        return Ok(false);
    };
    let recorded: String = ColumnReader::over(&row.into()).get()?;
    if recorded != owner.name && !owner.adopts {
        return Err(Error::invalid(
            "database",
            InvalidValue::new(
                format!("belongs to the ChatSystem {recorded}"),
                "use another database, or take this one over with --adopt (spec.adoptDatabase: true)",
            ),
        ));
    }
    Ok(recorded == owner.name)
}

/// The version in `schema_info`; 0 if this table is missing or empty.
async fn version(conn: &mut MySqlConnection) -> Result<i64> {
    let row = unless_table_missing(conn.fetch_optional("SELECT version FROM schema_info").await)?;
    row.flatten()
        .map_or(Ok(0), |row| ColumnReader::over(&row.into()).get())
}

/// `None` if the table does not exist.
fn unless_table_missing<T>(result: sqlx::Result<T>) -> Result<Option<T>> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(error) if errors::number(&error) == Some(NO_SUCH_TABLE) => Ok(None),
        Err(error) => Err(errors::classify(error)),
    }
}

fn too_new(schema: i64) -> Error {
    Error::SchemaTooNew {
        schema,
        program: SCHEMA,
    }
}

fn migration_error(error: MigrateError) -> Error {
    match error {
        MigrateError::VersionMissing(version) | MigrateError::VersionTooNew(version, _) => {
            too_new(version)
        }
        MigrateError::VersionMismatch(version) => Error::unavailable(
            "database",
            format!(
                "version {version} of its schema was created by other statements than those of this program"
            ),
        ),
        MigrateError::Execute(error) | MigrateError::ExecuteMigration(error, _) => {
            errors::classify(error)
        }
        other => Error::unavailable("database", other),
    }
}

/// To be called after the database was restored from a backup, while nothing else writes to it.
/// Raises every sequence far above any number that can have been taken since the backup.
pub async fn after_restore(settings: &MysqlSettings) -> Result<RaisedSequences> {
    let mut store = open_mysql(settings)?;
    store.backend.statement_timeout = Duration::MAX;
    store.schema_ready().await?;
    let raised = store
        .write(async |tx| raise_every_sequence(tx, clock::now()).await)
        .await;
    store.close().await;
    raised
}

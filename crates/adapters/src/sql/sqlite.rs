//! Opening the store on SQLite: one writer, several readers, a write-ahead log, durable commits.
//!
//! `synchronous = FULL` in WAL mode syncs the log at every commit, so a committed row survives
//! power loss (<https://www.sqlite.org/pragma.html#pragma_synchronous>). Commits of one batch share
//! one sync.

mod dialect;

use super::decode::ColumnReader;
use super::driver::{Pool, Row};
use super::restore::{RaisedSequences, raise_every_sequence};
use super::{Backend, SqlStore};
use crate::identity::Identity;
use dialect::SQLITE;
use model::error::{Error, Result};
use model::{FileKey, Partitions, clock};
use sqlx::migrate::{MigrateError, Migrator};
use sqlx::sqlite::{SqliteConnectOptions, SqlitePoolOptions};
use sqlx::{Connection, Executor, SqliteConnection, SqlitePool};
use std::path::Path;
use std::time::Duration;

static MIGRATIONS: Migrator = sqlx::migrate!("../../migrations/sqlite");

/// One requester gets four of them.
const READERS: u32 = 6;

/// The `user_version` of a backup from which no program has started yet.
pub(super) const BACKUP_VERSION: i64 = 1;

/// Opens the database, creates it if it is missing, and updates its tables. Only one process may
/// have it open for writing; the caller holds a lock that ensures this.
///
/// `max_pages` limits the size of the file, for tests of a full disk.
pub async fn open_sqlite(file: &Path, max_pages: Option<u32>) -> Result<SqlStore> {
    let writes = pool(file, 1, max_pages).await?;
    migrate(&writes).await?;
    let reads = pool(file, READERS, None).await?;
    let backend = Backend {
        dialect: &SQLITE,
        address: None,
        probe: None,
        failovers: None,
        statement_timeout: Duration::MAX,
        partitions: Partitions::ONE,
        identity: Identity::default(),
    };
    let store = SqlStore::new(
        Pool::Sqlite(reads).into(),
        Pool::Sqlite(writes).into(),
        backend,
    );
    store.raise_sequences_after_restore().await?;
    Ok(store)
}

async fn pool(file: &Path, size: u32, max_pages: Option<u32>) -> Result<SqlitePool> {
    // All writes wait for a checkpoint. One of 4,000 pages took 55 ms; with 1,000, accepting was
    // about 5 % slower.
    let mut pragmas =
        "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA busy_timeout = 5000; \
                       PRAGMA wal_autocheckpoint = 2000; PRAGMA journal_size_limit = 67108864; \
                       PRAGMA cache_size = -4000; PRAGMA temp_store = MEMORY; PRAGMA secure_delete = ON;"
            .to_owned();
    if let Some(pages) = max_pages {
        pragmas.push_str(&format!("PRAGMA max_page_count = {pages};"));
    }
    let options = options(file).create_if_missing(true);
    let cannot_open = |error: sqlx::Error| {
        let problem = format!("cannot open {}: {error}", file.display());
        Error::unavailable("database", problem)
    };
    // The pool retries until it times out, and then does not report the cause. This first
    // connection does.
    let mut first = SqliteConnection::connect_with(&options)
        .await
        .map_err(cannot_open)?;
    let statements = sqlx::raw_sql(sqlx::AssertSqlSafe(pragmas.clone()));
    first.execute(statements).await.map_err(cannot_open)?;
    first.close().await.map_err(cannot_open)?;
    SqlitePoolOptions::new()
        .max_connections(size)
        .acquire_timeout(Duration::from_secs(5))
        .idle_timeout(None)
        .max_lifetime(None)
        .test_before_acquire(false)
        .after_connect(move |conn, _| {
            let pragmas = sqlx::AssertSqlSafe(pragmas.clone());
            Box::pin(async move { conn.execute(sqlx::raw_sql(pragmas)).await.map(drop) })
        })
        .connect_with(options)
        .await
        .map_err(cannot_open)
}

pub(super) fn options(file: &Path) -> SqliteConnectOptions {
    SqliteConnectOptions::new().filename(file)
}

async fn migrate(pool: &SqlitePool) -> Result<()> {
    MIGRATIONS.run(pool).await.map_err(|error| match error {
        MigrateError::VersionMissing(version) | MigrateError::VersionTooNew(version, _) => {
            Error::unavailable(
                "database",
                format!(
                    "its schema has version {version}, which is newer than this program knows; \
                 start the program that wrote it, or a later one"
                ),
            )
        }
        MigrateError::VersionMismatch(version) => Error::unavailable(
            "database",
            format!(
                "version {version} of its schema was created by other statements than those of this program"
            ),
        ),
        other => Error::unavailable("database", other),
    })
}

impl SqlStore {
    /// A backup does not contain the numbers that were taken after it was made. The first start
    /// from a backup therefore continues all sequences far higher.
    async fn raise_sequences_after_restore(&self) -> Result<()> {
        let raised = self.write(raise_sequences_of_backup).await?;
        if let Some(RaisedSequences { scopes, by }) = raised {
            tracing::warn!(
                scopes,
                by,
                "started from a backup: numbers continue higher. Keys, members and webhooks are as they were then: revoked keys and removed members are back, so revoke and remove them again. So are erased users"
            );
        }
        Ok(())
    }

    /// Limits the size of the file to `pages`, for tests of a full disk.
    pub async fn set_max_pages(&self, pages: u32) -> Result<()> {
        let mut session = self.backend.session(&self.writes).await?;
        let sql = format!("PRAGMA max_page_count = {pages}");
        session.fetch_all(sql, ()).await.map(drop)
    }
}

/// `None` if the database is not a backup.
async fn raise_sequences_of_backup(tx: &mut super::Tx) -> Result<Option<RaisedSequences>> {
    let row = tx.fetch_optional("PRAGMA user_version", ()).await?;
    let version: i64 = row
        .as_ref()
        .map_or(Ok(0), |row| ColumnReader::over(row).get())?;
    if version != BACKUP_VERSION {
        return Ok(None);
    }
    let raised = raise_every_sequence(tx, clock::now()).await?;
    tx.run("PRAGMA user_version = 0", ()).await?;
    Ok(Some(raised))
}

/// Writes a consistent copy of the database `file` to `target`, while other connections read and
/// write. The copy is marked, so that a program that starts from it gives no number twice. Does not
/// overwrite an existing file.
pub async fn backup(file: &Path, target: &Path) -> Result<()> {
    if target.exists() {
        let problem = format!("{} exists already; name another file", target.display());
        return Err(Error::unavailable("backup", problem));
    }
    let unavailable = |error: sqlx::Error| Error::unavailable("backup", error);
    let mut conn = SqliteConnection::connect_with(&options(file))
        .await
        .map_err(unavailable)?;
    conn.execute("PRAGMA busy_timeout = 5000")
        .await
        .map_err(unavailable)?;
    // Written under a temporary name first, so that a file called `target` is always complete.
    let partial = target.with_added_extension("partial");
    remove(&partial)?;
    create_private(&partial)?;
    let copied = sqlx::query("VACUUM INTO ?")
        .bind(partial.to_string_lossy().into_owned())
        .execute(&mut conn)
        .await
        .map_err(unavailable);
    conn.close().await.map_err(unavailable)?;
    let finished = match copied {
        Ok(_) => finish(&partial, target).await,
        Err(error) => Err(error),
    };
    if finished.is_err() {
        remove(&partial)?;
    }
    finished
}

/// The files that a database, which may be a backup, needs besides itself, ascending, with their
/// sizes.
pub async fn files_of(database: &Path) -> Result<Vec<(FileKey, u64)>> {
    let reading = async {
        let mut conn = SqliteConnection::connect_with(&options(database)).await?;
        let rows = conn
            .fetch_all("SELECT app_id, id, size FROM files WHERE size > 0 ORDER BY app_id, id")
            .await?;
        conn.close().await.map(|()| rows)
    };
    let rows = reading
        .await
        .map_err(|error| Error::unavailable("SQLite database", error))?;
    let file = |row: Row| {
        let mut row = ColumnReader::over(&row);
        Ok((row.file_key()?, row.count()?))
    };
    rows.into_iter().map(Row::from).map(file).collect()
}

/// Marks the copy as a backup, syncs it and renames it to `target`.
async fn finish(partial: &Path, target: &Path) -> Result<()> {
    let unavailable = |error: sqlx::Error| Error::unavailable("backup", error);
    let mut copy = SqliteConnection::connect_with(&options(partial))
        .await
        .map_err(unavailable)?;
    let mark = format!("PRAGMA user_version = {BACKUP_VERSION}");
    copy.execute(sqlx::raw_sql(sqlx::AssertSqlSafe(mark)))
        .await
        .map_err(unavailable)?;
    copy.close().await.map_err(unavailable)?;
    std::fs::File::open(partial)
        .and_then(|copy| copy.sync_all())
        .and_then(|()| std::fs::rename(partial, target))
        .map_err(|error| Error::unavailable("backup", error))
}

/// Creates an empty file that only its owner can read, and that SQLite fills: a backup contains
/// every message.
fn create_private(partial: &Path) -> Result<()> {
    let mut options = std::fs::OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let created = options.open(partial);
    created
        .map(drop)
        .map_err(|error| Error::unavailable("backup", error))
}

/// Removes what an interrupted backup left behind.
fn remove(partial: &Path) -> Result<()> {
    match std::fs::remove_file(partial) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(Error::unavailable("backup", error))
        }
        _ => Ok(()),
    }
}

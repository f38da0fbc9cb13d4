//! `chat-worker copy`: copies the tables of a single process from SQLite.

use super::super::SqlStore;
use super::super::decode::{ColumnReader, damaged};
use super::super::driver::{Parameters, Row, Value};
use super::super::removal::TABLES_OF_AN_APPLICATION;
use super::super::restore::raise_every_sequence;
use super::super::schema::SCHEMA;
use super::super::sqlite::{BACKUP_VERSION, options};
use super::super::statement::{insert, insert_chunks};
use futures::TryStreamExt;
use model::error::{Error, Result};
use model::{InvalidValue, clock};
use ports::retry::retry;
use sqlx::sqlite::SqliteLockingMode;
use sqlx::{AssertSqlSafe, Connection, Executor, SqliteConnection};
use std::path::Path;
use std::time::Duration;

/// A transaction ends with the row that reaches this size.
const TRANSACTION_BYTES: usize = 1 << 20;
/// Rows of an interrupted copy that one transaction removes.
const ROWS_PER_DELETE: u32 = 5_000;

impl SqlStore {
    /// Copies all applications of the database `file`, which no process may use, into this one,
    /// which must have none. They appear at the end, together; an interrupted copy starts again.
    /// `progress` gets the name of a table and how many of its rows are copied so far.
    pub async fn copy_from_sqlite(
        &mut self,
        file: &Path,
        progress: &mut (dyn FnMut(&str, u64) + Send),
    ) -> Result<()> {
        self.backend.statement_timeout = Duration::MAX;
        self.schema_ready().await?;
        let (mut source, is_backup) = open(file).await?;
        if self.first_app_in("applications").await?.is_some() {
            let fix =
                "if an earlier copy has brought them, it is complete; otherwise use a new database";
            let problem = InvalidValue::new("has applications already", fix);
            return Err(Error::invalid("database", problem));
        }
        self.update_one("DELETE FROM restores", ()).await?;
        // Upkeep may still work on the rows of an interrupted copy, and add some to other tables.
        while self.empty_tables().await? {}
        let tables = TABLES_OF_AN_APPLICATION.map(|(table, _)| table);
        for table in ["restores"].into_iter().chain(tables) {
            self.copy_table(&mut source, table, TRANSACTION_BYTES, progress)
                .await?;
        }
        if is_backup {
            self.write(async |tx| raise_every_sequence(tx, clock::now()).await)
                .await?;
        }
        self.copy_table(&mut source, "applications", usize::MAX, progress)
            .await?;
        source.close().await.map_err(cannot_read)
    }

    /// Returns whether there were rows.
    async fn empty_tables(&self) -> Result<bool> {
        let mut had_rows = false;
        for (table, _) in TABLES_OF_AN_APPLICATION.into_iter().rev() {
            while let Some(app) = self.first_app_in(table).await? {
                let sql = format!("DELETE FROM {table} WHERE app_id = ? LIMIT ?");
                self.update_one(sql, (app, ROWS_PER_DELETE)).await?;
                had_rows = true;
            }
        }
        Ok(had_rows)
    }

    async fn first_app_in(&self, table: &str) -> Result<Option<i64>> {
        let sql = format!("SELECT app_id FROM {table} LIMIT 1");
        let row = self.fetch_optional(sql, ()).await?;
        row.map(|row| ColumnReader::over(&row).get()).transpose()
    }

    async fn copy_table(
        &self,
        source: &mut SqliteConnection,
        table: &str,
        transaction_bytes: usize,
        progress: &mut (dyn FnMut(&str, u64) + Send),
    ) -> Result<()> {
        let names = sqlx::query_scalar("SELECT name FROM pragma_table_info(?) ORDER BY cid");
        let names = names.bind(table).fetch_all(&mut *source).await;
        let names: Vec<String> = names.map_err(cannot_read)?;
        let columns: Vec<&str> = names.iter().map(String::as_str).collect();
        let mut rows = source.fetch(AssertSqlSafe(format!("SELECT * FROM {table}")));
        let mut copied = 0;
        loop {
            let (mut batch, mut sum) = (Vec::new(), 0);
            while sum < transaction_bytes
                && let Some(row) = rows.try_next().await.map_err(cannot_read)?
            {
                let row = Row::from(row).values().map_err(|_| damaged(table))?;
                sum += bytes(&row);
                batch.push(row);
            }
            retry(|| self.insert_all(table, &columns, &batch)).await?;
            copied += batch.len() as u64;
            progress(table, copied);
            if sum < transaction_bytes {
                return Ok(());
            }
        }
    }

    async fn insert_all(&self, table: &str, columns: &[&str], rows: &[Parameters]) -> Result<()> {
        self.write(async |tx| {
            for chunk in insert_chunks(rows, bytes) {
                tx.run(insert(table, columns, chunk.len()), chunk).await?;
            }
            Ok(())
        })
        .await
    }
}

/// Locks the file until the connection is closed. Also returns whether it is a backup.
async fn open(file: &Path) -> Result<(SqliteConnection, bool)> {
    let invalid =
        |problem: String, fix| Error::invalid("the file", InvalidValue::new(problem, fix));
    let opening = async {
        let options = options(file).locking_mode(SqliteLockingMode::Exclusive);
        let mut source = SqliteConnection::connect_with(&options).await?;
        source.execute("BEGIN EXCLUSIVE").await?;
        let sql = "SELECT version, user_version FROM schema_info, pragma_user_version";
        let versions: (i64, i64) = sqlx::query_as(sql).fetch_one(&mut source).await?;
        Ok::<_, sqlx::Error>((source, versions))
    };
    let (source, (schema, mark)) = opening.await.map_err(|error| {
        invalid(
            format!("cannot read {}: {error}", file.display()),
            "name the chat.db of a chat-standalone that is stopped, or a backup",
        )
    })?;
    if schema != SCHEMA {
        return Err(invalid(
            format!("has version {schema} of the schema, and this program {SCHEMA}"),
            "use chat-standalone and chat-worker of the same version",
        ));
    }
    Ok((source, mark == BACKUP_VERSION))
}

fn cannot_read(error: sqlx::Error) -> Error {
    Error::unavailable("SQLite database", error)
}

fn bytes(row: &Parameters) -> usize {
    let bytes = |value: &Value| match value {
        Value::Text(Some(text)) => text.len(),
        Value::Bytes(Some(bytes)) => bytes.len(),
        _ => 8,
    };
    row.0.iter().map(bytes).sum()
}

//! The second baseline: inserts the same rows into the same tables of SQLite with the same
//! durability, but without HTTP, without `Numbers`, and without checks whether a row already
//! exists.
//!
//! It uses the chat's driver directly, with one prepared statement for 64 rows.

use crate::messages::{MessageRow, insert_query, insert_statement};
use crate::text::TextGenerator;
use anyhow::Result;
use sqlx::sqlite::{SqliteConnectOptions, SqliteJournalMode, SqliteSynchronous};
use sqlx::{ConnectOptions, Connection, Executor, SqliteConnection};
use std::path::Path;
use std::time::Instant;

const TABLES: &str = include_str!("../../migrations/sqlite/0001_initial.sql");
const ROWS_PER_STATEMENT: usize = 64;

/// An open database with empty tables.
pub(crate) struct PlainInserts {
    connection: SqliteConnection,
    /// The SQL for `ROWS_PER_STATEMENT` rows, built once.
    statement: String,
    number: i64,
    text: TextGenerator,
}

impl PlainInserts {
    pub(crate) async fn open(dir: &Path) -> Result<Self> {
        let options = SqliteConnectOptions::new()
            .filename(dir.join("plain.db"))
            .create_if_missing(true)
            .journal_mode(SqliteJournalMode::Wal)
            .synchronous(SqliteSynchronous::Full)
            .pragma("wal_autocheckpoint", "2000")
            .pragma("cache_size", "-4000");
        let mut connection = options.connect().await?;
        connection.execute(sqlx::raw_sql(TABLES)).await?;
        Ok(Self {
            connection,
            statement: insert_statement("messages", ROWS_PER_STATEMENT),
            number: 0,
            text: TextGenerator::new(0),
        })
    }

    /// Inserts rows and returns the rows per second.
    pub(crate) async fn inserts(
        &mut self,
        rows: usize,
        rows_per_transaction: usize,
    ) -> Result<f64> {
        let rows: Vec<MessageRow> = (0..rows).map(|_| self.row()).collect();
        let start = Instant::now();
        for transaction in rows.chunks(rows_per_transaction) {
            self.connection.execute("BEGIN IMMEDIATE").await?;
            for rows in transaction.chunks(ROWS_PER_STATEMENT) {
                self.insert(rows).await?;
            }
            self.connection.execute("COMMIT").await?;
        }
        Ok(rows.len() as f64 / start.elapsed().as_secs_f64())
    }

    pub(crate) async fn close(self) -> Result<()> {
        Ok(self.connection.close().await?)
    }

    fn row(&mut self) -> MessageRow {
        self.number += 1;
        let mut uid = [0; 16];
        // Like a UUID of version 7: first a part that increases, then a random one.
        uid[..8].copy_from_slice(&self.number.to_be_bytes());
        uid[8..].copy_from_slice(&self.text.number(u64::MAX).to_be_bytes());
        MessageRow {
            app: 7,
            chat: self.number % 16 + 1,
            number: self.number,
            uid: uid.to_vec(),
            content: self.text.sentence(),
            at: 1_763_700_000_000,
        }
    }

    async fn insert(&mut self, rows: &[MessageRow]) -> Result<()> {
        let sql = match rows.len() {
            ROWS_PER_STATEMENT => self.statement.clone(),
            fewer => insert_statement("messages", fewer),
        };
        insert_query(sql, rows)
            .execute(&mut self.connection)
            .await?;
        Ok(())
    }
}

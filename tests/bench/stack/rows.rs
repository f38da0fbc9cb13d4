//! Writes the same rows as the chat to MySQL, directly and with few statements.

use crate::messages::{MessageRow, insert_query, insert_statement};
use anyhow::{Context, Result, ensure};
use sqlx::{AssertSqlSafe, Connection, Executor, MySqlConnection, Row as _};
use std::time::{Duration, Instant};

/// About 12 KB per statement. The last part of a larger one would wait for a TCP acknowledgement.
const ROWS_PER_STATEMENT: usize = 40;
/// Time for the chat to store accepted rows.
const TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct Database {
    connection: MySqlConnection,
    /// The SQL for `ROWS_PER_STATEMENT` rows, built once.
    statement: String,
}

impl Database {
    /// Inserts go to `table`, which has the columns of `messages`.
    pub(crate) async fn connect(address: &str, table: &str) -> Result<Self> {
        Ok(Self {
            connection: MySqlConnection::connect(address).await?,
            statement: insert_statement(table, ROWS_PER_STATEMENT),
        })
    }

    /// Inserts the rows in one transaction.
    pub(crate) async fn insert(&mut self, table: &str, rows: &[MessageRow]) -> Result<()> {
        let mut transaction = self.connection.begin().await?;
        for rows in rows.chunks(ROWS_PER_STATEMENT) {
            let sql = match rows.len() {
                ROWS_PER_STATEMENT => self.statement.clone(),
                fewer => insert_statement(table, fewer),
            };
            insert_query(sql, rows).execute(&mut *transaction).await?;
        }
        Ok(transaction.commit().await?)
    }

    pub(crate) async fn execute(&mut self, sql: String) -> Result<()> {
        self.connection
            .execute(sqlx::raw_sql(AssertSqlSafe(sql)))
            .await?;
        Ok(())
    }

    pub(crate) async fn query_number(&mut self, sql: String) -> Result<i64> {
        let row = sqlx::query(AssertSqlSafe(sql)).fetch_one(&mut self.connection);
        Ok(row.await?.try_get(0)?)
    }

    pub(crate) async fn app_id(&mut self, token: &str) -> Result<i64> {
        let sql = format!("SELECT app_id FROM applications WHERE token = '{token}'");
        self.query_number(sql)
            .await
            .context("the application is stored")
    }

    /// Waits until the table has this number of rows. Stubs, which have no `uid`, do not count.
    pub(crate) async fn wait_for_rows(&mut self, rows: u64, table: &str) -> Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        let count = || format!("SELECT COUNT(*) FROM {table} WHERE uid IS NOT NULL");
        while self.query_number(count()).await? < i64::try_from(rows)? {
            ensure!(Instant::now() < deadline, "not all {table} were stored");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Ok(())
    }
}

//! The id of the system in its database: created once, read by every new connection, and replaced
//! only in a copy.

use super::super::SqlStore;
use super::super::decode::{ColumnReader, damaged};
use super::super::driver::Row;
use super::errors;
use crate::identity::Identity;
use model::endpoint::RUN_MIGRATE;
use model::error::{Error, Result};
use model::{SystemId, clock};
use sqlx::{Executor, MySqlConnection};

const SELECT: &str = "SELECT id FROM system_id";
const INSERT: &str = "INSERT INTO system_id (id) VALUES (?)";
/// The error of the webhooks of a copy, for their owners.
const DISABLED_IN_COPY: &str = "disabled, because this system is a copy of another one";

/// What `separate_copy` has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SeparatedCopy {
    pub previous: SystemId,
    pub id: SystemId,
    pub disabled_webhooks: u64,
}

impl SqlStore {
    /// The system that this process belongs to. Known once a statement has succeeded.
    pub fn identity(&self) -> &Identity {
        &self.backend.identity
    }

    /// Reads the id from the database. `Unavailable`: it has none, or another one than before.
    pub async fn system_id(&self) -> Result<SystemId> {
        let Some(row) = self.fetch_optional(SELECT, ()).await? else {
            let problem = format!("it contains no system id; {RUN_MIGRATE}");
            let error = Error::unavailable("database", problem);
            return Err(self.backend.with_address(error));
        };
        let id = decode(&row)?;
        self.identity().observe(id);
        self.identity().check_unchanged().map(|()| id)
    }

    /// Makes a copy of a database a system of its own: gives it a new id and disables its webhooks,
    /// whose receivers belong to the original. The store cannot be used afterwards.
    pub async fn separate_copy(&self) -> Result<SeparatedCopy> {
        let previous = self.system_id().await?;
        let (id, now) = (SystemId::from_random(clock::random_u64()), clock::now());
        self.write(async |tx| {
            // Vitess cannot update the column that decides the shard.
            tx.run("DELETE FROM system_id", ()).await?;
            tx.run(INSERT, id.to_string()).await?;
            // The copy will have a journal of its own.
            let sql = "UPDATE journal_cursor SET entry_offset = NULL, written_at = NULL";
            tx.run(sql, ()).await?;
            let disable = "UPDATE webhooks SET enabled = 0, test_requested = 0, last_error = ?, \
                           lease = lease + 1, updated_at = ? WHERE enabled = 1";
            let disabled_webhooks = tx.run(disable, (DISABLED_IN_COPY.to_owned(), now)).await?;
            Ok(SeparatedCopy {
                previous,
                id,
                disabled_webhooks,
            })
        })
        .await
    }
}

/// Gives the database an id, unless it has one. The caller holds the lock of migrations.
pub(super) async fn create(conn: &mut MySqlConnection) -> Result<()> {
    let row = conn.fetch_optional(SELECT).await;
    if row.map_err(errors::classify)?.is_none() {
        let id = SystemId::from_random(clock::random_u64());
        let insert = sqlx::query(INSERT).bind(id.to_string());
        insert.execute(conn).await.map_err(errors::classify)?;
    }
    Ok(())
}

/// Reads the id on a new connection, which may lead to another database than the last one.
pub(super) async fn observe(conn: &mut MySqlConnection, identity: &Identity) -> sqlx::Result<()> {
    let row = match conn.fetch_optional(SELECT).await {
        // The table or the right to read it is missing. The pool would hide this error, so it is
        // left to `SqlStore::system_id`.
        Err(sqlx::Error::Database(_)) => None,
        row => row?,
    };
    if let Some(id) = row.and_then(|row| decode(&row.into()).ok()) {
        identity.observe(id);
    }
    Ok(())
}

fn decode(row: &Row) -> Result<SystemId> {
    let id: String = ColumnReader::over(row).get()?;
    id.parse().map_err(|_| damaged("the system id"))
}

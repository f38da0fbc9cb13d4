//! Whether this program can use the schema of the database.
//!
//! `schema_info` contains the version of the schema and the oldest program version that can still
//! use it (`readable_from`). A program therefore runs on its own schema version and on newer ones
//! that still support it. During a rollout, a migration that only adds runs before the programs are
//! replaced, and one that removes something runs after them.

use super::SqlStore;
use super::decode::ColumnReader;
use model::endpoint::RUN_MIGRATE;
use model::error::{Error, Result};

/// The last migration that this program contains. The program needs it.
pub(super) const SCHEMA: i64 = 2;

impl SqlStore {
    /// Ok if this program can use the schema. `Unavailable`: the schema is missing or too old.
    /// `SchemaTooNew`: the schema no longer supports this program.
    pub async fn schema_ready(&self) -> Result<()> {
        let sql = "SELECT version, readable_from FROM schema_info";
        let row = self.fetch_optional(sql, ()).await?;
        let (version, readable_from) = match &row {
            Some(row) => {
                let mut row = ColumnReader::over(row);
                (row.get()?, row.get()?)
            }
            None => (0, 0),
        };
        let checked = check_version(version, readable_from);
        checked.map_err(|error| self.backend.with_address(error))
    }
}

fn check_version(version: i64, readable_from: i64) -> Result<()> {
    if readable_from > SCHEMA {
        return Err(Error::SchemaTooNew {
            schema: version,
            program: SCHEMA,
        });
    }
    if version < SCHEMA {
        let problem =
            format!("its schema has version {version}, this program needs {SCHEMA}; {RUN_MIGRATE}");
        return Err(Error::unavailable("database", problem));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_needs_its_own_schema_version_or_a_later_one_that_supports_it() {
        assert!(check_version(SCHEMA, 1).is_ok());
        assert!(check_version(SCHEMA, SCHEMA).is_ok());
        assert!(check_version(SCHEMA + 5, SCHEMA).is_ok());
        assert!(matches!(
            check_version(SCHEMA - 1, 1),
            Err(Error::Unavailable { .. })
        ));
        assert!(matches!(
            check_version(SCHEMA + 5, SCHEMA + 1),
            Err(Error::SchemaTooNew { schema, program }) if (schema, program) == (SCHEMA + 5, SCHEMA)
        ));
    }
}

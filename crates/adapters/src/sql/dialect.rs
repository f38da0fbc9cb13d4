//! The differences between databases: SQL fragments and the meaning of errors.

use model::error::Error;

pub(super) struct Dialect {
    /// Starts a transaction that reads one snapshot.
    pub(super) begin_read: &'static str,
    /// Starts a transaction that may write.
    pub(super) begin_write: &'static str,
    /// Appended to a SELECT: locks the rows for writing until the transaction ends. Empty in
    /// SQLite, where a write transaction locks the whole database.
    pub(super) lock: &'static str,
    /// Like `lock`, but a shared lock: other transactions may also take it, but none may change the
    /// rows.
    pub(super) share_lock: &'static str,
    /// Like `lock`, but skips rows that another transaction has locked.
    pub(super) skip_locked: &'static str,
    /// Appended to the name of a table: forces a lookup by primary key. A scan would also lock the
    /// rows it passes, and wait for their locks.
    pub(super) by_key: &'static str,
    /// Like `by_key`, but forces the index on `uid`.
    pub(super) by_uid: &'static str,
    /// Like `by_key`, but forces the index with this name.
    pub(super) by_index: fn(name: &str) -> String,
    /// A join that the database executes in the order in which the tables are written.
    pub(super) join_in_order: &'static str,
    /// Appended to an INSERT into a table with this primary key: makes the assignments in a row
    /// that exists. `NEW(column)` is the value that would have been inserted. In MySQL, an
    /// assignment sees the results of those before it.
    pub(super) upsert_clause: fn(primary_key: &str, assignments: &str) -> String,
    /// A DELETE of rows of a table with this primary key that meet a condition. Its last parameter
    /// limits how many it deletes.
    pub(super) delete_some: fn(table: &str, primary_key: &str, condition: &str) -> String,
    /// Removes earlier versions of rows from the files of the database, if a program can. Its first
    /// column is 0 if that has succeeded.
    pub(super) expunge: Option<&'static str>,
    /// Translates the error of a statement.
    pub(super) classify: fn(sqlx::Error) -> Error,
    /// Translates the error of a COMMIT: either nothing was written, or the outcome is unknown.
    pub(super) classify_commit: fn(sqlx::Error) -> Error,
}

//! Follows the primary from one server to the next.
//!
//! After a failover, only new connections reach the new primary. The old ones stay open, to a
//! server that is read-only and falls behind, that never answers, or that still accepts writes
//! which are then lost. So each new connection tells which server it has reached. If that is
//! another one that accepts writes, all older connections are given up, also those in use.

use super::super::SqlStore;
use super::super::decode::ColumnReader;
use super::super::driver::Row;
use super::errors::{self, READ_ONLY};
use model::error::{Error, Result};
use parking_lot::Mutex;
use sqlx::{Executor, MySqlConnection};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// `read_only` is a number in MySQL, and a word since MariaDB 12.
const SELECT_SERVER: &str = "SELECT \
    CAST(CONCAT(@@hostname, ':', @@port, ' with server_id ', @@server_id) AS CHAR(320)), \
    CONCAT(@@read_only) NOT IN ('0', 'OFF') OR @@innodb_read_only, \
    LOCATE('Vitess', @@version) > 0";
/// Vitess follows the primaries of its shards itself, and any of them may answer `SELECT_SERVER`.
const VITESS: &str = "Vitess";

#[derive(Default)]
pub(super) struct Primary {
    current: Mutex<Option<Current>>,
    /// Sends when the primary has changed. Each connection that is in use has a receiver.
    pub(super) failovers: watch::Sender<()>,
    was_used: AtomicBool,
}

struct Current {
    name: String,
    since: Instant,
}

/// What a server says about itself.
pub(super) struct Server {
    name: String,
    is_read_only: bool,
}

impl Primary {
    /// Takes the server of a new connection for the primary. `Unavailable`: it is a replica, whose
    /// rows may be old. A primary that has become read-only is still read until there is a new one.
    pub(super) async fn admit(&self, conn: &mut MySqlConnection) -> Result<Server> {
        let row = conn.fetch_one(SELECT_SERVER).await;
        let server = decode(&row.map_err(errors::classify)?.into())?;
        self.record(&server, Instant::now())?;
        Ok(server)
    }

    /// Whether a connection of this age leads to the primary.
    pub(super) fn is_reached_by(&self, age: Duration) -> bool {
        let current = self.current.lock();
        current.as_ref().is_some_and(|it| age <= it.since.elapsed())
    }

    pub(super) fn record_use(&self) {
        self.was_used.store(true, Ordering::Relaxed);
    }

    /// Whether a connection is in use, or was since the last call.
    pub(super) fn take_use(&self) -> bool {
        self.was_used.swap(false, Ordering::Relaxed) || self.failovers.receiver_count() > 0
    }

    fn record(&self, server: &Server, now: Instant) -> Result<()> {
        let mut current = self.current.lock();
        if current.as_ref().is_some_and(|it| it.name == server.name) {
            return Ok(());
        }
        server.check_writable()?;
        let name = server.name.clone();
        if let Some(Current { name: old, .. }) = &*current {
            tracing::warn!(
                old,
                new = name,
                "the database has a new primary; connections to the old one are closed"
            );
            self.failovers.send_replace(());
        }
        *current = Some(Current { name, since: now });
        Ok(())
    }
}

impl Server {
    pub(super) fn check_writable(&self) -> Result<()> {
        if self.is_read_only {
            let problem = format!("the server is {}; {READ_ONLY}", self.name);
            return Err(Error::unavailable("database", problem));
        }
        Ok(())
    }
}

impl SqlStore {
    /// `Unavailable` if the server is read-only, or has more shards than there are partitions.
    pub async fn check_writable(&self) -> Result<()> {
        // The pool would say only after seconds why it gets no first connection.
        if self.identity().get().is_err() {
            self.backend.probe().await?;
        }
        let row = self.fetch_optional(SELECT_SERVER, ()).await?;
        let row = row.ok_or_else(|| Error::internal("a SELECT without a table returned no row"))?;
        let server = decode(&row)?;
        let checked = match server.name.as_str() {
            VITESS => self.check_shards().await,
            _ => server.check_writable(),
        };
        checked.map_err(|error| self.backend.with_address(error))
    }

    /// A shard that has no rows in `journal_cursor` could go back unnoticed.
    async fn check_shards(&self) -> Result<()> {
        let partitions = self.backend.partitions.count();
        let sql = "SELECT DATABASE()";
        let keyspace = self.fetch_optional(sql, ()).await?;
        let keyspace = keyspace.map_or(Ok(None), |row| ColumnReader::over(&row).get())?;
        let prefix = keyspace.map_or(String::new(), |name: String| name + "/");
        for row in &self.fetch_all("SHOW VITESS_SHARDS", ()).await? {
            let shard: String = ColumnReader::over(row).get()?;
            if let Some(range) = shard.strip_prefix(&prefix)
                && splits_a_partition(range, partitions)
            {
                let problem = format!(
                    "its shard {shard} has a part of one of the {partitions} partitions; use a \
                     power of two of equal shards, and raise CHAT_PARTITIONS to at least that"
                );
                return Err(Error::unavailable("database", problem));
            }
        }
        Ok(())
    }
}

/// `range` is the name of a shard, such as `40-80`: the first bytes of its keys, in hexadecimal.
/// The vindex `reverse_bits` turns the partition into the first bits of the key.
fn splits_a_partition(range: &str, partitions: u32) -> bool {
    range.split('-').any(|bound| {
        let bound = u64::from_str_radix(&format!("{bound:0<16}"), 16).unwrap_or(1);
        bound << partitions.ilog2() != 0
    })
}

fn decode(row: &Row) -> Result<Server> {
    let mut row = ColumnReader::over(row);
    let (name, is_read_only, is_vitess) = (row.get()?, row.flag()?, row.flag()?);
    Ok(Server {
        name: if is_vitess { VITESS.to_owned() } else { name },
        is_read_only: is_read_only && !is_vitess,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shard_must_begin_and_end_between_two_partitions() {
        for (range, partitions, splits) in [
            ("0", 1, false),
            ("-", 1, false),
            ("-80", 1, true),
            ("-80", 2, false),
            ("40-80", 2, true),
            ("40-80", 8, false),
            ("-55", 64, true),
        ] {
            assert_eq!(splits_a_partition(range, partitions), splits, "{range}");
        }
    }
}

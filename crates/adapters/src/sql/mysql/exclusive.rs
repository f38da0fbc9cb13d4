//! Work that one process does for all others.
//!
//! The lock belongs to a connection of its own, so the server releases it when the process ends or
//! is cut off.

use super::super::SqlStore;
use super::super::decode::ColumnReader;
use super::super::driver;
use super::super::limits::Limits;
use model::error::{Error, Result};
use sqlx::{Connection, Executor};
use std::time::Duration;

const LOCK: &str = "SELECT GET_LOCK(CONCAT('chat.index.', LEFT(SHA2(DATABASE(), 256), 40)), 0)";
/// After this time without a ping, the server closes the connection. Its default is eight hours.
const CLOSE_WHEN_IDLE: &str = "SET SESSION wait_timeout = 60";
const PING_INTERVAL: Duration = Duration::from_secs(15);

impl SqlStore {
    /// Runs `work` on the search index. `None`, without running it, if another process does such
    /// work. Stops `work` with an error if the connection to the server is lost, or if another
    /// server becomes the primary: that one does not know the lock.
    pub async fn with_index_lock<T>(&self, work: impl Future<Output = T>) -> Result<Option<T>> {
        let driver::Connection::Mysql(conn) = self.backend.acquire(&self.writes.pool).await? else {
            return Err(Error::internal("only a server has locks with names"));
        };
        let mut conn = conn.detach();
        let mut limits = Limits::new(&self.backend);
        let locked = limits.run(async {
            conn.execute(CLOSE_WHEN_IDLE).await?;
            conn.fetch_one(LOCK).await
        });
        let row = locked.await.map_err(|error| self.backend.error(error))?;
        if ColumnReader::over(&row.into()).get::<Option<i64>>()? != Some(1) {
            let _ = conn.close().await;
            return Ok(None);
        }
        let connection_lost = async {
            loop {
                if let Ok(error) = tokio::time::timeout(PING_INTERVAL, limits.failover()).await {
                    return error;
                }
                if let Err(error) = limits.run(conn.ping()).await {
                    return error;
                }
            }
        };
        let done = tokio::select! {
            done = work => done,
            error = connection_lost => return Err(self.backend.error(error)),
        };
        let _ = conn.close().await;
        Ok(Some(done))
    }
}

//! Continues every sequence far higher after the database went back, because not all numbers that
//! were taken since are known. Webhooks start again.
//!
//! This is one row in `restores` for each possible partition, however many chats there are. Each
//! sequence jumps when it is next used (`sequences.rs`).

use super::decode::{ColumnReader, damaged};
use super::driver::Row;
use super::statement::insert;
use super::tx::{Session, Tx};
use model::error::Result;
use model::{AppId, Millis, Partitions, Scope};

const SELECT: &str = "SELECT COALESCE(MAX(raised), 0), COALESCE(MAX(restored_at), 0) FROM restores";
/// When the last change before the backup was made; NULL in an empty database.
const LAST_CHANGE: &str = "SELECT MAX(at) FROM (SELECT MAX(updated_at) AS at FROM applications \
     UNION ALL SELECT MAX(updated_at) FROM chats UNION ALL SELECT MAX(updated_at) FROM messages) newest";

/// Sequences jump by at least this much after a restore.
const MIN_JUMP: u64 = 1_000_000;
/// And by this much more for each second since the backup, so that the numbers of an earlier
/// restore of the same backup are not given again.
const JUMP_PER_SECOND: u64 = 1_000;

/// All restores so far.
#[derive(Clone, Copy)]
pub(super) struct Restores {
    /// By how much they raise every sequence.
    pub(super) raised: u64,
    pub(super) last_at: Millis,
}

impl Restores {
    /// Those that the shard of this application knows.
    pub(super) async fn read(tx: &mut Tx, app: AppId) -> Result<Self> {
        let sql = format!("{SELECT} WHERE partition_id = ?");
        Self::decode(tx.fetch_optional(sql, Partitions::MAX.of(app)).await?)
    }

    pub(super) async fn of_all_shards(session: &mut Session) -> Result<Self> {
        Self::decode(session.fetch_optional(SELECT, ()).await?)
    }

    fn decode(row: Option<Row>) -> Result<Self> {
        let row = row.ok_or_else(|| damaged("a MAX without a row"))?;
        let mut row = ColumnReader::over(&row);
        Ok(Self {
            raised: row.count()?,
            last_at: row.millis()?,
        })
    }

    /// Where a sequence without a row starts. It may have had one if its chat or application is
    /// older than the last restore, or is not stored while the journal is being replayed.
    pub(super) async fn start_of(self, tx: &mut Tx, scope: Scope) -> Result<u64> {
        if self.raised == 0 {
            return Ok(0);
        }
        // The time of a stub is that of something that came after the create.
        let parent = match scope {
            Scope::Chats(app) => {
                let sql = "SELECT created_at, 0 FROM applications WHERE app_id = ?";
                tx.fetch_optional(sql, app).await?
            }
            Scope::Messages(chat) | Scope::Revs(chat) => {
                let sql = "SELECT created_at, CASE WHEN uid IS NULL THEN 1 ELSE 0 END FROM chats \
                           WHERE app_id = ? AND number = ?";
                tx.fetch_optional(sql, chat).await?
            }
        };
        if let Some(row) = parent {
            let mut row = ColumnReader::over(&row);
            let (created_at, is_stub) = (row.millis()?, row.flag()?);
            if created_at <= self.last_at {
                return Ok(self.raised);
            } else if !is_stub {
                return Ok(0);
            }
        }
        let sql = "SELECT partition_id FROM journal_cursor WHERE is_replaying = 1";
        let replaying = tx.fetch_optional(sql, ()).await?;
        Ok(replaying.map_or(0, |_| self.raised))
    }
}

/// Records that the commits since `since` are lost. Returns by how much sequences jump for that.
/// `Conflict` if another transaction records the same.
pub(super) async fn record_restore(tx: &mut Tx, since: Millis, now: Millis) -> Result<u64> {
    let age_ms = u64::try_from(now.get() - since.get()).unwrap_or(0);
    let by = MIN_JUMP + JUMP_PER_SECOND * (age_ms / 1_000 + 1);
    let raised = Restores::of_all_shards(tx.session()).await?.raised + by;
    let rows: Vec<_> = Partitions::MAX.all().map(|id| (id, raised, now)).collect();
    let columns = ["partition_id", "raised", "restored_at"];
    tx.run(insert("restores", &columns, rows.len()), rows)
        .await?;
    // Receivers may know changes that are lost now, and would ignore new ones at the same
    // positions. No log contains the raised position, so each receiver gets a `reset`.
    let sql = "UPDATE webhooks SET last = last + ?, lease = lease + 1";
    tx.run(sql, by).await?;
    Ok(by)
}

/// How far the sequences were raised.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RaisedSequences {
    pub scopes: u64,
    /// More numbers than can have been taken since the backup, in any scope.
    pub by: u64,
}

/// Records a restore, and lets every sequence that has a row jump at once, so that the numbers of
/// what is lost for good become gaps. Nothing else may write meanwhile.
pub(super) async fn raise_every_sequence(tx: &mut Tx, now: Millis) -> Result<RaisedSequences> {
    let last_change = match tx.fetch_optional(LAST_CHANGE, ()).await? {
        Some(row) => ColumnReader::over(&row).optional_millis()?,
        None => None,
    };
    let by = record_restore(tx, last_change.unwrap_or(now), now).await?;
    let raised = Restores::of_all_shards(tx.session()).await?.raised;
    let sql = "INSERT INTO number_jumps (app_id, kind, chat_number, at) \
               SELECT app_id, kind, chat_number, hi + ? - raised FROM sequences";
    tx.run(sql, raised).await?;
    let sql = "UPDATE sequences SET hi = hi + ? - raised, raised = ?";
    let scopes = tx.run(sql, (raised, raised)).await?;
    Ok(RaisedSequences { scopes, by })
}

//! The table `journal_cursor`: the same status in a row for each partition.
//!
//! Each shard goes back on its own, with its rows. So the oldest row counts.

use super::bind::Bind;
use super::decode::{ColumnReader, damaged};
use super::driver::Row;
use super::restore::Restores;
use super::statement::insert;
use super::tx::{Session, Tx};
use model::error::Result;
use model::{Millis, Partitions, Uid};
use ports::{Cursor, JournalStatus, Lease};

/// In the order in which `CursorRow::decode` reads them.
const COLUMNS: [&str; 9] = [
    "partition_id",
    "partitions",
    "entry_offset",
    "written_at",
    "checked_through",
    "is_replaying",
    "too_short_at",
    "lease_holder",
    "leased_until",
];
const NEVER: Millis = Millis::new(0);
/// The status before the first check.
const UNCHECKED: JournalStatus = JournalStatus {
    cursor: None,
    checked_through: NEVER,
    is_replaying: false,
    too_short_at: NEVER,
    lease: None,
    went_back_at: NEVER,
};

#[derive(Clone, Copy)]
struct CursorRow {
    partition: u32,
    /// How many there were when the row was written.
    partitions: Partitions,
    status: JournalStatus,
}

/// All rows, locked until the transaction ends.
pub(super) struct LockedCursor {
    pub(super) status: JournalStatus,
    /// The most that any process has.
    partitions: Partitions,
    rows: Vec<CursorRow>,
}

pub(super) async fn read_status(session: &mut Session) -> Result<JournalStatus> {
    let rows = read_rows(session, "").await?;
    with_restores(session, oldest(&rows)).await
}

impl LockedCursor {
    pub(super) async fn lock(tx: &mut Tx) -> Result<Self> {
        let lock = tx.dialect().lock;
        // One row first, so that two transactions cannot lock the shards in different orders.
        let sql = format!("SELECT partitions FROM journal_cursor WHERE partition_id = 0{lock}");
        tx.fetch_optional(sql, ()).await?;
        let rows = read_rows(tx.session(), lock).await?;
        let of_rows = rows.iter().map(|row| row.partitions);
        Ok(Self {
            partitions: of_rows.fold(tx.partitions(), Partitions::max),
            status: with_restores(tx.session(), oldest(&rows)).await?,
            rows,
        })
    }

    /// Writes `status` with this lease into the row of each partition.
    pub(super) async fn write(
        &self,
        tx: &mut Tx,
        status: JournalStatus,
        lease: Lease,
    ) -> Result<()> {
        let cursor = status.cursor.map(|it| (it.offset, it.written_at)).unzip();
        let values = (
            self.partitions.count(),
            cursor,
            status.checked_through,
            status.is_replaying,
            status.too_short_at,
            (lease.holder, lease.until),
        );
        let values = values.parameters();
        let sql = format!(
            "UPDATE journal_cursor SET {} = ?",
            COLUMNS[1..].join(" = ?, ")
        );
        tx.run(sql, &values).await?;
        for partition in self.partitions.all() {
            if self.rows.iter().all(|row| row.partition != partition) {
                let sql = insert("journal_cursor", &COLUMNS, 1);
                tx.run(sql, (partition, &values)).await?;
            }
        }
        Ok(())
    }

    /// Stores an id that is missing as soon as any shard loses this transaction.
    pub(super) async fn record_commit(&self, tx: &mut Tx, commit: Uid) -> Result<()> {
        tx.record_commit_in(commit, self.partitions.all().collect())
            .await
    }
}

async fn read_rows(session: &mut Session, lock: &str) -> Result<Vec<CursorRow>> {
    let sql = format!("SELECT {} FROM journal_cursor{lock}", COLUMNS.join(", "));
    let rows = session.fetch_all(sql, ()).await?;
    rows.iter().map(CursorRow::decode).collect()
}

async fn with_restores(session: &mut Session, status: JournalStatus) -> Result<JournalStatus> {
    Ok(JournalStatus {
        went_back_at: Restores::of_all_shards(session).await?.last_at,
        ..status
    })
}

/// What holds for all partitions. A row also stands for those that its own was split into later.
fn oldest(rows: &[CursorRow]) -> JournalStatus {
    let has_row = |partition| {
        let mut rows = rows.iter();
        rows.any(|row| partition % row.partitions.count() == row.partition)
    };
    let mut statuses: Vec<_> = rows.iter().map(|row| row.status).collect();
    if !Partitions::MAX.all().all(has_row) {
        statuses.push(UNCHECKED);
    }
    let offset = |status: &JournalStatus| status.cursor.map(|cursor| cursor.offset);
    statuses.sort_by_key(|status| (status.checked_through, offset(status)));
    let first = statuses[0];
    JournalStatus {
        // Times and offsets disagree after the journal was replaced, or a clock was set back.
        cursor: first
            .cursor
            .filter(|_| statuses.iter().all(|it| offset(it) >= offset(&first))),
        is_replaying: statuses.iter().any(|status| status.is_replaying),
        too_short_at: statuses
            .iter()
            .map(|status| status.too_short_at)
            .fold(NEVER, Millis::max),
        ..first
    }
}

impl CursorRow {
    fn decode(row: &Row) -> Result<Self> {
        let mut row = ColumnReader::over(row);
        let mut small = || u32::try_from(row.count()?).map_err(|_| damaged("a partition"));
        let (partition, partitions) = (small()?, Partitions::new(small()?));
        let cursor = row.get::<Option<i64>>()?.zip(row.optional_millis()?);
        let status = JournalStatus {
            cursor: cursor.map(|(offset, written_at)| Cursor {
                offset: offset.cast_unsigned(),
                written_at,
            }),
            checked_through: row.millis()?,
            is_replaying: row.flag()?,
            too_short_at: row.millis()?,
            lease: Some(Lease {
                holder: row
                    .uid()?
                    .ok_or_else(|| damaged("a lease without a holder"))?,
                until: row.millis()?,
            }),
            went_back_at: NEVER,
        };
        Ok(Self {
            partition,
            partitions: partitions.ok_or_else(|| damaged("a number of partitions"))?,
            status,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Rows are a partition, the number of partitions, an offset and a time. Returns the last two.
    fn oldest_of(rows: &[(u32, u32, u64, i64)]) -> (Option<u64>, i64) {
        let row = |&(partition, partitions, offset, time): &(u32, u32, u64, i64)| CursorRow {
            partition,
            partitions: Partitions::new(partitions).unwrap(),
            status: JournalStatus {
                cursor: Some(Cursor {
                    offset,
                    written_at: Millis::new(time),
                }),
                checked_through: Millis::new(time),
                ..UNCHECKED
            },
        };
        let status = oldest(&rows.iter().map(row).collect::<Vec<_>>());
        (
            status.cursor.map(|it| it.offset),
            status.checked_through.get(),
        )
    }

    #[test]
    fn the_shard_that_went_back_furthest_decides_where_a_check_starts() {
        assert_eq!(oldest_of(&[]), (None, 0));
        assert_eq!(oldest_of(&[(0, 2, 9, 90), (1, 2, 5, 50)]), (Some(5), 50));
        let to_before_a_raise = [(0, 4, 9, 90), (2, 4, 9, 90), (1, 2, 5, 50)];
        assert_eq!(oldest_of(&to_before_a_raise), (Some(5), 50));
        let to_before_the_first_check = [(0, 2, 9, 90)];
        assert_eq!(oldest_of(&to_before_the_first_check), (None, 0));
        let to_a_replaced_journal = [(0, 2, 1, 90), (1, 2, 5, 50)];
        assert_eq!(oldest_of(&to_a_replaced_journal), (None, 50));
    }
}

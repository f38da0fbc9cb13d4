//! Jobs that go round a whole table, one page in each pass. The table `sweeps` has the position of
//! each, so a pass costs the same however many rows there are.

use super::SqlStore;
use super::decode::ColumnReader;
use super::list::ListQuery;
use super::statement::insert;
use model::error::Result;

impl SqlStore {
    /// The next `limit` rows for `job`, in the order of `columns`. After the last row it starts
    /// again. A page whose caller dies is left out until the next round.
    pub(super) async fn next_page_of_sweep<const N: usize, T>(
        &self,
        job: &str,
        list: &ListQuery<'_, [i64; N], T>,
        from: &str,
        columns: [&str; N],
        limit: u32,
    ) -> Result<Vec<T>> {
        let stored = self.position_of(job).await?;
        let position: Vec<i64> = stored.split(' ').flat_map(str::parse).collect();
        let rows = self
            .rows_after(list, from, columns, position.try_into().ok(), limit.into())
            .await?;
        let last = rows.last().filter(|_| rows.len() == limit as usize);
        let next = last.map_or(String::new(), |(key, _)| {
            key.map(|it| it.to_string()).join(" ")
        });
        if next != stored {
            self.set_position(job, next).await?;
        }
        Ok(rows.into_iter().filter_map(|(_, row)| row).collect())
    }

    /// Empty if the job has not run yet.
    pub(super) async fn position_of(&self, job: &str) -> Result<String> {
        let row = self
            .fetch_optional("SELECT position FROM sweeps WHERE job = ?", job)
            .await?;
        row.map_or(Ok(String::new()), |row| ColumnReader::over(&row).get())
    }

    pub(super) async fn set_position(&self, job: &str, position: String) -> Result<()> {
        let or_replace = (self.backend.dialect.upsert_clause)("job", "position = NEW(position)");
        let sql = insert("sweeps", &["job", "position"], 1) + &or_replace;
        self.update_one(sql, (job, position)).await.map(drop)
    }
}

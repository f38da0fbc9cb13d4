//! The statements that add to the ledger, and to `counts`.

use super::Tx;
use super::bind::Bind;
use super::driver::Parameters;
use super::statement::{insert, insert_chunks};
use model::clock;
use model::error::Result;
use model::rows::{Count, LedgerEntry};

/// The ids are consecutive, and rise with time. In the rare case that one is taken: `Conflict`.
pub(super) async fn write_ledger(tx: &mut Tx, ledger: &[LedgerEntry]) -> Result<()> {
    const RANDOM_BITS: u32 = 21;
    let random = clock::random_u64() >> (u64::BITS - RANDOM_BITS);
    let first = (clock::now().get().cast_unsigned() << RANDOM_BITS) + random;
    let changing = ledger
        .iter()
        .filter(|entry| entry.change != Count::default());
    let rows: Vec<_> = (first..).zip(changing).collect();
    for chunk in insert_chunks(&rows, |_| 48) {
        let columns = ["id", "kind", "app_id", "chat_number", "n", "bytes"];
        let sql = insert("count_ledger", &columns, chunk.len());
        tx.run(sql, chunk).await?;
    }
    Ok(())
}

impl Bind for LedgerEntry {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        (self.counted, self.change).bind_to(parameters)
    }
}

/// Adds to this many counts. Each binds its key, `n` and `bytes`.
pub(super) fn add_to_counts_sql(tx: &Tx, counts: usize) -> String {
    let columns = ["kind", "app_id", "chat_number", "n", "bytes"];
    let add = "n = n + NEW(n), bytes = bytes + NEW(bytes)";
    insert("counts", &columns, counts)
        + &(tx.dialect().upsert_clause)("kind, app_id, chat_number", add)
}

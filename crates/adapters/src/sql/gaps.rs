//! The ledger of gaps: numbers that were assigned but never stored.

use super::bind::Bind;
use super::decode::{ColumnReader, KIND_MESSAGES};
use super::driver::Parameters;
use super::keys::SCOPE_KEY;
use super::list::ListQuery;
use super::statement::insert;
use super::{SqlStore, Tx, watermarks};
use model::error::Result;
use model::{Gap, Millis, Number, Scope};
use ports::Explanation;

impl SqlStore {
    /// Looks at the next `limit` gaps. Usually none of them has a row, so that is found out before
    /// a write transaction.
    pub(super) async fn trim_next_gaps(&self, limit: u32, stubs_before: Millis) -> Result<u64> {
        let columns = format!(
            "g.app_id, g.kind, g.chat_number, g.lo, g.noted_at, \
             (SELECT MAX(CASE WHEN m.uid IS NULL AND m.alias_of IS NULL THEN 0 ELSE 1 END) FROM messages m \
             WHERE g.kind = {KIND_MESSAGES} AND m.app_id = g.app_id AND m.chat_number = g.chat_number \
             AND m.number >= g.lo AND m.number <= g.hi)"
        );
        let list = ListQuery {
            keys: "g.app_id, g.kind, g.chat_number, g.lo",
            columns: &columns,
            key: |row| row.integers(),
            row: |row| {
                Ok((
                    row.scope()?,
                    row.number()?,
                    row.millis()?,
                    row.get::<Option<i64>>()?,
                ))
            },
        };
        let order = ["g.app_id", "g.kind", "g.chat_number", "g.lo"];
        let page = self.next_page_of_sweep(
            "gaps",
            &list,
            "FROM number_gaps g WHERE 0 = 0",
            order,
            limit,
        );
        let mut trimmed = 0;
        for (scope, from, noted_at, is_any_stored) in page.await? {
            let is_old = noted_at < stubs_before;
            if is_any_stored.is_some_and(|is_any_stored| is_any_stored != 0 || is_old) {
                trimmed += self
                    .write(async |tx| trim(tx, scope, from, is_old).await)
                    .await?;
            }
        }
        Ok(trimmed)
    }
}

/// Selects the stored numbers in a range, in ascending order: rows that are no stubs. `None` for
/// revisions, which have no rows.
pub(super) fn present_sql(scope: Scope) -> Option<&'static str> {
    match scope {
        Scope::Chats(_) => Some(
            "SELECT number FROM chats WHERE app_id = ? AND number > ? AND number <= ? AND uid IS NOT NULL \
             ORDER BY number",
        ),
        Scope::Messages(_) => Some(
            "SELECT number FROM messages WHERE app_id = ? AND chat_number = ? AND number > ? AND number <= ? \
             AND (uid IS NOT NULL OR alias_of IS NOT NULL) ORDER BY number",
        ),
        Scope::Revs(_) => None,
    }
}

/// The numbers of a scope above the first value and up to the second, as `present_sql` binds them.
pub(super) struct NumberRange(pub(super) Scope, pub(super) u64, pub(super) u64);

impl Bind for NumberRange {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        match *self {
            Self(Scope::Chats(app), lo, hi) => (app, lo, hi).bind_to(parameters),
            Self(Scope::Messages(chat) | Scope::Revs(chat), lo, hi) => {
                (chat, lo, hi).bind_to(parameters)
            }
        }
    }
}

async fn present_in(tx: &mut Tx, scope: Scope, lo: u64, hi: u64) -> Result<Vec<u64>> {
    let Some(sql) = present_sql(scope) else {
        return Ok(Vec::new());
    };
    let rows = tx.fetch_all(sql, NumberRange(scope, lo, hi)).await?;
    rows.iter()
        .map(|row| ColumnReader::over(row).count())
        .collect()
}

/// Explanations of the same scope must be in ascending order.
pub(super) async fn explain_all(tx: &mut Tx, mut explanations: Vec<&Explanation>) -> Result<()> {
    // In the order in which other transactions lock the watermarks.
    explanations.sort_by_key(|explanation| explanation.scope);
    for &Explanation {
        scope,
        ref gaps,
        through,
    } in explanations
    {
        // First, because its lock waits for a worker that is storing a late create.
        watermarks::raise(tx, scope, through).await?;
        for gap in gaps {
            let stored = present_in(tx, scope, gap.from.get() - 1, gap.to.get()).await?;
            for gap in remaining_parts(gap, &stored) {
                insert_gap(tx, scope, &gap).await?;
            }
        }
    }
    Ok(())
}

async fn insert_gap(tx: &mut Tx, scope: Scope, gap: &Gap) -> Result<()> {
    let Gap {
        from,
        to,
        cause,
        noted_at,
    } = *gap;
    let sql = format!(
        "SELECT lo FROM number_gaps WHERE {SCOPE_KEY} AND lo = ?{}",
        tx.dialect().lock
    );
    if tx.fetch_optional(sql, (scope, from)).await?.is_some() {
        return Ok(());
    }
    let columns = [
        "app_id",
        "kind",
        "chat_number",
        "lo",
        "hi",
        "cause",
        "noted_at",
    ];
    let values = (scope, from, to, cause.as_str(), noted_at);
    tx.run(insert("number_gaps", &columns, 1), values).await?;
    Ok(())
}

/// Removes the numbers that have been stored in the meantime from a gap of messages; returns how
/// many. If the gap `is_old`, also deletes its stubs.
async fn trim(tx: &mut Tx, scope: Scope, from: Number, is_old: bool) -> Result<u64> {
    let sql = format!(
        "SELECT lo, hi, cause, noted_at FROM number_gaps WHERE {SCOPE_KEY} AND lo = ?{}",
        tx.dialect().lock
    );
    let Some(row) = tx.fetch_optional(sql, (scope, from)).await? else {
        return Ok(0);
    };
    let gap = ColumnReader::over(&row).gap()?;
    let (lo, hi) = (gap.from.get() - 1, gap.to.get());
    if is_old {
        let sql = "DELETE FROM messages WHERE app_id = ? AND chat_number = ? AND number > ? AND number <= ? \
                   AND uid IS NULL AND alias_of IS NULL";
        tx.run(sql, NumberRange(scope, lo, hi)).await?;
    }
    let stored = present_in(tx, scope, lo, hi).await?;
    let sql = format!("DELETE FROM number_gaps WHERE {SCOPE_KEY} AND lo = ?");
    tx.run(sql, (scope, from)).await?;
    for rest in remaining_parts(&gap, &stored) {
        insert_gap(tx, scope, &rest).await?;
    }
    Ok(stored.len() as u64)
}

/// The parts of `gap` that remain if the numbers in `stored`, which are ascending, are removed from
/// it.
fn remaining_parts(gap: &Gap, stored: &[u64]) -> Vec<Gap> {
    let mut rest = Vec::new();
    let mut from = gap.from.get();
    let ends = stored.iter().copied().chain([gap.to.get() + 1]);
    for end in ends {
        if let (true, Some(from), Some(to)) = (end > from, Number::new(from), Number::new(end - 1))
        {
            rest.push(Gap { from, to, ..*gap });
        }
        from = end + 1;
    }
    rest
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::GapCause;

    fn gap(from: u64, to: u64) -> Gap {
        let number = |n| Number::new(n).unwrap();
        Gap {
            from: number(from),
            to: number(to),
            cause: GapCause::Voided,
            noted_at: Millis::new(0),
        }
    }

    #[test]
    fn stored_numbers_are_removed_from_a_gap() {
        assert_eq!(remaining_parts(&gap(3, 9), &[]), [gap(3, 9)]);
        assert_eq!(
            remaining_parts(&gap(3, 9), &[3, 5, 9]),
            [gap(4, 4), gap(6, 8)]
        );
        assert_eq!(remaining_parts(&gap(3, 3), &[3]), []);
    }
}

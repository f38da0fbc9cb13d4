//! The ledger of gaps: numbers that were assigned but never stored.

use super::bind::Bind;
use super::decode::ColumnReader;
use super::statement::insert;
use super::{SqlQuery, SqlStore, Tx};
use model::error::Result;
use model::{Gap, Millis, Number, Scope};
use ports::Explanation;
use sqlx::any::AnyRow;

/// Gaps checked in one step of `trim_gaps`.
const TRIM_GAPS: i64 = 1000;

/// Selects the columns that `gap` reads.
const SELECT_GAPS: &str = "SELECT scope, lo, hi, cause, noted_at FROM number_gaps";

fn gap(row: &AnyRow) -> Result<(Scope, Gap)> {
    let mut row = ColumnReader::over(row);
    Ok((row.scope()?, row.gap()?))
}

impl SqlStore {
    /// The next gaps after `lo` in `scope`; if there are none, those of the following scopes.
    pub(super) async fn gaps_after(&self, scope: &str, lo: i64) -> Result<Vec<(Scope, Gap)>> {
        let same = format!("{SELECT_GAPS} WHERE scope = ? AND lo > ? ORDER BY lo LIMIT ?");
        let mut rows = self.fetch_all(same, (scope, lo, TRIM_GAPS)).await?;
        if rows.is_empty() {
            let next = format!("{SELECT_GAPS} WHERE scope > ? ORDER BY scope, lo LIMIT ?");
            rows = self.fetch_all(next, (scope, TRIM_GAPS)).await?;
        }
        rows.iter().map(gap).collect()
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
    fn bind_to(&self, query: SqlQuery) -> SqlQuery {
        match *self {
            Self(Scope::Chats(app), lo, hi) => (app, lo, hi).bind_to(query),
            Self(Scope::Messages(chat) | Scope::Revs(chat), lo, hi) => {
                (chat, lo, hi).bind_to(query)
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

pub(super) async fn mark_all_seen(tx: &mut Tx, seen: &[(Scope, u64)], now: Millis) -> Result<()> {
    for (scope, seen) in seen {
        set_marks(tx, *scope, *seen, now).await?;
    }
    Ok(())
}

async fn set_marks(tx: &mut Tx, scope: Scope, seen: u64, now: Millis) -> Result<()> {
    let sql = format!(
        "SELECT seen FROM gap_watermarks WHERE scope = ?{}",
        tx.dialect().lock
    );
    match tx.fetch_optional(sql, scope).await? {
        None => {
            let sql = insert(
                "gap_watermarks",
                &["scope", "explained", "seen", "seen_at"],
                1,
            );
            tx.run(sql, (scope, 0_i64, seen, now)).await?;
        }
        Some(row) => {
            let pending: Option<i64> = ColumnReader::over(&row).get()?;
            if pending.is_none() {
                let sql = "UPDATE gap_watermarks SET seen = ?, seen_at = ? WHERE scope = ?";
                tx.run(sql, (seen, now, scope)).await?;
            }
        }
    }
    Ok(())
}

/// Every number up to the returned one is a row, an alias or a gap. `None` if the scope has no
/// watermark yet. Locks the watermark until the transaction ends.
pub(super) async fn explained(tx: &mut Tx, scope: Scope) -> Result<Option<u64>> {
    let sql = format!(
        "SELECT explained FROM gap_watermarks WHERE scope = ?{}",
        tx.dialect().lock
    );
    let row = tx.fetch_optional(sql, scope).await?;
    row.map(|row| ColumnReader::over(&row).count()).transpose()
}

pub(super) async fn explain_all(tx: &mut Tx, explanations: &[Explanation]) -> Result<()> {
    for explanation in explanations {
        explain(tx, explanation).await?;
    }
    Ok(())
}

async fn explain(tx: &mut Tx, explanation: &Explanation) -> Result<()> {
    let Explanation {
        scope,
        gaps,
        through,
    } = explanation;
    let (scope, through) = (*scope, *through);
    for gap in gaps {
        let stored = present_in(tx, scope, gap.from.get() - 1, gap.to.get()).await?;
        for gap in remaining_parts(gap, &stored) {
            insert_gap(tx, scope, &gap).await?;
            remove_stubs(tx, scope, &gap).await?;
        }
    }
    match explained(tx, scope).await? {
        None => {
            let sql = insert("gap_watermarks", &["scope", "explained"], 1);
            tx.run(sql, (scope, through)).await?;
        }
        Some(explained) => {
            let explained = explained.max(through);
            // A `seen` above `explained` was set by another pass and is still to be explained, so
            // it is kept. MySQL assigns from left to right, so `seen_at` comes before `seen`.
            let sql = "UPDATE gap_watermarks SET explained = ?, \
                       seen_at = CASE WHEN seen > ? THEN seen_at END, \
                       seen = CASE WHEN seen > ? THEN seen END WHERE scope = ?";
            tx.run(sql, (explained, explained, explained, scope))
                .await?;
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
        "SELECT lo FROM number_gaps WHERE scope = ? AND lo = ?{}",
        tx.dialect().lock
    );
    if tx.fetch_optional(sql, (scope, from)).await?.is_some() {
        return Ok(());
    }
    let columns = ["scope", "lo", "hi", "cause", "noted_at"];
    let values = (scope, from, to, cause.as_str(), noted_at);
    tx.run(insert("number_gaps", &columns, 1), values).await?;
    Ok(())
}

async fn remove_stubs(tx: &mut Tx, scope: Scope, gap: &Gap) -> Result<()> {
    let sql = match scope {
        Scope::Messages(_) => {
            "DELETE FROM messages WHERE app_id = ? AND chat_number = ? AND number > ? AND number <= ? \
             AND uid IS NULL AND alias_of IS NULL"
        }
        // A stub of a chat may contain stored messages, so it is kept.
        Scope::Chats(_) | Scope::Revs(_) => return Ok(()),
    };
    tx.run(sql, NumberRange(scope, gap.from.get() - 1, gap.to.get()))
        .await?;
    Ok(())
}

/// Removes the numbers that have been stored in the meantime from one gap; returns how many.
pub(super) async fn trim_one(tx: &mut Tx, scope: Scope, from: Number) -> Result<u64> {
    let sql = format!(
        "{SELECT_GAPS} WHERE scope = ? AND lo = ?{}",
        tx.dialect().lock
    );
    let Some(row) = tx.fetch_optional(sql, (scope, from)).await? else {
        return Ok(0);
    };
    let (_, gap) = gap(&row)?;
    let stored = present_in(tx, scope, gap.from.get() - 1, gap.to.get()).await?;
    let sql = "DELETE FROM number_gaps WHERE scope = ? AND lo = ?";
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

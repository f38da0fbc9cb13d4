//! Builds statements of few different sizes, so that each is prepared only once: 1, 4, 16, 32, 64
//! or 256 rows, and at most 12 KB of bound values (larger statements wait for an acknowledgement on
//! every TLS record).

use super::bind::Bind;
use super::driver::Parameters;
use model::{AppId, Uid};

/// The numbers of rows that a statement may have, largest first. 32 messages of a hundred
/// characters fit into `MAX_BYTES`, or 256 keys.
const SIZES: [usize; 6] = [256, 64, 32, 16, 4, 1];
/// Up to this many keys are padded to the next size; more are split.
const MAX_PADDED: usize = 64;
const MAX_BYTES: usize = 12 * 1024;

/// Splits rows for INSERTs: each chunk has exactly one of `SIZES` rows. A row above `MAX_BYTES`
/// gets a chunk of its own.
pub(super) fn insert_chunks<T>(mut rows: &[T], bytes: impl Fn(&T) -> usize) -> Vec<&[T]> {
    let mut chunks = Vec::new();
    while !rows.is_empty() {
        let mut sum = 0;
        let fitting = rows
            .iter()
            .take_while(|row| {
                sum += bytes(row);
                sum <= MAX_BYTES
            })
            .count()
            .max(1);
        let size = SIZES
            .into_iter()
            .find(|size| *size <= fitting)
            .expect("one row always fits");
        let (chunk, rest) = rows.split_at(size);
        chunks.push(chunk);
        rows = rest;
    }
    chunks
}

/// Splits keys for SELECTs: each chunk has one of `SIZES` keys. The last chunk is padded by
/// repeating its last key, which does not change the result.
pub(super) fn select_chunks<T: Copy>(keys: impl IntoIterator<Item = T>) -> Vec<Vec<T>> {
    let mut keys: Vec<T> = keys.into_iter().collect();
    let mut chunks = Vec::new();
    while let Some(last) = keys.last().copied() {
        let count = keys.len();
        let size = if count > MAX_PADDED {
            SIZES.into_iter().find(|size| *size <= count)
        } else {
            SIZES.into_iter().rev().find(|size| *size >= count)
        };
        let size = size.expect("there is a size for any number of keys");
        let rest = keys.split_off(size.min(count));
        keys.resize(size, last);
        chunks.push(std::mem::replace(&mut keys, rest));
    }
    chunks
}

/// `INSERT INTO table (columns) VALUES (?, ..), (?, ..)`.
pub(super) fn insert(table: &str, columns: &[&str], rows: usize) -> String {
    let row = format!("({})", vec!["?"; columns.len()].join(", "));
    format!(
        "INSERT INTO {table} ({}) VALUES {}",
        columns.join(", "),
        vec![row; rows].join(", ")
    )
}

/// `condition OR condition OR ..`: works the same in every dialect, unlike lists of row values.
///
/// Further tables must be joined with `Dialect::join_in_order`. Otherwise, with many conditions,
/// SQLite starts from the other table and reads every row of the first.
pub(super) fn any_of(condition: &str, times: usize) -> String {
    vec![format!("({condition})"); times].join(" OR ")
}

/// Conditions that select the messages with these uids, each with its values.
pub(super) fn by_uids(uids: impl IntoIterator<Item = (AppId, Uid)>) -> Vec<(String, Parameters)> {
    let condition = |chunk: Vec<(AppId, Uid)>| {
        let (app, _) = chunk[0];
        if chunk.iter().any(|(other, _)| *other != app) {
            return (
                any_of("app_id = ? AND uid = ?", chunk.len()),
                chunk.parameters(),
            );
        }
        // The database parses and plans this faster.
        let uids: Vec<Uid> = chunk.into_iter().map(|(_, uid)| uid).collect();
        let condition = format!("app_id = ? AND uid IN ({})", placeholders(uids.len()));
        (condition, (app, uids).parameters())
    };
    select_chunks(uids).into_iter().map(condition).collect()
}

/// `?, ?, ..`
pub(super) fn placeholders(times: usize) -> String {
    vec!["?"; times].join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_for_inserts_are_split_into_fixed_sizes_and_keep_their_order() {
        let rows: Vec<usize> = (0..103).collect();
        let chunks = insert_chunks(&rows, |_| 10);
        assert_eq!(
            chunks.iter().map(|chunk| chunk.len()).collect::<Vec<_>>(),
            [64, 32, 4, 1, 1, 1]
        );
        assert_eq!(chunks.concat(), rows);
    }

    #[test]
    fn a_statement_exceeds_the_byte_limit_only_if_a_single_row_does() {
        let chunks = insert_chunks(&[5_000, 5_000, 5_000, 40_000, 1], |row| *row);
        assert_eq!(chunks, [&[5_000][..], &[5_000], &[5_000], &[40_000], &[1]]);
    }

    #[test]
    fn keys_for_selects_are_padded_with_the_last_key() {
        assert_eq!(select_chunks([7, 8, 9]), [vec![7, 8, 9, 9]]);
        let lengths: Vec<usize> = select_chunks(0..130).iter().map(Vec::len).collect();
        assert_eq!(lengths, [64, 64, 4]);
        let lengths: Vec<usize> = select_chunks(0..500).iter().map(Vec::len).collect();
        assert_eq!(lengths, [256, 64, 64, 64, 64]);
        assert!(select_chunks::<u8>([]).is_empty());
    }
}

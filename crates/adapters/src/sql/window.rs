//! Reads a page of a chat's messages, and up to which number no message is missing
//! (`complete_through`).

use super::Tx;
use super::decode::ColumnReader;
use super::driver::Row;
use super::keys::SCOPE_KEY;
use super::list::{KeyedRow, ListQuery};
use super::rows::MESSAGE_COLUMNS;
use model::error::Result;
use model::rows::MessageRow;
use model::{ChatKey, Message, MessageKey, Number, Scope};
use ports::{MessagePage, Window};

/// How many rows a page may read for each of its messages, if many are deleted.
const MAX_ROWS_PER_MESSAGE: u32 = 5;
/// Rows read at a time. Long messages fill a page with fewer.
const WINDOW_ROWS: u32 = 50;
/// A page ends after the message with which it reaches this size. A client that reads slowly then
/// occupies little memory.
const MAX_PAGE_BYTES: usize = 1024 * 1024;
/// Gaps read for one page. If there are more, `complete_through` may be lower than necessary.
const MAX_GAPS: i64 = 1000;

const ASCENDING: &str = "number > ? ORDER BY number";
const DESCENDING: &str = "number < ? ORDER BY number DESC";

/// The rows that were read for a page, in the order in which they were read.
#[derive(Default)]
struct PageRows {
    live: Vec<Message>,
    /// The numbers of all rows except stubs.
    numbers: Vec<u64>,
    /// The number of the last row that was read, stub or not, if more rows follow.
    more_from: Option<u64>,
}

impl PageRows {
    fn reversed(mut self) -> Self {
        self.live.reverse();
        self.numbers.reverse();
        self
    }
}

/// Reads a page of a live chat. `tx` reads one snapshot.
pub(super) async fn page_of_messages(
    tx: &mut Tx,
    chat: ChatKey,
    window: Window,
    limit: u32,
) -> Result<MessagePage> {
    let rows = match window {
        Window::After(after) => read_rows(tx, chat, ASCENDING, after, limit).await?,
        Window::Before(before) => {
            let rows = read_rows(tx, chat, DESCENDING, before.get(), limit).await?;
            rows.reversed()
        }
    };
    let start = match window {
        Window::After(after) => after,
        Window::Before(_) => rows.numbers.first().map_or(0, |first| first - 1),
    };
    // If more rows follow, nothing is known beyond the last row that was read. At the end of the
    // chat, gaps may extend `complete_through`.
    let end = match window {
        Window::After(_) => rows.more_from,
        Window::Before(_) => rows.numbers.last().copied(),
    };
    let gaps = gaps(tx, chat, start, end.unwrap_or(u64::MAX)).await?;
    let complete_through =
        complete_through(start, &rows.numbers, &gaps).min(end.unwrap_or(u64::MAX));
    Ok(MessagePage {
        data: rows.live,
        next: rows.more_from.and_then(Number::new),
        complete_through: complete_through.max(start),
    })
}

/// Up to `limit` live messages from `start` on, in the order of `condition`.
async fn read_rows(
    tx: &mut Tx,
    chat: ChatKey,
    condition: &str,
    start: u64,
    limit: u32,
) -> Result<PageRows> {
    let mut rows = PageRows::default();
    let mut last_read = start;
    let mut bytes = 0;
    let size = limit.min(WINDOW_ROWS);
    for _ in 0..(MAX_ROWS_PER_MESSAGE * limit).div_ceil(size.max(1)) {
        let window = window_rows(tx, chat, condition, last_read, size).await?;
        let more = window.len() > size as usize;
        for (key, row) in window {
            if rows.live.len() == limit as usize || bytes >= MAX_PAGE_BYTES {
                rows.more_from = Some(last_read);
                return Ok(rows);
            }
            last_read = key.number.get();
            // A damaged row counts as stored, so that `complete_through` does not stop before it
            // forever.
            if row.as_ref().is_none_or(|row| !row.is_stub()) {
                rows.numbers.push(last_read);
            }
            let message = row.and_then(MessageRow::into_live);
            bytes += message.as_ref().map_or(0, message_bytes);
            rows.live.extend(message);
        }
        if !more {
            return Ok(rows);
        }
    }
    rows.more_from = Some(last_read);
    Ok(rows)
}

fn message_bytes(message: &Message) -> usize {
    let metadata = message.metadata.as_ref();
    message.content.as_str().len() + metadata.map_or(0, |metadata| metadata.as_str().len())
}

/// How many of these messages fit into one page.
pub(super) fn count_fitting<'a>(messages: impl Iterator<Item = Option<&'a Message>>) -> usize {
    let mut bytes = 0;
    let fits = |message: &Option<&Message>| {
        let fits = bytes < MAX_PAGE_BYTES;
        bytes += message.map_or(0, message_bytes);
        fits
    };
    messages.take_while(fits).count()
}

/// One row more than `limit`, to see whether there are more.
async fn window_rows(
    tx: &mut Tx,
    chat: ChatKey,
    condition: &str,
    bound: u64,
    limit: u32,
) -> Result<Vec<KeyedRow<MessageKey, MessageRow>>> {
    let list = ListQuery {
        keys: "app_id, chat_number, number",
        columns: &MESSAGE_COLUMNS.join(", "),
        key: |row| row.message_key(),
        row: |row| row.message_row(),
    };
    let from =
        format!("FROM messages WHERE app_id = ? AND chat_number = ? AND {condition} LIMIT ?");
    let values = (chat, bound, i64::from(limit) + 1);
    tx.list(&list, &from, values).await
}

/// The gaps in `(lo, hi]`: first and last number, in ascending order.
async fn gaps(tx: &mut Tx, chat: ChatKey, lo: u64, hi: u64) -> Result<Vec<(u64, u64)>> {
    let sql = format!(
        "SELECT lo, hi FROM number_gaps WHERE {SCOPE_KEY} AND hi > ? AND lo <= ? ORDER BY lo LIMIT ?"
    );
    let rows = tx
        .fetch_all(sql, (Scope::Messages(chat), lo, hi, MAX_GAPS))
        .await?;
    let range = |row: &Row| {
        let mut row = ColumnReader::over(row);
        Ok((row.count()?, row.count()?))
    };
    rows.iter().map(range).collect()
}

/// The highest number from `start` up to which every number is in `numbers` or in one of the
/// `gaps`; both are ascending.
fn complete_through(start: u64, numbers: &[u64], gaps: &[(u64, u64)]) -> u64 {
    let mut through = start;
    let mut numbers = numbers.iter().copied().peekable();
    let mut gaps = gaps.iter().copied().peekable();
    loop {
        while numbers.next_if(|number| *number <= through).is_some() {}
        while gaps.next_if(|(_, last)| *last <= through).is_some() {}
        if numbers.next_if_eq(&(through + 1)).is_some() {
            through += 1;
        } else if let Some((_, last)) = gaps.next_if(|(first, _)| *first <= through + 1) {
            through = last;
        } else {
            return through;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::complete_through;

    #[test]
    fn complete_through_ends_before_the_first_unexplained_number() {
        assert_eq!(complete_through(0, &[], &[]), 0);
        assert_eq!(complete_through(0, &[1, 2, 4], &[]), 2);
        assert_eq!(complete_through(0, &[1, 2, 4], &[(3, 3)]), 4);
        assert_eq!(complete_through(0, &[1], &[(2, 256)]), 256);
        assert_eq!(complete_through(5, &[6, 7], &[(1, 5), (8, 9)]), 9);
        assert_eq!(complete_through(5, &[6], &[(3, 6), (7, 7)]), 7);
        assert_eq!(complete_through(0, &[2], &[]), 0);
    }
}

//! Reads a page of a chat's messages, and up to which number no message is missing
//! (`complete_through`).

use super::bind::Bind;
use super::decode::{ColumnReader, prefixed};
use super::dialect::Dialect;
use super::driver::{Parameters, Row};
use super::keys::SCOPE_KEY;
use super::list::{KeyedRow, ListQuery};
use super::rows::MESSAGE_COLUMNS;
use super::{Tx, message_counts};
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

/// Which rows a page is read from.
struct Source {
    /// It ends with a LIMIT. `values` is followed by the number at which the page starts.
    from: String,
    values: Parameters,
}

impl Source {
    fn new(dialect: &Dialect, chat: ChatKey, reply_to: Option<Number>, window: Window) -> Self {
        let (comparison, order) = match window {
            Window::After(_) => (">", "ASC"),
            Window::Before(_) => ("<", "DESC"),
        };
        let page_of = |table: &str| {
            format!(
                "{table}.app_id = ? AND {table}.chat_number = ? AND {table}.number {comparison} ? ORDER BY {table}.number {order} LIMIT ?"
            )
        };
        match reply_to {
            None => Self {
                from: format!("FROM messages m WHERE {}", page_of("m")),
                values: chat.parameters(),
            },
            Some(reply_to) => Self {
                from: format!(
                    "FROM replies r {} messages m ON m.app_id = r.app_id AND m.chat_number = r.chat_number \
                     AND m.number = r.number WHERE r.reply_to = ? AND {}",
                    dialect.join_in_order,
                    page_of("r")
                ),
                values: (reply_to, chat).parameters(),
            },
        }
    }
}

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

/// Reads a page of a live chat, or of the replies to one of its messages. `tx` reads one snapshot.
pub(super) async fn page_of_messages(
    tx: &mut Tx,
    chat: ChatKey,
    truncated_through: u64,
    reply_to: Option<Number>,
    window: Window,
    limit: u32,
) -> Result<MessagePage> {
    let source = Source::new(tx.dialect(), chat, reply_to, window);
    let mut rows = match window {
        Window::After(after) => read_rows(tx, &source, after, limit).await?,
        Window::Before(before) => read_rows(tx, &source, before.get(), limit)
            .await?
            .reversed(),
    };
    message_counts::fill(tx.session(), chat.app, rows.live.iter_mut().collect()).await?;
    if reply_to.is_some() {
        return Ok(MessagePage {
            data: rows.live,
            next: rows.more_from.and_then(Number::new),
            complete_through: window.start(),
        });
    }
    let start = match window {
        Window::After(after) => after,
        Window::Before(_) => rows.numbers.first().map_or(0, |first| first - 1),
    }
    .max(truncated_through);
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

/// Up to `limit` live messages from `start` on, in the order of `source`.
async fn read_rows(tx: &mut Tx, source: &Source, start: u64, limit: u32) -> Result<PageRows> {
    let mut rows = PageRows::default();
    let mut last_read = start;
    let mut bytes = 0;
    let size = limit.min(WINDOW_ROWS);
    for _ in 0..(MAX_ROWS_PER_MESSAGE * limit).div_ceil(size.max(1)) {
        let window = window_rows(tx, source, last_read, size).await?;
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
    source: &Source,
    bound: u64,
    limit: u32,
) -> Result<Vec<KeyedRow<MessageKey, MessageRow>>> {
    let list = ListQuery {
        keys: "m.app_id, m.chat_number, m.number",
        columns: &prefixed("m", &MESSAGE_COLUMNS),
        key: |row| row.message_key(),
        row: |row| row.message_row(),
    };
    let values = (&source.values, bound, i64::from(limit) + 1);
    tx.list(&list, &source.from, values).await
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

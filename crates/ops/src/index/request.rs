//! Asks for rows to be indexed. What an author or an application changes beyond a fair rate goes to
//! the queue for bulk work, so that it does not delay other rows.

use futures::future::try_join_all;
use model::command::{Command, Envelope, IndexRows, Origin, VERSION};
use model::error::Result;
use model::rows::RowToIndex;
use model::{AppId, Author, Millis, clock};
use parking_lot::Mutex;
use ports::Publisher;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

const WINDOW: Duration = Duration::from_secs(1);
/// In one window: about 300 short messages, or one of the longest.
const AUTHOR_BYTES: usize = 32 << 10;
/// An application has its rate twice: for authors who have written no more than this in the window,
/// and for the rest. So a few who write much cannot use up the rate of all.
const LITTLE_BYTES: usize = 1 << 10;
const APPLICATION_BYTES: usize = 256 << 10;
/// A command ends with the row that reaches this size. So a consumer can keep its batches small.
const COMMAND_BYTES: usize = 128 << 10;

/// Counts what one worker has asked to index in the current second.
#[derive(Default)]
pub struct FairRate(Mutex<ThisSecond>);

#[derive(Default)]
struct ThisSecond {
    start: Option<Instant>,
    /// By whether the authors have written little.
    applications: HashMap<(AppId, bool), usize>,
    authors: HashMap<(AppId, Author), usize>,
}

impl FairRate {
    /// Returns the rows within the rate, and the others.
    fn split(&self, rows: Vec<RowToIndex>, now: Instant) -> (Vec<RowToIndex>, Vec<RowToIndex>) {
        let mut window = self.0.lock();
        if window.start.is_none_or(|start| now >= start + WINDOW) {
            *window = ThisSecond {
                start: Some(now),
                ..ThisSecond::default()
            };
        }
        rows.into_iter().partition(|row| window.admit(row))
    }
}

impl ThisSecond {
    /// What is not admitted does not count, so one author cannot use up the application's rate.
    fn admit(&mut self, row: &RowToIndex) -> bool {
        let app = row.key.chat.app;
        let author = row.author.as_ref();
        let of_author = author.map(|author| self.authors.entry((app, author.clone())).or_default());
        let written = of_author.as_deref().copied();
        let is_little = written.is_some_and(|written| written + row.bytes <= LITTLE_BYTES);
        let of_application = self.applications.entry((app, is_little)).or_default();
        if *of_application >= APPLICATION_BYTES || written.unwrap_or(0) >= AUTHOR_BYTES {
            return false;
        }
        if let Some(of_author) = of_author {
            *of_author += row.bytes;
        }
        *of_application += row.bytes;
        true
    }
}

/// Publishes commands to index the rows of a batch, and waits for their confirms.
pub async fn request(
    publisher: &dyn Publisher,
    rate: &FairRate,
    rows: Vec<RowToIndex>,
    accepted_at: Millis,
    origin: Origin,
) -> Result<()> {
    let (fair, beyond) = rate.split(rows, Instant::now());
    let mut all = commands(fair, false, accepted_at);
    all.extend(commands(beyond, true, accepted_at));
    publish(publisher, all, origin).await
}

/// Like `request`, for rows that no user waits for.
pub async fn request_bulk(publisher: &dyn Publisher, rows: Vec<RowToIndex>) -> Result<()> {
    let all = commands(rows, true, clock::now());
    publish(publisher, all, Origin::default()).await
}

fn commands(rows: Vec<RowToIndex>, is_bulk: bool, accepted_at: Millis) -> Vec<IndexRows> {
    let mut commands: Vec<IndexRows> = Vec::new();
    for row in rows {
        match commands.last_mut() {
            Some(command) if command.bytes < COMMAND_BYTES => {
                command.rows.push(row.key);
                command.bytes += row.bytes;
            }
            _ => commands.push(IndexRows {
                rows: vec![row.key],
                bytes: row.bytes,
                is_bulk,
                accepted_at,
            }),
        }
    }
    commands
}

async fn publish(
    publisher: &dyn Publisher,
    commands: Vec<IndexRows>,
    origin: Origin,
) -> Result<()> {
    let publishing = commands.into_iter().map(|command| {
        let envelope = Envelope {
            version: VERSION,
            command: Command::IndexRows(command),
            origin: origin.clone(),
        };
        async move { publisher.slot().await?.publish(envelope).await }
    });
    try_join_all(publishing).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Number;

    fn rows(app: i64, author: Option<&str>, count: usize, bytes: usize) -> Vec<RowToIndex> {
        let row = RowToIndex {
            key: AppId::from_stored(app)
                .chat(Number::MAX)
                .message(Number::MAX),
            author: author.map(|author| Author::parse(author).unwrap()),
            bytes,
        };
        vec![row; count]
    }

    #[test]
    fn only_what_an_author_or_an_application_changes_beyond_its_rate_is_bulk_work() {
        let (rate, now) = (FairRate::default(), Instant::now());
        let within = |rows, now| rate.split(rows, now).0.len();
        assert_eq!(within(rows(1, Some("mallory"), 50, 40_000), now), 1);
        assert_eq!(within(rows(1, Some("ada"), 5, 100), now), 5);
        assert_eq!(within(rows(2, None, 1_000, 1_024), now), 256);
        assert_eq!(within(rows(2, Some("mallory"), 1, 2_000), now), 0);
        assert_eq!(within(rows(2, Some("ada"), 20, 100), now), 10);
        assert_eq!(within(rows(3, Some("mallory"), 1, 100), now), 1);
        assert_eq!(within(rows(1, Some("mallory"), 1, 100), now), 0);
        assert_eq!(within(rows(1, Some("mallory"), 1, 100), now + WINDOW), 1);
    }

    #[test]
    fn long_texts_are_spread_over_commands() {
        let commands = commands(rows(1, None, 10, 40_000), true, Millis::new(0));
        let sizes = commands.iter().map(|one| (one.rows.len(), one.bytes));
        let expected = [(4, 160_000), (4, 160_000), (2, 80_000)];
        assert_eq!(sizes.collect::<Vec<_>>(), expected);
    }
}

//! The table `message_counts`: how many replies and reactions each message has. It is written with
//! them, so a page of messages costs one more statement however many there are.

use super::bind::Bind;
use super::decode::ColumnReader;
use super::driver::{Parameters, Row};
use super::keys::OF_MESSAGE;
use super::statement::{any_of, insert, insert_chunks, placeholders, select_chunks};
use super::tx::Session;
use super::{SqlStore, Tx};
use model::error::Result;
use model::{AppId, Emoji, Message, MessageCounts, MessageKey};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// Stands for the replies in the column `emoji`.
const REPLIES: &str = "";
const SELECT: &str = "SELECT app_id, chat_number, message_number, emoji, n FROM message_counts";
/// With more rows than this for some messages, only the highest of each are read.
const MAX_ROWS: usize = 2_000;

/// In the order of the keys, so that concurrent writers do not deadlock.
pub(super) async fn add(
    tx: &mut Tx,
    changes: &BTreeMap<(MessageKey, Option<Emoji>), i64>,
) -> Result<()> {
    let rows = changes
        .iter()
        .map(|((message, emoji), n)| (message, emoji.as_ref().map_or(REPLIES, Emoji::as_str), *n));
    let rows = Vec::from_iter(rows);
    for chunk in insert_chunks(&rows, |_| 64) {
        let columns = ["app_id", "chat_number", "message_number", "emoji", "n"];
        let or_add = (tx.dialect().upsert_clause)(
            "app_id, chat_number, message_number, emoji",
            "n = n + NEW(n)",
        );
        tx.run(
            insert("message_counts", &columns, chunk.len()) + &or_add,
            chunk,
        )
        .await?;
    }
    for (message, emoji, _) in rows.into_iter().filter(|(.., n)| *n <= 0) {
        let sql = format!("DELETE FROM message_counts WHERE {OF_MESSAGE} AND emoji = ? AND n <= 0");
        tx.run(sql, (message, emoji)).await?;
    }
    Ok(())
}

/// Sets the counts of these messages of one application.
pub(super) async fn fill(
    session: &mut Session,
    app: AppId,
    messages: Vec<&mut Message>,
) -> Result<()> {
    let key = |message: &Message| app.chat(message.chat).message(message.number);
    let mut counts = read(
        session,
        messages.iter().map(|message| key(message)).collect(),
    )
    .await?;
    for message in messages {
        message.counts = counts.remove(&key(message)).unwrap_or_default();
    }
    Ok(())
}

/// Those of these messages that have reactions.
pub(super) async fn with_reactions(
    tx: &mut Tx,
    keys: Vec<MessageKey>,
) -> Result<BTreeSet<MessageKey>> {
    let counts = read(tx.session(), keys).await?.into_iter();
    Ok(counts
        .filter(|(_, it)| !it.reactions.is_empty())
        .map(|(key, _)| key)
        .collect())
}

async fn read(
    session: &mut Session,
    keys: Vec<MessageKey>,
) -> Result<HashMap<MessageKey, MessageCounts>> {
    let by_key = session.dialect().by_key;
    let mut counts: HashMap<MessageKey, MessageCounts> = HashMap::new();
    for mut chunk in select_chunks(keys) {
        let (condition, values) = of_messages(&chunk);
        let sql = format!("{SELECT}{by_key} WHERE {condition} LIMIT {MAX_ROWS}");
        let mut rows = session.fetch_all(sql, values).await?;
        if rows.len() == MAX_ROWS {
            rows.clear();
            chunk.dedup();
            let sql = format!(
                "{SELECT} WHERE {OF_MESSAGE} ORDER BY emoji = '{REPLIES}' DESC, n DESC, emoji LIMIT {}",
                MessageCounts::MAX_EMOJI + 1
            );
            for key in chunk {
                rows.extend(session.fetch_all(&sql, key).await?);
            }
        }
        for row in &rows {
            let (key, emoji, n) = count(row)?;
            let counts = counts.entry(key).or_default();
            match emoji.as_str() {
                REPLIES => counts.replies = n,
                _ => counts.reactions.push((emoji, n)),
            }
        }
    }
    for MessageCounts { reactions, .. } in counts.values_mut() {
        reactions.sort_by(|a, b| (b.1, &a.0).cmp(&(a.1, &b.0)));
        reactions.truncate(MessageCounts::MAX_EMOJI);
    }
    Ok(counts)
}

/// A condition for the rows of these messages, and its values.
fn of_messages(keys: &[MessageKey]) -> (String, Parameters) {
    let chat = keys[0].chat;
    if keys.iter().any(|key| key.chat != chat) {
        return (any_of(OF_MESSAGE, keys.len()), keys.parameters());
    }
    // The database parses and plans this faster.
    let numbers = Vec::from_iter(keys.iter().map(|key| key.number));
    let condition = format!(
        "app_id = ? AND chat_number = ? AND message_number IN ({})",
        placeholders(numbers.len())
    );
    (condition, (chat, numbers).parameters())
}

fn count(row: &Row) -> Result<(MessageKey, Emoji, u64)> {
    let mut row = ColumnReader::over(row);
    Ok((
        row.message_key()?,
        row.get().map(Emoji::from_stored)?,
        row.count()?,
    ))
}

impl SqlStore {
    /// Like `fill`, outside of a transaction.
    pub(super) async fn fill_counts(&self, app: AppId, messages: Vec<&mut Message>) -> Result<()> {
        if messages.is_empty() {
            return Ok(());
        }
        fill(&mut self.backend.session(&self.reads).await?, app, messages).await
    }

    pub(super) async fn reaction_counts(
        &self,
        keys: &BTreeSet<(MessageKey, Emoji)>,
    ) -> Result<HashMap<(MessageKey, Emoji), u64>> {
        let mut counts = HashMap::new();
        for chunk in select_chunks(keys) {
            let condition = any_of(&format!("{OF_MESSAGE} AND emoji = ?"), chunk.len());
            let sql = format!("{SELECT}{} WHERE {condition}", self.backend.dialect.by_key);
            for row in &self.fetch_all(sql, chunk).await? {
                let (key, emoji, n) = count(row)?;
                counts.insert((key, emoji), n);
            }
        }
        Ok(counts)
    }
}

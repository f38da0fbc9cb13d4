//! `GlobalReader`: reads for administrators and for the indexer.

use super::SqlStore;
use super::decode::{ColumnReader, LIVE, damaged, prefixed};
use super::list::{KeyedRow, ListQuery, keys_only, page};
use super::reader::chat_columns;
use super::rows::MESSAGE_COLUMNS;
use super::window::count_fitting;
use async_trait::async_trait;
use model::error::{Error, Result};
use model::search::{fold, words};
use model::{Chat, ChatKey, Message, MessageKey, Page, State, Token};
use ports::{Digest, GlobalReader, IndexDocument, IndexEntry, IndexWrite};
use std::fmt::Debug;

/// Rows read at a time for the digests.
const DIGEST_ROWS: i64 = 10_000;

#[async_trait]
impl GlobalReader for SqlStore {
    async fn all_chats(
        &self,
        after: Option<ChatKey>,
        limit: u32,
    ) -> Result<Page<(Token, Chat), ChatKey>> {
        let columns = format!("{}, a.token", chat_columns());
        let list = ListQuery {
            keys: "c.app_id, c.number",
            columns: &columns,
            key: |row| row.chat_key(),
            row: |row| {
                let chat = row.live_chat()?;
                Ok(Some(row.token()?).zip(chat))
            },
        };
        let from = format!(
            "FROM chats c JOIN applications a ON a.app_id = c.app_id AND a.state = {LIVE} \
             WHERE c.state = {LIVE} AND c.uid IS NOT NULL"
        );
        let after = after.map(|key| [key.app.get(), key.number.as_i64()]);
        let columns = ["c.app_id", "c.number"];
        let rows = self
            .rows_after(&list, &from, columns, after, i64::from(limit) + 1)
            .await?;
        let rows = rows.into_iter().map(|(key, chat)| (key, chat.flatten()));
        Ok(page(rows.collect(), limit))
    }

    async fn all_messages(
        &self,
        after: Option<MessageKey>,
        limit: u32,
    ) -> Result<Page<(Token, Message), MessageKey>> {
        let columns = format!("{}, a.token", prefixed("m", &MESSAGE_COLUMNS));
        let list = ListQuery {
            keys: "m.app_id, m.chat_number, m.number",
            columns: &columns,
            key: |row| row.message_key(),
            row: |row| {
                let message = row.message_row()?.into_live();
                Ok(Some(row.token()?).zip(message))
            },
        };
        let from = format!(
            "FROM messages m \
             JOIN chats c ON c.app_id = m.app_id AND c.number = m.chat_number AND c.state = {LIVE} \
             JOIN applications a ON a.app_id = m.app_id AND a.state = {LIVE} \
             WHERE m.state = {LIVE} AND m.uid IS NOT NULL"
        );
        let after = after.map(|key| {
            [
                key.chat.app.get(),
                key.chat.number.as_i64(),
                key.number.as_i64(),
            ]
        });
        let columns = ["m.app_id", "m.chat_number", "m.number"];
        let rows = self
            .rows_after(&list, &from, columns, after, i64::from(limit) + 1)
            .await?;
        let mut rows: Vec<_> = rows
            .into_iter()
            .map(|(key, message)| (key, message.flatten()))
            .collect();
        for of_one in rows.chunk_by_mut(|a, b| a.0.chat.app == b.0.chat.app) {
            let app = of_one[0].0.chat.app;
            let messages = of_one
                .iter_mut()
                .filter_map(|(_, row)| Some(&mut row.as_mut()?.1))
                .collect();
            self.fill_counts(app, messages).await?;
        }
        let messages = rows
            .iter()
            .map(|(_, row)| row.as_ref().map(|(_, message)| message));
        let fitting = u32::try_from(count_fitting(messages)).unwrap_or(limit);
        Ok(page(rows, limit.min(fitting)))
    }

    async fn index_writes(&self, keys: &[MessageKey]) -> Result<Vec<IndexWrite>> {
        // Open connections may still lead to an old primary. It lacks what other processes have
        // stored on the new one, and nothing would ask to index these rows again.
        self.backend.probe().await?;
        let join = self.backend.dialect.join_in_order;
        let sql = format!(
            "SELECT m.app_id, m.chat_number, m.number, m.uid, m.rev, m.content_rev, m.content, m.author, m.created_at, \
             m.state, c.state, a.state FROM messages m \
             {join} chats c ON c.app_id = m.app_id AND c.number = m.chat_number \
             {join} applications a ON a.app_id = m.app_id WHERE m.uid IS NOT NULL"
        );
        let mut writes = self.messages_with_keys(&sql, keys, index_write).await?;
        // Splitting a megabyte would hold up the other tasks of this thread for tens of
        // milliseconds.
        let splitting = tokio::task::spawn_blocking(move || {
            for write in &mut writes {
                if let IndexWrite::Put(document) = write {
                    document.words = words(&document.words);
                }
            }
            writes
        });
        splitting.await.map_err(Error::internal)
    }

    async fn digests(&self, after: Option<ChatKey>, limit: u32) -> Result<Vec<(ChatKey, Digest)>> {
        let from = format!(
            "FROM chats c JOIN applications a ON a.app_id = c.app_id AND a.state = {LIVE} \
             WHERE c.state = {LIVE}"
        );
        let mut after = after.map(|key| [key.app.get(), key.number.as_i64()]);
        let mut digests = Vec::new();
        while digests.len() < limit as usize {
            let missing = i64::from(limit) - i64::try_from(digests.len()).unwrap_or(0);
            let list = keys_only("c.app_id, c.number", |row| row.chat_key());
            let chats = self
                .rows_after(&list, &from, ["c.app_id", "c.number"], after, missing)
                .await?;
            for &(chat, _) in &chats {
                after = Some([chat.app.get(), chat.number.as_i64()]);
                let digest = self.digest(chat).await?;
                if digest.count > 0 {
                    digests.push((chat, digest));
                }
            }
            if chats.is_empty() {
                break;
            }
        }
        Ok(digests)
    }

    async fn message_keys(&self, chat: ChatKey, after: u64, limit: u32) -> Result<Vec<MessageKey>> {
        let sql = "SELECT app_id, chat_number, number FROM messages \
                   WHERE app_id = ? AND chat_number = ? AND number > ? ORDER BY number LIMIT ?";
        let rows = self.fetch_all(sql, (chat, after, limit)).await?;
        rows.iter()
            .map(|row| ColumnReader::over(row).message_key())
            .collect()
    }
}

impl SqlStore {
    /// Up to `limit` rows after `position`, ordered by `columns`: first the rows that equal
    /// `position` in all but the last column, then those that equal it in one column less, and so
    /// on. Each statement is one range scan along the key; a single condition with OR would read
    /// from the start of the table every time. `from` ends with a condition.
    pub(super) async fn rows_after<const N: usize, K: Debug, T>(
        &self,
        list: &ListQuery<'_, K, T>,
        from: &str,
        columns: [&str; N],
        position: Option<[i64; N]>,
        limit: i64,
    ) -> Result<Vec<KeyedRow<K, T>>> {
        let order = columns.join(", ");
        let Some(position) = position else {
            let from = format!("{from} ORDER BY {order} LIMIT ?");
            return self.list(list, &from, limit).await;
        };
        let mut rows = Vec::new();
        for shared in (0..N).rev() {
            let missing = limit - i64::try_from(rows.len()).unwrap_or(limit);
            if missing <= 0 {
                break;
            }
            let same: String = columns[..shared]
                .iter()
                .map(|column| format!(" AND {column} = ?"))
                .collect();
            let from = format!(
                "{from}{same} AND {} > ? ORDER BY {order} LIMIT ?",
                columns[shared]
            );
            let values = (&position[..=shared], missing);
            rows.extend(self.list(list, &from, values).await?);
        }
        Ok(rows)
    }

    async fn digest(&self, chat: ChatKey) -> Result<Digest> {
        let sql = format!(
            "SELECT number, uid, content_rev FROM messages WHERE app_id = ? AND chat_number = ? AND number > ? \
             AND state = {LIVE} AND uid IS NOT NULL ORDER BY number LIMIT ?"
        );
        let mut digest = Digest::default();
        let mut last: i64 = 0;
        loop {
            let rows = self.fetch_all(&sql, (chat, last, DIGEST_ROWS)).await?;
            for row in &rows {
                let mut row = ColumnReader::over(row);
                last = row.get()?;
                let uid = row.uid()?.expect("the condition leaves stubs out");
                digest.add(uid, row.rev()?.next().get());
            }
            if rows.is_empty() {
                return Ok(digest);
            }
        }
    }
}

/// What the index should hold for a row with a uid. Stubs are never indexed. The words are not
/// split yet.
fn index_write(row: &mut ColumnReader<'_>) -> Result<IndexWrite> {
    let key = row.message_key()?;
    let uid = row.uid()?.ok_or_else(|| damaged("a row without a uid"))?;
    let (rev, content_rev) = (row.rev()?, row.rev()?);
    // `content_rev` is a sum, so it can be the higher one.
    let rev = rev.max(content_rev);
    let entry = |version| IndexEntry { key, uid, version };
    let (content, author): (Option<String>, Option<String>) = (row.get()?, row.get()?);
    let created_at = row.millis()?;
    let (state, chat) = (row.state()?, row.state_of_chat()?);
    Ok(match (content, state) {
        (Some(content), State::Live) if chat == State::Live => IndexWrite::Put(IndexDocument {
            // An edit of the content may arrive after a later one of the metadata, which leaves
            // `rev` as it is.
            entry: entry(content_rev.next().get()),
            words: content,
            author: author.as_deref().map(fold),
            created_at,
        }),
        (_, State::Deleted) => IndexWrite::Remove(entry(rev.next().get())),
        // The row is still live, but its chat or application is deleted. Its index entry may
        // already have this version, so the removal uses the next one.
        (_, State::Live) => IndexWrite::Remove(entry(rev.next().get() + 1)),
    })
}

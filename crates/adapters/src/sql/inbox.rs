//! `Inboxes`. A page is read in two steps: first which chats are on it, from two small rows for
//! each chat of the user, and then these chats.
//!
//! The last message and the unread ones are looked for among the newest rows of a chat only.
//! Otherwise one chat with millions of deleted messages, or of messages by the user alone, would
//! make each list slow. These rows are filtered with CASE, because Vitess would apply an outer
//! WHERE before the inner LIMIT.

use super::bind::Bind;
use super::decode::{ColumnReader, LIVE};
use super::dialect::Dialect;
use super::keys::MESSAGE_KEY;
use super::list::{ListQuery, page, skip_damaged};
use super::reader::chat_columns;
use super::rows::MESSAGE_COLUMNS;
use super::statement::{any_of, placeholders, select_chunks};
use super::{SqlStore, Tx, activity, message_counts};
use async_trait::async_trait;
use model::error::Result;
use model::rows::MessageRow;
use model::{
    AppId, Chat, ChatKey, ChatOrder, ChatPosition, InboxEntry, Message, MessageHead, MessageKey,
    Number, Page, Role, State, TenantId, Unread, UnreadInChat, User,
};
use ports::{Inboxes, MAX_UNREAD_CHATS};
use std::collections::HashMap;

/// The newest rows of a chat among which its last message and the unread ones are looked for.
const MAX_ROWS: u32 = 1_000;
/// For how many chats one statement counts the unread messages.
const COUNTS_PER_STATEMENT: usize = 16;
/// For a user with more chats than this, a page by activity is first looked for among as many of
/// the most active chats of the application.
const MANY_CHATS: u32 = 2_000;

/// What the first step reads of a chat.
#[derive(Clone, Copy)]
struct Candidate {
    position: ChatPosition,
    /// The number of the newest message, also if it is deleted; 0 if the chat has no messages.
    last_number: u64,
    read_through: u64,
    muted: bool,
    /// 0 until it is counted.
    unread: u64,
}

/// One read of the chats of a user.
struct Inbox<'a> {
    tx: Tx,
    app: AppId,
    user: &'a User,
}

#[async_trait]
impl Inboxes for SqlStore {
    async fn inbox(
        &self,
        tenant: TenantId,
        user: &User,
        order: ChatOrder,
        only_unread: bool,
        limit: u32,
    ) -> Result<Page<InboxEntry, ChatPosition>> {
        self.read_inbox(tenant, user, async |inbox| {
            let candidates = if only_unread {
                let mut recent = inbox.most_active().await?;
                recent.retain(|chat| order.includes(chat.position));
                if let ChatOrder::Number { .. } = order {
                    recent.sort_by_key(|chat| chat.position.number);
                }
                inbox.with_unread(recent, limit as usize + 1).await?
            } else {
                let mut candidates = inbox.page(order, limit + 1).await?;
                inbox.count_unread(&mut candidates).await?;
                candidates
            };
            let rows = candidates
                .into_iter()
                .map(|chat| (chat.position, Some(chat)));
            let Page { data, next } = page(rows.collect(), limit);
            Ok(Page {
                data: inbox.entries(&data).await?,
                next,
            })
        })
        .await
    }

    async fn inbox_entry(
        &self,
        tenant: TenantId,
        user: &User,
        chat: Number,
    ) -> Result<Option<InboxEntry>> {
        self.read_inbox(tenant, user, async |inbox| {
            let mut candidates = inbox.candidates("m.chat_number = ?", chat, 1).await?;
            inbox.count_unread(&mut candidates).await?;
            Ok(inbox.entries(&candidates).await?.pop())
        })
        .await
    }

    async fn unread(&self, tenant: TenantId, user: &User) -> Result<Unread> {
        const MAX: u64 = InboxEntry::MAX_UNREAD;
        self.read_inbox(tenant, user, async |inbox| {
            let mut recent = inbox.most_active().await?;
            recent.retain(|chat| !chat.muted);
            let enough = usize::try_from(MAX).expect("it is small");
            let chats = inbox.with_unread(recent, enough).await?;
            let messages: u64 = chats.iter().map(|chat| chat.unread).sum();
            Ok(Unread {
                chats: MAX.min(chats.len() as u64),
                messages: MAX.min(messages),
            })
        })
        .await
    }

    async fn unread_in_chat(
        &self,
        chat: ChatKey,
        through: Number,
        max_members: u32,
    ) -> Result<UnreadInChat> {
        let Dialect {
            by_key, by_index, ..
        } = *self.backend.dialect;
        let sql = format!(
            "SELECT user, read_through, muted FROM members{} WHERE app_id = ? AND chat_number = ? ORDER BY user LIMIT ?",
            by_index("members_by_chat")
        );
        let (rows, mut unread) = (
            self.fetch_all(sql, (chat, max_members + 1)).await?,
            UnreadInChat::default(),
        );
        if rows.len() > max_members as usize {
            return Ok(unread);
        }
        for row in &rows {
            let mut row = ColumnReader::over(row);
            let member = (row.user()?, row.count()?);
            unread.members.extend((!row.flag()?).then_some(member));
        }
        let lowest = unread.members.iter().map(|(_, position)| *position).min();
        let sql = format!(
            "SELECT number, author, created_at, accepted_at, state, uid FROM messages{by_key} \
             WHERE app_id = ? AND chat_number = ? AND number > ? AND number <= ? ORDER BY number DESC LIMIT {MAX_ROWS}"
        );
        for row in &self
            .fetch_all(sql, (chat, lowest.unwrap_or(u64::MAX), through))
            .await?
        {
            let head = skip_damaged(&chat, message_head(&mut ColumnReader::over(row)))?;
            unread.messages.extend(head.flatten());
        }
        Ok(unread)
    }
}

impl SqlStore {
    async fn read_inbox<T>(
        &self,
        tenant: TenantId,
        user: &User,
        read: impl AsyncFnOnce(&mut Inbox<'_>) -> Result<T>,
    ) -> Result<T> {
        let mut inbox = Inbox {
            tx: self.begin_read().await?,
            app: tenant.app(),
            user,
        };
        let result = read(&mut inbox).await;
        inbox.tx.rollback().await;
        result
    }
}

impl Inbox<'_> {
    async fn most_active(&mut self) -> Result<Vec<Candidate>> {
        let (in_page, after) = activity::page_of(ChatOrder::Activity { after: None });
        self.candidates(in_page, after, MAX_UNREAD_CHATS).await
    }

    async fn page(&mut self, order: ChatOrder, limit: u32) -> Result<Vec<Candidate>> {
        let (in_page, after) = activity::page_of(order);
        if let ChatOrder::Activity { .. } = order
            && self.has_many_chats().await?
        {
            let found = self.among_most_active(in_page, &after, limit).await?;
            if found.len() == limit as usize {
                return Ok(found);
            }
        }
        self.candidates(in_page, after, limit).await
    }

    async fn has_many_chats(&mut self) -> Result<bool> {
        let sql = format!(
            "SELECT chat_number FROM members{} WHERE app_id = ? AND user = ? LIMIT 1 OFFSET {MANY_CHATS}",
            self.tx.dialect().by_key
        );
        Ok(self
            .tx
            .fetch_optional(sql, (self.app, self.user))
            .await?
            .is_some())
    }

    /// The beginning of a page by activity, from at most `MANY_CHATS` chats of the application.
    async fn among_most_active(
        &mut self,
        in_page: &str,
        after: &[i64],
        limit: u32,
    ) -> Result<Vec<Candidate>> {
        let Dialect {
            by_key,
            by_index,
            join_in_order: join,
            ..
        } = *self.tx.dialect();
        let by_time = format!("activity v{}", by_index("activity_by_time"));
        let sql = format!(
            "SELECT v.active_at FROM {by_time} WHERE v.app_id = ? AND {in_page} LIMIT 1 OFFSET {MANY_CHATS}"
        );
        let end = self.tx.fetch_optional(sql, (self.app, after)).await?;
        let end = end.map_or(Ok(i64::MIN), |row| ColumnReader::over(&row).get())?;
        let tables = format!("{by_time} {join} members m{by_key}");
        let condition = format!("v.active_at > ? AND {in_page}");
        self.candidates_from(&tables, &condition, (end, after), limit)
            .await
    }

    /// `condition` is about `members m` and `activity v`.
    async fn candidates(
        &mut self,
        condition: &str,
        values: impl Bind,
        limit: u32,
    ) -> Result<Vec<Candidate>> {
        let Dialect {
            by_key,
            join_in_order: join,
            ..
        } = *self.tx.dialect();
        let tables = format!("members m{by_key} {join} activity v{by_key}");
        self.candidates_from(&tables, condition, values, limit)
            .await
    }

    async fn candidates_from(
        &mut self,
        tables: &str,
        condition: &str,
        values: impl Bind,
        limit: u32,
    ) -> Result<Vec<Candidate>> {
        let sql = format!(
            "SELECT {}, v.last_number, m.read_through, m.muted FROM {tables} \
             ON v.app_id = m.app_id AND v.chat_number = m.chat_number \
             WHERE m.app_id = ? AND m.user = ? AND {condition} LIMIT ?",
            activity::POSITION
        );
        let rows = self
            .tx
            .fetch_all(sql, (self.app, self.user, values, limit))
            .await?;
        let candidate = |row| {
            let mut row = ColumnReader::over(row);
            Ok(Candidate {
                position: activity::position(&mut row)?,
                last_number: row.count()?,
                read_through: row.count()?,
                muted: row.flag()?,
                unread: 0,
            })
        };
        rows.iter().map(candidate).collect()
    }

    /// The first of these chats that have unread messages: all, or at least `enough`.
    async fn with_unread(
        &mut self,
        mut chats: Vec<Candidate>,
        enough: usize,
    ) -> Result<Vec<Candidate>> {
        chats.retain(|chat| chat.last_number > chat.read_through);
        let mut found = Vec::new();
        for chunk in chats.chunks_mut(COUNTS_PER_STATEMENT) {
            self.count_unread(chunk).await?;
            found.extend(chunk.iter().filter(|chat| chat.unread > 0));
            if found.len() >= enough {
                break;
            }
        }
        Ok(found)
    }

    /// Counts the live messages of others above each read position.
    async fn count_unread(&mut self, chats: &mut [Candidate]) -> Result<()> {
        let count = format!(
            "SELECT MAX(chat_number), COUNT(CASE WHEN state = {LIVE} AND (author IS NULL OR author <> ?) THEN uid END) \
             FROM (SELECT chat_number, state, uid, author FROM messages{} WHERE app_id = ? AND chat_number = ? \
             AND number > ? ORDER BY number DESC LIMIT {MAX_ROWS}) AS newest",
            self.tx.dialect().by_key
        );
        let behind = chats
            .iter()
            .filter(|chat| chat.last_number > chat.read_through);
        let values =
            behind.map(|chat| (self.user, self.app, chat.position.number, chat.read_through));
        let values = Vec::from_iter(values);
        let mut counts = HashMap::new();
        for chunk in values.chunks(COUNTS_PER_STATEMENT) {
            for padded in select_chunks(chunk) {
                let sql = vec![count.as_str(); padded.len()].join(" UNION ALL ");
                for row in &self.tx.fetch_all(sql, padded).await? {
                    let mut row = ColumnReader::over(row);
                    counts.insert(row.optional_number()?, row.count()?);
                }
            }
        }
        for chat in chats {
            let count = counts.get(&Some(chat.position.number));
            chat.unread = count.map_or(0, |count| InboxEntry::MAX_UNREAD.min(*count));
        }
        Ok(())
    }

    /// The second step, in the order of `candidates`.
    async fn entries(&mut self, candidates: &[Candidate]) -> Result<Vec<InboxEntry>> {
        let mut chats = self.chats(candidates).await?;
        let mut last_messages = self.last_messages(candidates).await?;
        let entry = |candidate: &Candidate| {
            let number = candidate.position.number;
            let (chat, role, others) = chats.remove(&number)?;
            Some(InboxEntry {
                chat,
                role,
                muted: candidate.muted,
                others,
                last_message: last_messages.remove(&number),
                read_through: candidate.read_through,
                unread: candidate.unread,
            })
        };
        Ok(candidates.iter().filter_map(entry).collect())
    }

    /// The live ones, each with the role of the user and the first other members.
    async fn chats(
        &mut self,
        candidates: &[Candidate],
    ) -> Result<HashMap<Number, (Chat, Role, Vec<User>)>> {
        let Dialect {
            by_key,
            by_index,
            join_in_order: join,
            ..
        } = *self.tx.dialect();
        let other = |offset| {
            format!(
                ", (SELECT o.user FROM members o{} WHERE o.app_id = c.app_id AND o.chat_number = c.number \
                 AND o.user <> m.user ORDER BY o.app_id, o.chat_number, o.user LIMIT 1 OFFSET {offset})",
                by_index("members_by_chat")
            )
        };
        let others: String = (0..InboxEntry::MAX_OTHERS).map(other).collect();
        let list = ListQuery {
            keys: "c.app_id, c.number",
            columns: &format!("{}, m.role{others}", chat_columns()),
            key: |row| row.chat_key(),
            row: |row| {
                let (chat, role, mut others) = (row.live_chat()?, row.role()?, Vec::new());
                for _ in 0..InboxEntry::MAX_OTHERS {
                    others.extend(row.text(User::from_stored)?);
                }
                Ok(chat.map(|chat| (chat, role, others)))
            },
        };
        let mut chats = HashMap::new();
        for numbers in select_chunks(Vec::from_iter(
            candidates.iter().map(|chat| chat.position.number),
        )) {
            let from = format!(
                "FROM members m{by_key} {join} chats c ON c.app_id = m.app_id AND c.number = m.chat_number \
                 {join} applications a ON a.app_id = m.app_id AND a.state = {LIVE} \
                 WHERE m.app_id = ? AND m.user = ? AND m.chat_number IN ({}) LIMIT {}",
                placeholders(numbers.len()),
                numbers.len()
            );
            for (key, chat) in self
                .tx
                .list(&list, &from, (self.app, self.user, numbers))
                .await?
            {
                chats.extend(chat.flatten().map(|chat| (key.number, chat)));
            }
        }
        Ok(chats)
    }

    /// By the number of their chat.
    async fn last_messages(
        &mut self,
        candidates: &[Candidate],
    ) -> Result<HashMap<Number, Message>> {
        let newest = candidates.iter().filter_map(|chat| {
            Some(
                self.app
                    .chat(chat.position.number)
                    .message(Number::new(chat.last_number)?),
            )
        });
        let newest: Vec<MessageKey> = newest.collect();
        let mut last_messages = messages(&mut self.tx, newest.clone()).await?;
        let mut older = Vec::new();
        for MessageKey { chat, .. } in newest {
            if !last_messages.contains_key(&chat.number) {
                older.extend(last_live(&mut self.tx, chat).await?);
            }
        }
        last_messages.extend(messages(&mut self.tx, older).await?);
        message_counts::fill(
            self.tx.session(),
            self.app,
            last_messages.values_mut().collect(),
        )
        .await?;
        Ok(last_messages)
    }
}

/// The live messages with these keys, by the number of their chat.
async fn messages(tx: &mut Tx, keys: Vec<MessageKey>) -> Result<HashMap<Number, Message>> {
    let mut messages = HashMap::with_capacity(keys.len());
    for chunk in select_chunks(keys) {
        let sql = format!(
            "SELECT {} FROM messages{} WHERE {}",
            MESSAGE_COLUMNS.join(", "),
            tx.dialect().by_key,
            any_of(MESSAGE_KEY, chunk.len())
        );
        for row in &tx.fetch_all(sql, &chunk).await? {
            let key = ColumnReader::over(row).message_key()?;
            let row = skip_damaged(&key, ColumnReader::over(row).message_row())?;
            let message = row.and_then(MessageRow::into_live);
            messages.extend(message.map(|message| (message.chat, message)));
        }
    }
    Ok(messages)
}

/// The last live message of a chat.
async fn last_live(tx: &mut Tx, chat: ChatKey) -> Result<Option<MessageKey>> {
    let sql = format!(
        "SELECT MAX(CASE WHEN state = {LIVE} AND uid IS NOT NULL THEN number END) \
         FROM (SELECT number, state, uid FROM messages WHERE app_id = ? AND chat_number = ? \
         ORDER BY number DESC LIMIT {MAX_ROWS}) AS newest"
    );
    let row = tx.fetch_optional(sql, chat).await?;
    let number = match &row {
        Some(row) => ColumnReader::over(row).optional_number()?,
        None => None,
    };
    Ok(number.map(|number| chat.message(number)))
}

/// `None` unless the message is live.
fn message_head(row: &mut ColumnReader<'_>) -> Result<Option<MessageHead>> {
    let head = MessageHead {
        number: row.number()?,
        author: row.text(User::from_stored)?,
        is_imported: row.millis()? != row.millis()?,
    };
    Ok((row.state()? == State::Live && row.uid()?.is_some()).then_some(head))
}

//! `Reader`: what one tenant can read. A row is visible only if its chat and application are live
//! too.

use super::decode::{
    ColumnReader, KIND_MEMBERS, KIND_MESSAGES, LIVE, damaged, prefixed, stored_request,
};
use super::dialect::Dialect;
use super::keys::{EXTERNAL_KEY, MESSAGE_KEY, PRECONDITION_KEY, SCOPE_KEY};
use super::list::{ListQuery, page, skip_damaged};
use super::pool::Connections;
use super::rows::{CHAT_COLUMNS, MESSAGE_COLUMNS};
use super::statement::{any_of, by_uids, select_chunks};
use super::window::page_of_messages;
use super::{Backend, SqlStore, activity};
use async_trait::async_trait;
use model::error::{Error, Result};
use model::{
    AppId, Chat, ChatKey, ChatOrder, ChatPosition, ExternalKey, Gap, Message, MessageKey, Number,
    Page, Rev, Scope, State, TenantId, Uid,
};
use ports::{Lookup, MessagePage, Reader, StoredRequest, Window};
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::timeout;

/// An SQL expression for the exact count in one snapshot: `counts` plus the ledger rows not folded
/// yet.
pub(super) fn count_expression(kind: i64, app: &str, chat: &str) -> String {
    exact_sum("n", kind, app, chat)
}

/// The same for any column of both tables.
pub(super) fn exact_sum(column: &str, kind: i64, app: &str, chat: &str) -> String {
    let of = format!("kind = {kind} AND app_id = {app} AND chat_number = {chat}");
    format!(
        "CAST(COALESCE((SELECT SUM({column}) FROM counts WHERE {of}), 0) + \
         COALESCE((SELECT SUM({column}) FROM count_ledger WHERE {of}), 0) AS SIGNED INTEGER)"
    )
}

/// The columns of `chats c` that a reader sees, for `ColumnReader::live_chat`.
pub(super) fn chat_columns() -> String {
    format!(
        "{}, {}, COALESCE((SELECT n FROM counts WHERE kind = {KIND_MEMBERS} AND app_id = c.app_id \
         AND chat_number = c.number), 0), COALESCE((SELECT active_at FROM activity \
         WHERE app_id = c.app_id AND chat_number = c.number), c.created_at)",
        prefixed("c", &CHAT_COLUMNS),
        count_expression(KIND_MESSAGES, "c.app_id", "c.number")
    )
}

#[async_trait]
impl Reader for SqlStore {
    async fn chat(&self, tenant: TenantId, number: Number) -> Result<Lookup<Chat>> {
        let sql = format!(
            "SELECT {}, a.state FROM chats c JOIN applications a ON a.app_id = c.app_id \
             WHERE c.app_id = ? AND c.number = ?",
            chat_columns()
        );
        if let Some(row) = self.fetch_optional(sql, (tenant, number)).await? {
            let mut row = ColumnReader::over(&row);
            let (chat, totals) = (row.chat_row()?, row.chat_totals()?);
            if chat.state == State::Deleted || row.state()? == State::Deleted {
                return Ok(Lookup::Deleted);
            }
            if let Some(chat) = chat.into_live(totals) {
                return Ok(Lookup::Live(chat));
            }
        }
        self.gap_or_absent(Scope::Chats(tenant.app()), number).await
    }

    async fn chat_by_external_key(
        &self,
        tenant: TenantId,
        key: &ExternalKey,
    ) -> Result<Option<Number>> {
        let sql = format!("SELECT number FROM chats WHERE {EXTERNAL_KEY}");
        let row = self.fetch_optional(sql, (tenant, key)).await?;
        row.map(|row| ColumnReader::over(&row).number()).transpose()
    }

    async fn chats(
        &self,
        tenant: TenantId,
        order: ChatOrder,
        limit: u32,
    ) -> Result<Page<Chat, ChatPosition>> {
        let Dialect {
            by_key,
            by_index,
            join_in_order: join,
            ..
        } = *self.backend.dialect;
        let list = ListQuery {
            keys: activity::POSITION,
            columns: &format!("{}, {}", activity::POSITION, chat_columns()),
            key: activity::position,
            row: |row| activity::position(row).and_then(|_| row.live_chat()),
        };
        let index = match order {
            ChatOrder::Number { .. } => by_key.to_owned(),
            ChatOrder::Activity { .. } => by_index("activity_by_time"),
        };
        let (in_page, after) = activity::page_of(order);
        let from = format!(
            "FROM activity v{index} {join} chats c ON c.app_id = v.app_id AND c.number = v.chat_number \
             {join} applications a ON a.app_id = v.app_id AND a.state = {LIVE} \
             WHERE v.app_id = ? AND c.state = {LIVE} AND c.uid IS NOT NULL AND {in_page} LIMIT ?"
        );
        let rows = self
            .list(&list, &from, (tenant, after, i64::from(limit) + 1))
            .await?;
        let rows = rows.into_iter().map(|(key, chat)| (key, chat.flatten()));
        Ok(page(rows.collect(), limit))
    }

    async fn message(
        &self,
        tenant: TenantId,
        chat: Number,
        number: Number,
    ) -> Result<Lookup<Message>> {
        let key = tenant.app().chat(chat).message(number);
        if let Some(found) = self.visible_message(key).await? {
            return Ok(found);
        }
        let sql =
            format!("SELECT alias_of FROM messages WHERE {MESSAGE_KEY} AND alias_of IS NOT NULL");
        if let Some(row) = self.fetch_optional(sql, key).await? {
            let target = ColumnReader::over(&row).number()?;
            let found = self.visible_message(key.chat.message(target)).await?;
            return match found {
                None if self.is_removed(key.chat.message(target)).await? => Ok(Lookup::Deleted),
                found => found.ok_or_else(|| damaged("an alias whose target has no row")),
            };
        }
        if self.is_removed(key).await? {
            return Ok(Lookup::Deleted);
        }
        self.gap_or_absent(Scope::Messages(key.chat), number).await
    }

    async fn messages(
        &self,
        tenant: TenantId,
        chat: Number,
        window: Window,
        limit: u32,
    ) -> Result<Lookup<MessagePage>> {
        self.read_page(tenant.app().chat(chat), None, window, limit)
            .await
    }

    async fn replies(
        &self,
        tenant: TenantId,
        chat: Number,
        reply_to: Number,
        window: Window,
        limit: u32,
    ) -> Result<Lookup<MessagePage>> {
        self.read_page(tenant.app().chat(chat), Some(reply_to), window, limit)
            .await
    }

    async fn messages_by_key(&self, tenant: TenantId, keys: &[MessageKey]) -> Result<Vec<Message>> {
        let own: Vec<MessageKey> = keys
            .iter()
            .copied()
            .filter(|key| key.chat.app == tenant.app())
            .collect();
        let join = self.backend.dialect.join_in_order;
        // See `any_of` for why the join order is fixed.
        let sql = format!(
            "SELECT {} FROM messages m {join} chats c ON c.app_id = m.app_id AND c.number = m.chat_number \
             {join} applications a ON a.app_id = m.app_id \
             WHERE m.state = {LIVE} AND c.state = {LIVE} AND a.state = {LIVE}",
            prefixed("m", &MESSAGE_COLUMNS)
        );
        let found = self
            .messages_with_keys(&sql, &own, |row| Ok(row.message_row()?.into_live()))
            .await?;
        let mut found: Vec<Message> = found.into_iter().flatten().collect();
        self.fill_counts(tenant.app(), found.iter_mut().collect())
            .await?;
        Ok(found)
    }

    async fn message_by_uid(&self, tenant: TenantId, uid: Uid) -> Result<Option<StoredRequest>> {
        let found = self.stored_requests.submit((tenant.app(), uid), 0).await;
        found.ok_or_else(|| Error::internal("the look-up of a uid has panicked"))?
    }

    async fn chat_by_uid(&self, tenant: TenantId, uid: Uid) -> Result<Option<StoredRequest>> {
        for table in ["chat_keys", "chats"] {
            let sql = format!(
                "SELECT number, number, fingerprint FROM {table} WHERE uid = ? AND app_id = ?"
            );
            if let Some(row) = self.fetch_optional(sql, (uid, tenant)).await? {
                return stored_request(&mut ColumnReader::over(&row)).map(Some);
            }
        }
        Ok(None)
    }

    async fn precondition(&self, tenant: TenantId, chat: Number, rev: Rev) -> Result<Option<bool>> {
        let chat = tenant.app().chat(chat);
        let sql = format!("SELECT held FROM preconditions WHERE {PRECONDITION_KEY}");
        let row = self.fetch_optional(sql, (chat, rev)).await?;
        row.as_ref()
            .map(|row| ColumnReader::over(row).flag())
            .transpose()
    }

    async fn gaps(
        &self,
        tenant: TenantId,
        chat: Number,
        after: u64,
        limit: u32,
    ) -> Result<Lookup<Page<Gap>>> {
        let chat = tenant.app().chat(chat);
        match self.chat_state(chat).await? {
            Some(State::Live) => {}
            Some(State::Deleted) => return Ok(Lookup::Deleted),
            None => return self.chat_without_row(chat).await,
        }
        let sql = format!(
            "SELECT lo, hi, cause, noted_at FROM number_gaps WHERE {SCOPE_KEY} AND hi > ? ORDER BY lo LIMIT ?"
        );
        let scope = Scope::Messages(chat);
        let rows = self
            .fetch_all(sql, (scope, after, i64::from(limit) + 1))
            .await?;
        let gaps = rows
            .iter()
            .map(|row| {
                let gap = ColumnReader::over(row).gap()?;
                Ok((gap.to, Some(gap)))
            })
            .collect::<Result<Vec<_>>>()?;
        Ok(Lookup::Live(page(gaps, limit)))
    }
}

/// Other requests wait for a look-up of uids, so a connection that does not respond must not delay
/// it for long.
const UID_TIMEOUT: Duration = Duration::from_secs(5);

/// Finds the messages with these uids. Returns a result for each, in their order.
pub(super) async fn stored_requests(
    backend: Backend,
    pool: Connections,
    uids: Vec<(AppId, Uid)>,
) -> Vec<Result<Option<StoredRequest>>> {
    let read = async || {
        let mut session = backend.session(&pool).await?;
        let mut rows = Vec::new();
        for (condition, values) in by_uids(uids.iter().copied()) {
            let sql = format!(
                "SELECT uid, app_id, chat_number, number, fingerprint FROM messages{} WHERE {condition}",
                backend.dialect.by_uid,
            );
            rows.extend(session.fetch_all(sql, values).await?);
        }
        Ok::<_, Error>(rows)
    };
    let late = |_| Err(Error::Busy("the database did not answer in time".into()));
    let rows = match timeout(UID_TIMEOUT, read()).await.unwrap_or_else(late) {
        Ok(rows) => rows,
        Err(error) => {
            let errors = uids.iter().map(|_| Err(error.copy_for_another_caller()));
            return errors.collect();
        }
    };
    let mut found = HashMap::new();
    for row in &rows {
        let mut row = ColumnReader::over(row);
        if let (Ok(Some(uid)), Ok(app)) = (row.uid(), row.app()) {
            // Only the request with this uid fails if the rest of the row is damaged.
            found.insert((app, uid), stored_request(&mut row).ok());
        }
    }
    let result = |uid| match found.get(uid) {
        Some(Some(request)) => Ok(Some(*request)),
        Some(None) => Err(damaged("a message with a uid")),
        None => Ok(None),
    };
    uids.iter().map(result).collect()
}

fn chat_state_sql() -> String {
    "SELECT c.state, a.state, c.truncated_through FROM chats c JOIN applications a ON a.app_id = c.app_id \
     WHERE c.app_id = ? AND c.number = ?"
        .to_owned()
}

impl SqlStore {
    /// Adds the keys to the conditions of `sql`, which selects from `messages m`, and decodes the
    /// rows.
    pub(super) async fn messages_with_keys<T>(
        &self,
        sql: &str,
        keys: &[MessageKey],
        decode: fn(&mut ColumnReader<'_>) -> Result<T>,
    ) -> Result<Vec<T>> {
        let read = async |keys: &[MessageKey]| {
            let key = "m.app_id = ? AND m.chat_number = ? AND m.number = ?";
            let sql = format!("{sql} AND ({})", any_of(key, keys.len()));
            let rows = self.fetch_all(sql, keys).await?;
            let decoded = rows.iter().map(|row| decode(&mut ColumnReader::over(row)));
            decoded.collect::<Result<Vec<T>>>()
        };
        let mut found = Vec::with_capacity(keys.len());
        for mut chunk in select_chunks(keys.iter().copied()) {
            match read(&chunk).await {
                Err(Error::Internal(_)) => {
                    chunk.dedup();
                    for key in chunk {
                        let row = read(&[key]).await;
                        if row.is_err() {
                            // Only a row whose key can be read is damaged. Otherwise the database
                            // does not work.
                            let sql = format!("SELECT number FROM messages WHERE {MESSAGE_KEY}");
                            self.fetch_optional(sql, key).await?;
                        }
                        let row = skip_damaged(&key, row)?;
                        found.extend(row.into_iter().flatten());
                    }
                }
                rows => found.extend(rows?),
            }
        }
        Ok(found)
    }

    async fn read_page(
        &self,
        chat: ChatKey,
        reply_to: Option<Number>,
        window: Window,
        limit: u32,
    ) -> Result<Lookup<MessagePage>> {
        let mut tx = self.begin_read().await?;
        let found = match tx.fetch_optional(chat_state_sql(), chat).await? {
            None => Lookup::Absent,
            Some(row) => {
                let mut row = ColumnReader::over(&row);
                match (row.state_of_chat()?, row.count()?) {
                    (State::Deleted, _) => Lookup::Deleted,
                    (State::Live, truncated) => Lookup::Live(
                        page_of_messages(&mut tx, chat, truncated, reply_to, window, limit).await?,
                    ),
                }
            }
        };
        tx.rollback().await;
        // Its connection is free before another one is needed.
        drop(tx);
        match found {
            Lookup::Absent => self.chat_without_row(chat).await,
            found => Ok(found),
        }
    }

    /// The message as a reader sees it; `None` if there is no row, or only a stub.
    async fn visible_message(&self, key: MessageKey) -> Result<Option<Lookup<Message>>> {
        let sql = format!(
            "SELECT {}, c.state, a.state FROM messages m \
             JOIN chats c ON c.app_id = m.app_id AND c.number = m.chat_number \
             JOIN applications a ON a.app_id = m.app_id \
             WHERE m.app_id = ? AND m.chat_number = ? AND m.number = ? AND m.uid IS NOT NULL",
            prefixed("m", &MESSAGE_COLUMNS)
        );
        let Some(row) = self.fetch_optional(sql, key).await? else {
            return Ok(None);
        };
        let mut row = ColumnReader::over(&row);
        let message = row.message_row()?;
        let chat = row.state_of_chat()?;
        let mut live = message.into_live().filter(|_| chat == State::Live);
        self.fill_counts(key.chat.app, live.iter_mut().collect())
            .await?;
        Ok(Some(live.map_or(Lookup::Deleted, Lookup::Live)))
    }

    /// `None` if there is no row, not even a stub. A chat is also deleted if its application is.
    pub(super) async fn chat_state(&self, chat: ChatKey) -> Result<Option<State>> {
        let row = self.fetch_optional(chat_state_sql(), chat).await?;
        row.map(|row| ColumnReader::over(&row).state_of_chat())
            .transpose()
    }

    /// Whether the chat of a message without a row is deleted, or truncated up to its number.
    async fn is_removed(&self, key: MessageKey) -> Result<bool> {
        let Some(row) = self.fetch_optional(chat_state_sql(), key.chat).await? else {
            return Ok(false);
        };
        let mut row = ColumnReader::over(&row);
        Ok(row.state_of_chat()? == State::Deleted || key.number.get() <= row.count()?)
    }

    async fn chat_without_row<T>(&self, chat: ChatKey) -> Result<Lookup<T>> {
        let scope = Scope::Chats(chat.app);
        self.gap_or_absent(scope, chat.number).await
    }

    async fn gap_or_absent<T>(&self, scope: Scope, number: Number) -> Result<Lookup<T>> {
        let sql = format!(
            "SELECT hi, cause FROM number_gaps WHERE {SCOPE_KEY} AND lo <= ? ORDER BY lo DESC LIMIT 1"
        );
        let row = self.fetch_optional(sql, (scope, number)).await?;
        if let Some(row) = row {
            let mut row = ColumnReader::over(&row);
            if row.number()? >= number {
                return Ok(Lookup::NeverStored(row.cause()?));
            }
        }
        Ok(Lookup::Absent)
    }
}

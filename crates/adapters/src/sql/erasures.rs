//! `Erasures`, and the table `erasures`.

use super::applications::lock_application;
use super::decode::{ColumnReader, DELETED, LIVE, damaged, prefixed};
use super::dialect::Dialect;
use super::file_states::{self, ATTACHED};
use super::list::{ListQuery, keys_only, page};
use super::rows::MESSAGE_COLUMNS;
use super::statement::{insert, placeholders, select_chunks};
use super::tx::Session;
use super::window::count_fitting;
use super::{SqlStore, Tx, members, profiles};
use async_trait::async_trait;
use model::command::{Command, DeleteMessage, SetReaction};
use model::error::{Error, Result};
use model::journal::EntryKind;
use model::{
    AppId, Emoji, Erasure, ErasureStatus, Message, MessageKey, Millis, Page, State, TenantId, User,
};
use ports::Erasures;
use std::collections::HashMap;

const KEY: &str = "app_id = ? AND user_hash = ?";
/// One call finds this many erasures of each of this many applications.
const MAX_DUE: u32 = 10;

#[async_trait]
impl Erasures for SqlStore {
    async fn messages_of(
        &self,
        tenant: TenantId,
        user: &User,
        after: Option<MessageKey>,
        limit: u32,
    ) -> Result<Page<Message, MessageKey>> {
        let Dialect {
            by_index,
            join_in_order: join,
            ..
        } = *self.backend.dialect;
        let list = ListQuery {
            keys: "m.app_id, m.chat_number, m.number",
            columns: &prefixed("m", &MESSAGE_COLUMNS),
            key: |row| row.message_key(),
            row: |row| Ok(row.message_row()?.into_live()),
        };
        let from = format!(
            "FROM messages m{} {join} chats c ON c.app_id = m.app_id AND c.number = m.chat_number \
             WHERE m.app_id = ? AND m.author = ? AND c.state = {LIVE} \
             AND m.chat_number >= ? AND (m.chat_number > ? OR m.number > ?) ORDER BY m.chat_number, m.number LIMIT ?",
            by_index("messages_by_author")
        );
        let (chat, number) = after.map_or((0, 0), |key| (key.chat.number.get(), key.number.get()));
        let rows = self
            .list(&list, &from, (tenant, user, chat, chat, number, limit + 1))
            .await?;
        let mut rows = Vec::from_iter(
            rows.into_iter()
                .map(|(key, message)| (key, message.flatten())),
        );
        self.fill_counts(
            tenant.app(),
            rows.iter_mut()
                .filter_map(|(_, row)| row.as_mut())
                .collect(),
        )
        .await?;
        let fitting = count_fitting(rows.iter().map(|(_, row)| row.as_ref()));
        Ok(page(
            rows,
            limit.min(u32::try_from(fitting).unwrap_or(limit)),
        ))
    }

    async fn reactions_of(
        &self,
        tenant: TenantId,
        user: &User,
        after: Option<(MessageKey, Emoji)>,
        limit: u32,
    ) -> Result<Page<(MessageKey, Emoji), (MessageKey, Emoji)>> {
        let list = keys_only("app_id, chat_number, message_number, emoji", |row| {
            Ok((row.message_key()?, row.get().map(Emoji::from_stored)?))
        });
        let from = format!(
            "FROM reactions{} WHERE app_id = ? AND user = ? AND state = {LIVE} AND chat_number >= ? \
             AND (chat_number > ? OR message_number > ? OR (message_number = ? AND emoji > ?)) \
             ORDER BY chat_number, message_number, emoji LIMIT ?",
            (self.backend.dialect.by_index)("reactions_by_user")
        );
        let (chat, number, emoji) = after.as_ref().map_or((0, 0, ""), |(key, emoji)| {
            (key.chat.number.get(), key.number.get(), emoji.as_str())
        });
        let rows = self
            .list(
                &list,
                &from,
                (tenant, user, (chat, chat, number, number, emoji), limit + 1),
            )
            .await?;
        Ok(page(
            rows.into_iter()
                .map(|(key, _)| (key.clone(), Some(key)))
                .collect(),
            limit,
        ))
    }

    async fn begin_erasure(&self, erasure: &Erasure) -> Result<()> {
        self.write_journaled(async |tx| {
            begin(tx, erasure)
                .await?
                .then_some(())
                .ok_or(Error::NotFound)?;
            Ok(((), Some((erasure.app, EntryKind::Erasure(erasure.clone())))))
        })
        .await
    }

    async fn erasure(&self, tenant: TenantId, user: &User) -> Result<Option<ErasureStatus>> {
        let mut session = self.backend.session(&self.reads).await?;
        Ok(statuses(&mut session, tenant.app(), vec![user])
            .await?
            .pop()
            .map(|(_, status)| status))
    }

    async fn due_erasures(&self, now: Millis) -> Result<Vec<Erasure>> {
        let sql = format!(
            "SELECT e.app_id, a.token, e.user, e.erased_at FROM erasures e {} applications a ON a.app_id = e.app_id \
             WHERE e.done_at IS NULL AND e.app_id > ? AND e.erased_at <= ? AND a.state = {LIVE} \
             ORDER BY e.app_id, e.erased_at LIMIT {MAX_DUE}",
            self.backend.dialect.join_in_order
        );
        let mut due: Vec<Erasure> = Vec::new();
        for _ in 0..MAX_DUE {
            let rows = self
                .fetch_all(
                    &sql,
                    (due.last().map_or(i64::MIN, |last| last.app.get()), now),
                )
                .await?;
            for row in &rows {
                let mut row = ColumnReader::over(row);
                due.push(Erasure {
                    app: row.app()?,
                    token: row.token()?,
                    user: row.user()?,
                    erased_at: row.millis()?,
                });
            }
            if rows.len() < MAX_DUE as usize {
                break;
            }
        }
        Ok(due)
    }

    async fn erase_rows(&self, erasure: &Erasure, limit: u32, now: Millis) -> Result<u32> {
        self.write(async |tx| erase_rows(tx, erasure, limit, now).await)
            .await
    }

    async fn erasing_commands(
        &self,
        erasure: &Erasure,
        limit: u32,
        now: Millis,
    ) -> Result<Vec<Command>> {
        let (
            Erasure {
                app,
                user,
                erased_at,
                ..
            },
            by_index,
        ) = (erasure, self.backend.dialect.by_index);
        let mut commands = Vec::new();
        // No revision is taken: nothing can follow a delete, and `erase_rows` deletes the row of a
        // removed reaction.
        let sql = format!(
            "SELECT app_id, chat_number, number, rev FROM messages{} WHERE app_id = ? AND author = ? AND accepted_at <= ? LIMIT ?",
            by_index("messages_by_author")
        );
        for row in &self.fetch_all(sql, (app, user, erased_at, limit)).await? {
            let mut row = ColumnReader::over(row);
            let (key, rev) = (row.message_key()?, row.rev()?.next());
            commands.push(Command::DeleteMessage(DeleteMessage {
                key,
                rev,
                if_match: None,
                accepted_at: now,
            }));
        }
        if !commands.is_empty() {
            return Ok(commands);
        }
        let sql = format!(
            "SELECT app_id, chat_number, message_number, user, emoji, rev FROM reactions{} WHERE app_id = ? AND user = ? AND state = {LIVE} LIMIT ?",
            by_index("reactions_by_user")
        );
        for row in &self.fetch_all(sql, (app, user, limit)).await? {
            let mut row = ColumnReader::over(row);
            let (key, reaction, rev) = (row.message_key()?, row.reaction()?, row.rev()?.next());
            commands.push(Command::SetReaction(SetReaction {
                key,
                reaction,
                state: State::Deleted,
                rev,
                accepted_at: now,
            }));
        }
        Ok(commands)
    }

    async fn end_erasure(&self, erasure: &Erasure, now: Millis) -> Result<()> {
        self.write(async |tx| {
            let Some(salt) = salt(tx.session(), erasure.app, "").await? else {
                return Ok(());
            };
            let sql = format!(
                "UPDATE erasures SET user = NULL, done_at = ? WHERE {KEY} AND erased_at = ?"
            );
            let key = (erasure.app, Erasure::hash(&salt, &erasure.user));
            tx.run(sql, (now, key, erasure.erased_at)).await.map(drop)
        })
        .await
    }
}

/// `None` if the application is deleted.
async fn salt(session: &mut Session, app: AppId, lock: &str) -> Result<Option<[u8; 32]>> {
    let sql =
        format!("SELECT idem_salt FROM applications WHERE app_id = ? AND state = {LIVE}{lock}");
    let row = session.fetch_optional(sql, app).await?;
    row.map(|row| ColumnReader::over(&row).salt()).transpose()
}

/// False if the application is deleted. Every writer has a shared lock on its row, so each has
/// either committed before this, or finds the erasure.
pub(super) async fn begin(tx: &mut Tx, erasure: &Erasure) -> Result<bool> {
    let (
        Erasure {
            app,
            user,
            erased_at,
            ..
        },
        lock,
    ) = (erasure, tx.dialect().lock);
    let Some(salt) = salt(tx.session(), *app, lock).await? else {
        return Ok(false);
    };
    let sql = "UPDATE applications SET erased_at = CASE WHEN erased_at < ? THEN ? ELSE erased_at + 1 END WHERE app_id = ?";
    tx.run(sql, (erased_at, erased_at, app)).await?;
    let or_restart = (tx.dialect().upsert_clause)(
        "app_id, user_hash",
        "user = NEW(user), done_at = NULL, erased_at = CASE WHEN NEW(erased_at) > erased_at THEN NEW(erased_at) ELSE erased_at END",
    );
    let sql = insert("erasures", &["app_id", "user_hash", "user", "erased_at"], 1) + &or_restart;
    tx.run(sql, (app, Erasure::hash(&salt, user), user, erased_at))
        .await?;
    Ok(true)
}

/// The status of each of these users who has an erasure.
pub(super) async fn statuses(
    session: &mut Session,
    app: AppId,
    users: Vec<&User>,
) -> Result<Vec<(User, ErasureStatus)>> {
    let mut found = Vec::new();
    if users.is_empty() {
        return Ok(found);
    }
    let Some(salt) = salt(session, app, "").await? else {
        return Ok(found);
    };
    let by_hash: HashMap<_, _> = users
        .into_iter()
        .map(|user| (Erasure::hash(&salt, user), user))
        .collect();
    for hashes in select_chunks(by_hash.keys()) {
        let sql = format!(
            "SELECT user_hash, erased_at, done_at FROM erasures WHERE app_id = ? AND user_hash IN ({})",
            placeholders(hashes.len())
        );
        for row in &session.fetch_all(sql, (app, hashes)).await? {
            let mut row = ColumnReader::over(row);
            let user = by_hash
                .get(&row.get::<Vec<u8>>()?[..])
                .ok_or_else(|| damaged("the hash of a user"))?;
            found.push((
                (*user).clone(),
                ErasureStatus {
                    erased_at: row.millis()?,
                    done_at: row.optional_millis()?,
                },
            ));
        }
    }
    Ok(found)
}

async fn erase_rows(tx: &mut Tx, erasure: &Erasure, limit: u32, now: Millis) -> Result<u32> {
    let Erasure { app, user, .. } = erasure;
    let Dialect {
        share_lock,
        delete_some,
        ..
    } = *tx.dialect();
    if !lock_application(tx, *app, share_lock).await? {
        return Ok(0);
    }
    let key = "app_id, chat_number, message_number, user, emoji";
    let sql = delete_some(
        "reactions",
        key,
        &format!("app_id = ? AND user = ? AND state = {DELETED}"),
    );
    let mut rows = u32::try_from(tx.run(sql, (app, user, limit)).await?).expect("at most `limit`");
    rows += u32::from(profiles::remove(tx, *app, user).await?);
    // Attached ones go with their messages, which may be of a later user with this name.
    let condition =
        format!("app_id = ? AND uploader = ? AND state < {ATTACHED} AND changed_at <= ?");
    rows += file_states::remove(
        tx,
        "files_by_uploader",
        &condition,
        (app, user, erasure.erased_at),
        limit,
        now,
    )
    .await?;
    // Last, because it writes to the log.
    Ok(rows + members::remove_from_all(tx, *app, user, limit.saturating_sub(rows)).await?)
}

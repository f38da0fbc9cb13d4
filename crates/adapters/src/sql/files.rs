//! `FileRows`.

use super::applications::check_application;
use super::decode::{ColumnReader, LIVE, damaged};
use super::file_states::{
    self, ATTACHED, BOUND, COLUMNS, FILE_KEY, REMOVED, UNUSED, UPLOADING, added_bytes,
};
use super::keys::CHAT_KEY;
use super::ledger::write_ledger;
use super::statement::insert;
use super::{SqlStore, Tx};
use async_trait::async_trait;
use model::error::{Error, Result};
use model::{
    AppId, ChatKey, File, FileKey, Files, InvalidValue, Millis, Number, TenantId, Uid, User,
};
use ports::{FileRow, FileRows};
use std::collections::HashSet;

/// Of one user. The backend cannot see or delete them, and they count in its quota.
const MAX_UNSENT: usize = 100;

#[async_trait]
impl FileRows for SqlStore {
    async fn begin_upload(
        &self,
        tenant: TenantId,
        chat: Number,
        id: Uid,
        uploader: Option<&User>,
        now: Millis,
    ) -> Result<()> {
        self.write(async |tx| {
            check_application(tx, tenant).await?;
            if let Some(user) = uploader {
                check_unsent(tx, tenant, user).await?;
            }
            insert_empty(
                tx,
                FileKey {
                    app: tenant.app(),
                    id,
                },
                chat.get(),
                uploader,
                UPLOADING,
                now,
            )
            .await
        })
        .await
    }

    async fn end_upload(&self, tenant: TenantId, file: &File, now: Millis) -> Result<()> {
        self.write(async |tx| {
            check_application(tx, tenant).await?;
            let sql = format!("SELECT chat_number FROM files WHERE {FILE_KEY} AND state = {UPLOADING}{}", tx.dialect().lock);
            let row = tx.fetch_optional(sql, (tenant, file.id)).await?.ok_or(Error::Gone)?;
            let chat = tenant.app().chat(ColumnReader::over(&row).number()?);
// Its cleanup may have ended before this upload had a row.
let sql = format!("SELECT state FROM chats WHERE {CHAT_KEY} AND state = {LIVE}");
tx.fetch_optional(sql, chat).await?.ok_or(Error::Gone)?;
            let sql = format!("UPDATE files SET state = {UNUSED}, description = ?, size = ?, changed_at = ? WHERE {FILE_KEY}");
            tx.run(sql, (Files::new(std::slice::from_ref(file)), file.size, now, tenant, file.id)).await?;
            write_ledger(tx, &[added_bytes(chat, file.size.cast_signed())]).await
        })
        .await
    }

    async fn remove_file(&self, file: FileKey, now: Millis) -> Result<()> {
        self.write(async |tx| {
            if tx
                .fetch_optional(format!("SELECT state FROM files WHERE {FILE_KEY}"), file)
                .await?
                .is_none()
            {
                return insert_empty(tx, file, 0, None, REMOVED, now).await;
            }
            file_states::remove(tx, "files_by_id", FILE_KEY, file, 1, now)
                .await
                .map(drop)
        })
        .await
    }

    async fn file(&self, id: Uid) -> Result<Option<FileRow>> {
        let join = self.backend.dialect.join_in_order;
        let sql = format!(
            "SELECT f.app_id, f.chat_number, f.description, f.uploader, f.state FROM files f \
             {join} chats c ON c.app_id = f.app_id AND c.number = f.chat_number {join} applications a ON a.app_id = f.app_id \
             WHERE f.id = ? AND f.description IS NOT NULL AND c.state = {LIVE} AND a.state = {LIVE}"
        );
        let Some(row) = self.fetch_optional(sql, id).await? else {
            return Ok(None);
        };
        let mut row = ColumnReader::over(&row);
        Ok(Some(FileRow {
            chat: row.chat_key()?,
            file: description(&mut row)?,
            uploader: row.text(User::from_stored)?,
            is_attached: row.get::<i64>()? == ATTACHED,
        }))
    }

    async fn bind_files(
        &self,
        chat: ChatKey,
        uploader: Option<&User>,
        ids: &[Uid],
        message: Uid,
        now: Millis,
    ) -> Result<Vec<File>> {
        self.write(async |tx| {
            let mut files = Vec::new();
            for id in ids {
                files.push(bind(tx, chat, uploader, *id, message, now).await?);
            }
            Ok(files)
        })
        .await
    }

    async fn free_files(&self, tenant: TenantId, message: Uid) -> Result<()> {
        let sql = format!(
            "UPDATE files SET state = {UNUSED}, message_uid = NULL WHERE app_id = ? AND message_uid = ? AND state = {BOUND}"
        );
        self.update_one(sql, (tenant, message)).await.map(drop)
    }

    async fn has_bound_files(&self, before: Millis) -> Result<bool> {
        Ok(!self.files_in_state(BOUND, &[], 1, before).await?.is_empty())
    }

    async fn free_old_files(
        &self,
        limit: u32,
        before: Millis,
        except: &HashSet<AppId>,
        now: Millis,
    ) -> Result<u32> {
        let except = Vec::from_iter(except);
        let sql = format!(
            "UPDATE files SET state = {UNUSED}, message_uid = NULL, changed_at = ? WHERE {FILE_KEY} AND state = {BOUND} AND changed_at < ?"
        );
        let mut freed = 0;
        for file in self.files_in_state(BOUND, &except, limit, before).await? {
            freed += u32::from(self.update_one(&sql, (now, file, before)).await?);
        }
        Ok(freed)
    }

    async fn remove_unused_files(&self, limit: u32, before: Millis, now: Millis) -> Result<u32> {
        let condition = format!("{FILE_KEY} AND state = ? AND changed_at < ?");
        let mut removed = 0;
        for state in [UPLOADING, UNUSED] {
            for file in self
                .files_in_state(state, &[], limit - removed, before)
                .await?
            {
                let values = (file, state, before);
                removed += self
                    .write(async |tx| {
                        file_states::remove(tx, "files_by_id", &condition, values, 1, now).await
                    })
                    .await?;
            }
        }
        Ok(removed)
    }

    async fn removed_files(&self, limit: u32, before: Millis) -> Result<Vec<FileKey>> {
        self.files_in_state(REMOVED, &[], limit, before).await
    }

    async fn forget_file(&self, file: FileKey) -> Result<()> {
        self.update_one(
            format!("DELETE FROM files WHERE {FILE_KEY} AND state = {REMOVED}"),
            file,
        )
        .await
        .map(drop)
    }

    async fn file_sizes(&self, from: Option<FileKey>, limit: u32) -> Result<Vec<(FileKey, u64)>> {
        let select = |condition| {
            format!(
                "SELECT app_id, id, size FROM files WHERE {condition} ORDER BY app_id, id LIMIT ?"
            )
        };
        let mut rows = match from {
            Some(from) => {
                self.fetch_all(select("app_id = ? AND id >= ?"), (from, limit))
                    .await?
            }
            None => Vec::new(),
        };
        if rows.len() < limit as usize {
            let after = from.map_or(i64::MIN, |from| from.app.get());
            rows.extend(
                self.fetch_all(
                    select("app_id > ?"),
                    (after, u64::from(limit) - rows.len() as u64),
                )
                .await?,
            );
        }
        rows.iter()
            .map(ColumnReader::over)
            .map(|mut row| Ok((row.file_key()?, row.count()?)))
            .collect()
    }
}

impl SqlStore {
    /// Those that have had it since before `before`, the oldest first.
    async fn files_in_state(
        &self,
        state: i64,
        except: &[&AppId],
        limit: u32,
        before: Millis,
    ) -> Result<Vec<FileKey>> {
        let others = " AND app_id <> ?".repeat(except.len());
        let sql = format!(
            "SELECT app_id, id, changed_at FROM files WHERE state = ? AND changed_at < ?{others} ORDER BY changed_at LIMIT ?"
        );
        let rows = self.fetch_all(sql, (state, before, except, limit)).await?;
        rows.iter()
            .map(|row| ColumnReader::over(row).file_key())
            .collect()
    }
}

/// Uploads that begin at the same time can exceed the limit.
async fn check_unsent(tx: &mut Tx, tenant: TenantId, user: &User) -> Result<()> {
    let sql = format!(
        "SELECT state FROM files{} WHERE app_id = ? AND uploader = ? AND state < {BOUND} LIMIT {MAX_UNSENT}",
        (tx.dialect().by_index)("files_by_uploader")
    );
    if tx.fetch_all(sql, (tenant, user)).await?.len() >= MAX_UNSENT {
        return Err(Error::Forbidden(
            "you have 100 uploads that were not sent with a message; send them, or wait a day until they are removed",
        ));
    }
    Ok(())
}

async fn insert_empty(
    tx: &mut Tx,
    file: FileKey,
    chat: u64,
    uploader: Option<&User>,
    state: i64,
    now: Millis,
) -> Result<()> {
    let nothing = (None::<Uid>, None::<Files>, 0_i64);
    tx.run(
        insert("files", &COLUMNS, 1),
        (file, chat, uploader.cloned(), nothing, state, now),
    )
    .await
    .map(drop)
}

fn description(row: &mut ColumnReader<'_>) -> Result<File> {
    row.files()?
        .and_then(|files| files.list().pop())
        .ok_or_else(|| damaged("a file"))
}

async fn bind(
    tx: &mut Tx,
    chat: ChatKey,
    uploader: Option<&User>,
    id: Uid,
    message: Uid,
    now: Millis,
) -> Result<File> {
    let refuse = |problem: &str, fix| {
        Err(Error::invalid(
            "files",
            InvalidValue::new(format!("has {id}, which {problem}"), fix),
        ))
    };
    let sql = format!(
        "SELECT uploader, description, message_uid FROM files WHERE {FILE_KEY} AND chat_number = ? AND description IS NOT NULL{}",
        tx.dialect().lock
    );
    let row = tx.fetch_optional(sql, (chat.app, id, chat.number)).await?;
    let mut row = row.as_ref().map(ColumnReader::over);
    let of = row
        .as_mut()
        .map(|row| row.text(User::from_stored))
        .transpose()?;
    let Some(mut row) = row.filter(|_| of == Some(uploader.cloned())) else {
        return refuse(
            "you have not uploaded to this chat, or which was removed",
            "upload the file with POST ../files, and send it within a day",
        );
    };
    let file = description(&mut row)?;
    if row.uid()?.is_some_and(|other| other != message) {
        return refuse("belongs to another message", "upload the file again");
    }
    let sql = format!(
        "UPDATE files SET state = {BOUND}, message_uid = ?, changed_at = ? WHERE {FILE_KEY} AND state < {ATTACHED}"
    );
    tx.run(sql, (message, now, chat.app, id)).await?;
    Ok(file)
}

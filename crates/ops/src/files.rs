//! Files: uploading, sending with a message, and downloading. `upkeep` deletes their bytes.

mod content;
pub mod upkeep;

pub use content::FileContent;

use crate::maybe_stored::MAX_STORE_WAIT;
use crate::state::after_commit;
use crate::take_number::NumberRequest;
use crate::{Action, Actor, NewMessage, Ops};
use bytes::Bytes;
use futures::stream::BoxStream;
use model::error::{Error, Result};
use model::{ChatKey, File, FileKey, FileName, Files, Number, TenantId, Uid, Usage, clock};
use ports::retry::retry_conflicts;
use ports::{FileRow, FileStore};
use std::ops::Range;
use std::sync::Arc;
use telemetry::metrics;

/// An upload in progress. If it is dropped before `end`, its bytes are removed.
pub struct Upload {
    ops: Ops,
    store: Arc<dyn FileStore>,
    tenant: TenantId,
    file: File,
    parts: u64,
    has_ended: bool,
}

impl Ops {
    /// Fails if an upload of at least this size cannot succeed, before its bytes are read.
    pub async fn check_upload(
        &self,
        tenant: TenantId,
        actor: Actor<'_>,
        chat: Number,
        size: u64,
    ) -> Result<()> {
        actor.check(Action::Send)?;
        self.file_store()?;
        self.chat_when_stored(tenant, chat, MAX_STORE_WAIT)
            .await?
            .stored()?;
        self.check_quota(
            tenant,
            Usage {
                bytes: size,
                ..Usage::default()
            },
        )
    }

    pub async fn begin_upload(
        &self,
        tenant: TenantId,
        actor: Actor<'_>,
        chat: Number,
        name: FileName,
        content: FileContent,
    ) -> Result<Upload> {
        let (store, id) = (self.file_store()?.clone(), clock::new_uid());
        retry_conflicts(|| {
            self.ports
                .store
                .begin_upload(tenant, chat, id, actor.user(), clock::now())
        })
        .await?;
        let file = File {
            id,
            name,
            media_type: content.media_type.to_owned(),
            size: 0,
            dimensions: content.dimensions,
            secret: clock::random_bytes(),
        };
        Ok(Upload {
            ops: self.clone(),
            store,
            tenant,
            file,
            parts: 0,
            has_ended: false,
        })
    }

    /// A file of a chat. Until it is attached, no other user sees it.
    pub async fn file(
        &self,
        tenant: TenantId,
        actor: Actor<'_>,
        chat: Number,
        id: Uid,
    ) -> Result<File> {
        let may_see = |row: &FileRow| {
            let is_own = actor
                .user()
                .is_none_or(|user| row.uploader.as_ref() == Some(user));
            row.chat == tenant.app().chat(chat) && (row.is_attached || is_own)
        };
        let row = self.ports.store.file(id).await?.filter(may_see);
        Ok(row.ok_or(Error::NotFound)?.file)
    }

    /// The file of a signed URL. One that is changed or expired looks like a removed file.
    pub async fn signed_file(
        &self,
        id: Uid,
        expires: i64,
        signature: &str,
    ) -> Result<(FileKey, File)> {
        let now = clock::now();
        // One period more, for a clock that is ahead.
        if !(now.get() / 1_000 + 1..=File::url_expiry(now) + 60 * 60).contains(&expires) {
            return Err(Error::NotFound);
        }
        let row = self.ports.store.file(id).await?;
        let FileRow { chat, file, .. } = row
            .filter(|row| row.file.has_signature(expires, signature))
            .ok_or(Error::NotFound)?;
        Ok((FileKey { app: chat.app, id }, file))
    }

    /// `range` is not empty, and within the file.
    pub async fn download(
        &self,
        file: FileKey,
        range: Range<u64>,
    ) -> Result<BoxStream<'static, Result<Bytes>>> {
        let bytes = self.file_store()?.get(file, range).await;
        bytes.inspect_err(|error| {
            metrics::file_store_error();
            if let Error::NotFound = error {
                tracing::warn!(app.id = file.app.get(), file.id = %file.id, "a file has a row, but its bytes are missing");
            }
        })
    }

    /// Binds the files of a new message to it, and describes them in it.
    pub(crate) async fn bind_files(
        &self,
        chat: ChatKey,
        new: &mut NewMessage,
        uid: Uid,
    ) -> Result<()> {
        let (store, uploader) = (&self.ports.store, new.sender.as_ref());
        let files =
            retry_conflicts(|| store.bind_files(chat, uploader, &new.files, uid, clock::now()))
                .await?;
        new.fixed.files = Some(Files::new(&files));
        Ok(())
    }

    /// After a message was refused, so that its files can be sent again at once. If another request
    /// with its idempotency key may be accepted, or if this fails, `upkeep` frees them later.
    pub(crate) async fn free_files(&self, request: &NumberRequest) {
        let freeing = async {
            if self.is_retry(request).await? {
                return Ok(());
            }
            self.ports
                .store
                .free_files(request.tenant, request.uid)
                .await
        };
        if let Err(error) = after_commit(freeing).await {
            tracing::debug!(%error, "the files of a refused message stay bound to it for now");
        }
    }

    fn file_store(&self) -> Result<&Arc<dyn FileStore>> {
        let why = "this system has no store for files; its administrator has to set CHAT_S3_URL";
        self.ports.files.as_ref().ok_or(Error::Forbidden(why))
    }
}

impl Upload {
    /// Every part but the last has `PART_BYTES`.
    pub async fn add(&mut self, part: Bytes) -> Result<()> {
        self.file.size += part.len() as u64;
        self.ops.check_quota(
            self.tenant,
            Usage {
                bytes: self.file.size,
                ..Usage::default()
            },
        )?;
        self.store
            .put(self.key(), self.parts, part)
            .await
            .inspect_err(|_| metrics::file_store_error())?;
        self.parts += 1;
        Ok(())
    }

    pub async fn end(mut self) -> Result<File> {
        retry_conflicts(|| {
            self.ops
                .ports
                .store
                .end_upload(self.tenant, &self.file, clock::now())
        })
        .await?;
        self.has_ended = true;
        metrics::uploaded(self.file.size);
        Ok(self.file.clone())
    }

    fn key(&self) -> FileKey {
        FileKey {
            app: self.tenant.app(),
            id: self.file.id,
        }
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        let (false, Ok(runtime)) = (self.has_ended, tokio::runtime::Handle::try_current()) else {
            return;
        };
        let (rows, store, file) = (self.ops.ports.store.clone(), self.store.clone(), self.key());
        // The row stays for `upkeep`, because a part may still be on its way.
        runtime.spawn(async move {
            let removing = async {
                retry_conflicts(|| rows.remove_file(file, clock::now())).await?;
                store.remove(file).await
            };
            if let Err(error) = removing.await {
                tracing::debug!(%error, "the bytes of a failed upload are removed later");
            }
        });
    }
}

//! Files: their bytes, and the rows that say to whom they belong.
//!
//! A row is written before the first byte and deleted after the last one, so no crash leaves bytes
//! that no row leads to. A file is *unused* until a message is sent with it, *bound* while that is
//! queued, *attached* once it is stored, and *removed* until its bytes are deleted.

use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::BoxStream;
use model::error::Result;
use model::{AppId, ChatKey, File, FileKey, Millis, Number, TenantId, Uid, User};
use std::collections::HashSet;
use std::ops::Range;

/// Every part of a file but the last has this size.
pub const PART_BYTES: usize = 1 << 20;

/// `Unavailable` also means that the store is full.
#[async_trait]
pub trait FileStore: Send + Sync {
    /// Stores a part durably. Parts are stored in order, from 0 on.
    async fn put(&self, file: FileKey, part: u64, bytes: Bytes) -> Result<()>;

    /// These bytes of a complete file, in small chunks. `NotFound` if it is missing.
    async fn get(
        &self,
        file: FileKey,
        range: Range<u64>,
    ) -> Result<BoxStream<'static, Result<Bytes>>>;

    /// Removes all parts, if there are any.
    async fn remove(&self, file: FileKey) -> Result<()>;

    /// How many bytes of a file are stored; 0 if none.
    async fn size(&self, file: FileKey) -> Result<u64>;

    /// All that is stored, with its size. A file may come as several items. They are usually in the
    /// order of their keys.
    fn list(&self) -> BoxStream<'static, Result<(FileKey, u64)>>;
}

/// The row of a complete file that is not removed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileRow {
    pub chat: ChatKey,
    pub file: File,
    /// `None`: the backend.
    pub uploader: Option<User>,
    pub is_attached: bool,
}

/// `Writer` attaches the files of a message that it stores, and removes those of a deleted one.
/// Files also leave with their chat and application.
#[async_trait]
pub trait FileRows: Send + Sync {
    /// Adds the row of an upload. `NotFound` if the application is deleted, and `Forbidden` if
    /// the user has too many unused files.
    async fn begin_upload(
        &self,
        tenant: TenantId,
        chat: Number,
        id: Uid,
        uploader: Option<&User>,
        now: Millis,
    ) -> Result<()>;

    /// All bytes are stored. `Gone` if the row was removed or the chat was deleted meanwhile.
    async fn end_upload(&self, tenant: TenantId, file: &File, now: Millis) -> Result<()>;

    /// Marks a file as removed. If it has no row, it gets one.
    async fn remove_file(&self, file: FileKey, now: Millis) -> Result<()>;

    /// `None` unless its chat and application are live, too.
    async fn file(&self, id: Uid) -> Result<Option<FileRow>>;

    /// Binds all of these files to the message with this uid, or none. `Invalid` unless each is of
    /// this chat and uploader, and is unused or belongs to this message already.
    async fn bind_files(
        &self,
        chat: ChatKey,
        uploader: Option<&User>,
        ids: &[Uid],
        message: Uid,
        now: Millis,
    ) -> Result<Vec<File>>;

    /// The files that are bound to this message become unused.
    async fn free_files(&self, tenant: TenantId, message: Uid) -> Result<()>;

    /// Whether a file has been bound since before `before`.
    async fn has_bound_files(&self, before: Millis) -> Result<bool>;

    /// Frees up to `limit` such files, except of these applications. Returns how many.
    async fn free_old_files(
        &self,
        limit: u32,
        before: Millis,
        except: &HashSet<AppId>,
        now: Millis,
    ) -> Result<u32>;

    /// Marks up to `limit` files as removed that have been unused or incomplete since before
    /// `before`. Returns how many.
    async fn remove_unused_files(&self, limit: u32, before: Millis, now: Millis) -> Result<u32>;

    /// Up to `limit` files that were removed before `before`, and to which no upload writes any
    /// more.
    async fn removed_files(&self, limit: u32, before: Millis) -> Result<Vec<FileKey>>;

    /// Deletes the row of a removed file.
    async fn forget_file(&self, file: FileKey) -> Result<()>;

    /// The rows in any state from `from` on, ascending, each with the size of its file. That is 0
    /// unless the file is complete and not removed.
    async fn file_sizes(&self, from: Option<FileKey>, limit: u32) -> Result<Vec<(FileKey, u64)>>;
}

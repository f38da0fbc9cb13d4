//! `FileStore` in a directory: `<application>/<id>`, each file as it was uploaded.
//!
//! `object_store` can use a directory too, but a crash leaves temporary files that it does not
//! list.

use admission::Pool;
use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use model::error::{Error, Result};
use model::{AppId, FileKey, PoolKind, Uid};
use ports::{FileStore, PART_BYTES};
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::fs::{DirBuilderExt, FileExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

const CHUNK_BYTES: u64 = 128 * 1024;
/// Files leave this much of the disk to the database, or a tenth of a smaller disk.
const RESERVED_BYTES: u64 = 1 << 30;

/// Few, because each commit of the database waits for the writes that the disk has before it.
const WRITES: usize = 3;
const TURN_TIMEOUT: Duration = Duration::from_secs(20);

/// Only its owner can read it. It is created with the first file.
pub struct FileDirectory {
    root: PathBuf,
    writes: Pool,
}

impl FileDirectory {
    pub fn new(root: PathBuf) -> Self {
        Self {
            root,
            writes: Pool::new(PoolKind::FileWrites, WRITES),
        }
    }

    /// The directory that belongs to a database: `files` beside `chat.db`, and `NAME.files` beside
    /// a backup with another name.
    pub fn path_beside(database: &Path) -> PathBuf {
        match database.file_name() {
            Some(name) if name == "chat.db" => database.with_file_name("files"),
            _ => database.with_added_extension("files"),
        }
    }

    fn path(&self, file: FileKey) -> PathBuf {
        self.root
            .join(file.app.get().to_string())
            .join(file.id.to_string())
    }
}

#[async_trait]
impl FileStore for FileDirectory {
    async fn put(&self, file: FileKey, part: u64, bytes: Bytes) -> Result<()> {
        let path = self.path(file);
        // Without its directory, the store is away.
        let is_away = |error| {
            if matches!(error, Error::NotFound) {
                Error::unavailable("file store", "a directory is missing")
            } else {
                error
            }
        };
        let _turn = self.writes.acquire(TURN_TIMEOUT).await?;
        blocking(move || put(&path, part, &bytes))
            .await
            .map_err(is_away)
    }

    async fn get(
        &self,
        file: FileKey,
        range: Range<u64>,
    ) -> Result<BoxStream<'static, Result<Bytes>>> {
        let path = self.path(file);
        let file = Arc::new(blocking(move || File::open(path)).await?);
        let end = range.end;
        let read = move |start: u64| {
            let file = file.clone();
            blocking(move || {
                let mut chunk =
                    vec![0; usize::try_from(CHUNK_BYTES.min(end - start)).expect("it is small")];
                file.read_exact_at(&mut chunk, start)
                    .map(|()| Bytes::from(chunk))
            })
        };
        let starts = range.step_by(usize::try_from(CHUNK_BYTES).expect("it is small"));
        Ok(stream::iter(starts).then(read).boxed())
    }

    async fn remove(&self, file: FileKey) -> Result<()> {
        let path = self.path(file);
        or_default(blocking(move || fs::remove_file(path)).await)
    }

    async fn size(&self, file: FileKey) -> Result<u64> {
        let path = self.path(file);
        or_default(blocking(move || Ok(fs::metadata(path)?.len())).await)
    }

    fn list(&self) -> BoxStream<'static, Result<(FileKey, u64)>> {
        let root = self.root.clone();
        let listing = async move { or_default(blocking(move || list(&root)).await) };
        stream::once(listing)
            .map_ok(|files| stream::iter(files).map(Ok))
            .try_flatten()
            .boxed()
    }
}

fn put(path: &Path, part: u64, bytes: &[u8]) -> io::Result<()> {
    let directory = path.parent().expect("it is below the root");
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(directory)?;
    let disk = fs4::statvfs(directory)?;
    if disk.available_space() < RESERVED_BYTES.min(disk.total_space() / 10) + bytes.len() as u64 {
        return Err(io::Error::other("the disk is almost full"));
    }
    let file = OpenOptions::new()
        .write(true)
        .create(part == 0)
        .truncate(false)
        .open(path)?;
    file.write_all_at(bytes, part * PART_BYTES as u64)?;
    file.sync_data()?;
    if part == 0 {
        // The directories of the application and of all files may be new, too.
        for parent in directory
            .ancestors()
            .take(3)
            .filter(|parent| parent.is_dir())
        {
            File::open(parent)?.sync_all()?;
        }
    }
    Ok(())
}

fn list(root: &Path) -> io::Result<Vec<(FileKey, u64)>> {
    let mut files = Vec::new();
    for directory in fs::read_dir(root)? {
        let directory = directory?;
        let Ok(app) = directory
            .file_name()
            .to_string_lossy()
            .parse()
            .map(AppId::from_stored)
        else {
            continue;
        };
        for file in fs::read_dir(directory.path())? {
            let file = file?;
            if let (Some(id), Ok(metadata)) = (
                Uid::parse(&file.file_name().to_string_lossy()),
                file.metadata(),
            ) {
                files.push((FileKey { app, id }, metadata.len()));
            }
        }
    }
    files.sort();
    Ok(files)
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T> {
    let done = tokio::task::spawn_blocking(work)
        .await
        .map_err(Error::internal)?;
    done.map_err(|error| match error.kind() {
        ErrorKind::NotFound => Error::NotFound,
        _ => Error::unavailable("file store", error),
    })
}

fn or_default<T: Default>(result: Result<T>) -> Result<T> {
    match result {
        Err(Error::NotFound) => Ok(T::default()),
        result => result,
    }
}

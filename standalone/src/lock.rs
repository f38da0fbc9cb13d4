//! Ensures that only one process uses a data directory. The operating system releases the lock when
//! the process ends, even if it is killed.

use anyhow::{Context, Result, bail};
use std::fs::{DirBuilder, File, OpenOptions, TryLockError};
use std::io::{Read, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;

const FILE: &str = "lock";

/// Holds the lock until it is dropped.
#[derive(Debug)]
pub(crate) struct DataDirLock {
    _file: File,
}

/// Creates the directory if it is missing, accessible only to this user, and locks it.
pub(crate) fn lock(data_dir: &Path) -> Result<DataDirLock> {
    let shown = data_dir.display();
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(data_dir)
        .with_context(|| format!("cannot create the data directory {shown}"))?;
    let mut file = OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .mode(0o600)
        .open(data_dir.join(FILE))
        .with_context(|| format!("cannot write to the data directory {shown}"))?;
    match file.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => bail!(
            "the data directory {shown} is in use by another chat-standalone{}: stop that process, or set \
             --data-dir or CHAT_DATA_DIR to another directory",
            lock_holder(&mut file)
        ),
        Err(TryLockError::Error(error)) => {
            return Err(error).with_context(|| format!("cannot lock the data directory {shown}"));
        }
    }
    // The process id is only used in the error message above, so a failed write is ignored.
    file.set_len(0)
        .and_then(|()| write!(file, "{}", std::process::id()))
        .ok();
    Ok(DataDirLock { _file: file })
}

/// The process that holds the lock, as a suffix of the error message. Empty if its id is unknown.
fn lock_holder(file: &mut File) -> String {
    let mut id = String::new();
    match file.take(20).read_to_string(&mut id) {
        Ok(_) if id.parse::<u32>().is_ok() => format!(" (process {id})"),
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_data_directory_can_be_locked_once_at_a_time() {
        let parent = tempfile::tempdir().unwrap();
        let dir = parent.path().join("missing/data");
        let held = lock(&dir).unwrap();
        let refused = lock(&dir).unwrap_err().to_string();
        assert!(refused.contains(&dir.display().to_string()), "{refused}");
        assert!(
            refused.contains(&format!("(process {})", std::process::id())),
            "{refused}"
        );
        assert!(refused.contains("--data-dir"), "{refused}");
        drop(held);
        lock(&dir).unwrap();
    }

    #[test]
    fn an_error_names_a_data_directory_that_is_a_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let refused = format!("{:#}", lock(file.path()).unwrap_err());
        assert!(
            refused.contains(&file.path().display().to_string()),
            "{refused}"
        );
    }
}

//! Opens and creates the directory of an index, and keeps one that was built by older rules.

use super::schema::Fields;
use model::search::RULES_VERSION;
use std::path::{Path, PathBuf};
use tantivy::directory::MmapDirectory;
use tantivy::store::Compressor;
use tantivy::{Index, IndexReader, IndexSettings, ReloadPolicy};

/// Contains the version of the rules that the words of the index were made by.
const RULES_FILE: &str = "rules";

/// Where the index in `dir` is kept while one by newer rules is built.
pub(super) fn older_dir(dir: &Path) -> PathBuf {
    dir.with_extension("older")
}

/// Moves the index in `dir` to `older_dir` if its words were made by other rules. If there already
/// is an older one, this one was never complete.
pub(super) fn set_aside_older(dir: &Path) -> std::io::Result<()> {
    let version = std::fs::read_to_string(dir.join(RULES_FILE)).ok();
    if !dir.join("meta.json").exists() || version == Some(RULES_VERSION.to_string()) {
        return Ok(());
    }
    if older_dir(dir).exists() {
        return std::fs::remove_dir_all(dir);
    }
    std::fs::rename(dir, older_dir(dir))
}

/// Opens the index in `dir`; `None` if `dir` contains no index. If an existing one cannot be used,
/// it is removed, with a warning.
pub(super) fn open(dir: &Path) -> std::io::Result<Option<Index>> {
    // tantivy panics over some truncated files.
    let existing = std::panic::catch_unwind(|| open_existing(dir))
        .unwrap_or_else(|_| Err("its files are damaged".to_owned()));
    match existing {
        Ok(index) => Ok(index),
        Err(reason) => {
            tracing::warn!(dir = %dir.display(), %reason, "the search index cannot be used; removing it");
            std::fs::remove_dir_all(dir)?;
            Ok(None)
        }
    }
}

/// The error says why an existing index cannot be used.
fn open_existing(dir: &Path) -> Result<Option<Index>, String> {
    let text = |error: &dyn std::fmt::Display| error.to_string();
    if !dir.exists() {
        return Ok(None);
    }
    let directory = MmapDirectory::open(dir).map_err(|error| text(&error))?;
    if !Index::exists(&directory).map_err(|error| text(&error))? {
        return Ok(None);
    }
    let index = Index::open(directory).map_err(|error| text(&error))?;
    if index.schema() != Fields::new().1 {
        return Err("it was created with another schema".to_owned());
    }
    let damaged = index.validate_checksum().map_err(|error| text(&error))?;
    if !damaged.is_empty() {
        return Err(format!("these files are damaged: {damaged:?}"));
    }
    // Missing files are noticed only when they are opened.
    reader(&index).map_err(|error| text(&error))?;
    Ok(Some(index))
}

pub(super) fn create(dir: &Path) -> tantivy::Result<Index> {
    std::fs::create_dir_all(dir)?;
    std::fs::write(dir.join(RULES_FILE), RULES_VERSION.to_string())?;
    // Fields are indexed or kept in columns, but never stored, so the document store stays empty.
    let settings = IndexSettings {
        docstore_compression: Compressor::None,
        docstore_compress_dedicated_thread: false,
        ..IndexSettings::default()
    };
    Index::create(MmapDirectory::open(dir)?, Fields::new().1, settings)
}

pub(super) fn reader(index: &Index) -> tantivy::Result<IndexReader> {
    index
        .reader_builder()
        .reload_policy(ReloadPolicy::Manual)
        .try_into()
}

#[cfg(test)]
mod tests {
    use super::super::TantivyIndex;
    use super::super::find::tests::{message, request};
    use super::*;
    use ports::Search;

    #[tokio::test]
    async fn an_index_by_older_rules_answers_until_the_new_one_is_complete() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().join("index");
        let [old, new] = [1, 2].map(|number| message(1, number, "word"));
        let found = async |index: &TantivyIndex| {
            let request = request(1, None, "word");
            index.query(&request).await.unwrap().total
        };
        let index = TantivyIndex::open(&dir).unwrap();
        index.write(std::slice::from_ref(&old)).await.unwrap();
        index.close().await.unwrap();
        std::fs::write(dir.join(RULES_FILE), "0").unwrap();

        let index = TantivyIndex::open(&dir).unwrap();
        index.write(&[new]).await.unwrap();
        assert_eq!(found(&index).await, 2);
        index.close().await.unwrap();
        // Opening it again changes nothing.
        let index = TantivyIndex::open(&dir).unwrap();
        assert_eq!(index.digests(None, 1).await.unwrap()[0].1.count, 1);
        assert_eq!(found(&index).await, 2);
        index.write(&[old]).await.unwrap();
        index.mark_complete().await.unwrap();
        assert_eq!(found(&index).await, 2);
        assert!(!older_dir(&dir).exists());
    }

    #[tokio::test]
    async fn the_index_is_not_ready_while_the_older_one_cannot_be_written() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().join("index");
        let index = TantivyIndex::open(&dir).unwrap();
        index.close().await.unwrap();
        std::fs::write(dir.join(RULES_FILE), "0").unwrap();

        let index = TantivyIndex::open(&dir).unwrap();
        index.ready().await.unwrap();
        std::fs::remove_dir_all(older_dir(&dir)).unwrap();
        index.write(&[message(1, 1, "word")]).await.unwrap_err();
        index.ready().await.unwrap_err();
    }
}

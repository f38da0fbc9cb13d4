//! Reads the files of the repository. Paths are relative to its root.

use std::fs::{read_dir, read_to_string};
use std::path::{Path, PathBuf};
use testkit::repository::repository;

pub(crate) fn absolute(path: &str) -> PathBuf {
    repository(path).into()
}

pub(crate) fn read(file: &str) -> String {
    read_to_string(absolute(file)).unwrap_or_else(|error| panic!("cannot read {file}: {error}"))
}

/// The paths in a directory; none if it is a file. `""` is the root.
pub(crate) fn entries(directory: &str) -> Vec<String> {
    let entries = read_dir(absolute(directory))
        .into_iter()
        .flatten()
        .flatten();
    let paths = entries.map(|entry| Path::new(directory).join(entry.file_name()));
    paths.map(|path| path.display().to_string()).collect()
}

/// The Rust files at or below `path`.
pub(crate) fn sources(path: &str) -> Vec<String> {
    if path.ends_with(".rs") {
        return vec![path.to_owned()];
    }
    let is_ours = |entry: &String| entry != "target" && !entry.starts_with('.');
    let below = entries(path).into_iter().filter(is_ours);
    below.flat_map(|entry| sources(&entry)).collect()
}

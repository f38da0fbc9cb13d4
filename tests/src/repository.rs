//! The files of this repository, wherever a test runs.

/// The absolute path of a file, given its path from the root of the repository.
pub fn repository(path: &str) -> String {
    format!("{}/../{path}", env!("CARGO_MANIFEST_DIR"))
}

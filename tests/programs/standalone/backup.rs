//! Backups that `chat-standalone backup FILE` refuses. `restart` starts from one that it has made.

use std::path::Path;
use tempfile::tempdir;
use testkit::process::{CommandOutput, run};
use testkit::program::{Program, command};

pub(crate) async fn back_up(data: &Path, file: &Path) -> CommandOutput {
    let mut backup = command(data, &[]);
    backup.arg("backup").arg(file);
    run(backup).await
}

#[tokio::test]
async fn a_backup_does_not_overwrite_a_file() {
    let dir = tempdir().unwrap();
    let (data, existing) = (dir.path().join("data"), dir.path().join("existing"));
    Program::start(&data).await.stop().await;
    std::fs::write(&existing, "precious").unwrap();
    let stderr = back_up(&data, &existing).await.expect(1).stderr;
    assert_eq!(stderr.matches("exists already").count(), 1, "{stderr}");
    assert_eq!(std::fs::read_to_string(&existing).unwrap(), "precious");
}

#[tokio::test]
async fn a_directory_without_a_database_cannot_be_backed_up() {
    let dir = tempdir().unwrap();
    let (data, copy) = (dir.path().join("no-data"), dir.path().join("copy.db"));
    let refused = back_up(&data, &copy).await;
    refused.expect(1).expect_error("no-data");
    assert!(!copy.exists());
}

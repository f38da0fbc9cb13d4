//! `chat-standalone backup FILE`, and a start from such a file.

use crate::standalone::process::{ChatProcess, command, output};
use std::os::unix::fs::PermissionsExt;
use tempfile::tempdir;

#[test]
fn a_backup_of_a_running_chat_can_be_started_and_repeats_no_number() {
    let dir = tempdir().unwrap();
    let (data, restored) = (dir.path().join("data"), dir.path().join("restored"));
    let copy = dir.path().join("copy.db");
    let chat = ChatProcess::start(&data);
    let messages = chat.create_chat();
    for number in 1..=5 {
        assert_eq!(chat.send(&messages, "before"), number);
    }
    let mut backup = command(&data, &[]);
    backup.arg("backup").arg(&copy);
    let (code, stdout, stderr) = output(backup);
    assert_eq!(code, Some(0), "{stderr}");
    assert!(
        stdout.contains("chat.db") && stdout.contains("--data-dir"),
        "{stdout}"
    );
    assert_eq!(copy.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    let after_the_backup = chat.send(&messages, "after");
    chat.stop();

    std::fs::create_dir(&restored).unwrap();
    std::fs::rename(&copy, restored.join("chat.db")).unwrap();
    let chat = ChatProcess::start(&restored);
    assert_eq!(
        chat.get(&format!("{messages}/5")).field("content"),
        "before"
    );
    assert!(chat.send(&messages, "restored") > after_the_backup);
    chat.stop();
}

#[test]
fn a_backup_does_not_overwrite_a_file() {
    let dir = tempdir().unwrap();
    let data = dir.path().join("data");
    ChatProcess::start(&data).stop();
    let existing = dir.path().join("existing");
    std::fs::write(&existing, "precious").unwrap();
    let mut backup = command(&data, &[]);
    backup.arg("backup").arg(&existing);
    let (code, _, stderr) = output(backup);
    assert_eq!(code, Some(1));
    assert_eq!(stderr.matches("exists already").count(), 1, "{stderr}");
    assert_eq!(std::fs::read_to_string(&existing).unwrap(), "precious");
}

#[test]
fn a_directory_without_a_database_cannot_be_backed_up() {
    let dir = tempdir().unwrap();
    let mut backup = command(&dir.path().join("no-data"), &[]);
    backup.arg("backup").arg(dir.path().join("copy.db"));
    let (code, _, stderr) = output(backup);
    assert_eq!(code, Some(1));
    assert!(stderr.contains("no-data"), "{stderr}");
    assert!(!dir.path().join("copy.db").exists());
}

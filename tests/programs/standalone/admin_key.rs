//! The admin key that the program keeps in its data directory if it needs one and its settings have none.

use crate::standalone::http::get;
use crate::standalone::process::{ChatProcess, KEY, command, output};
use std::os::unix::fs::PermissionsExt;
use std::process::Command;
use tempfile::tempdir;

const KEYS: (&str, &str) = ("CHAT_AUTH_MODE", "keys");

#[test]
fn the_first_start_creates_an_admin_key_and_prints_only_the_command_that_shows_it() {
    let dir = tempdir().unwrap();
    let data = dir.path().join("Ada's data");
    let mut keys = Vec::new();
    for _start in 0..2 {
        let chat = ChatProcess::spawn(command(&data, &[KEYS]), &data, None);
        let mut lines = chat.banner.lines();
        let assignment = lines.find(|line| line.starts_with("  CHAT_ADMIN_KEY=$("));
        let script = format!(
            "{}; printf %s $CHAT_ADMIN_KEY",
            assignment.expect(&chat.banner)
        );
        let mut shell = Command::new("sh");
        shell.args(["-ec", &script]).env_remove("CHAT_ADMIN_KEY");
        let (_, key, stderr) = output(shell);
        assert_eq!(key.len(), 64, "{stderr}");

        let status = |key| get(chat.api, "/api/v1/applications", key).unwrap().status;
        assert_eq!((status(None), status(Some(&key))), (401, 200));
        assert!(!chat.banner.contains(&key) && !chat.log().contains(&key));
        chat.stop();
        keys.push(key);
    }
    assert_eq!(keys[0], keys[1]);
    let file = std::fs::metadata(data.join("admin-key")).unwrap();
    assert_eq!(file.permissions().mode() & 0o777, 0o600);

    let chat = ChatProcess::start_with_keys(&data, &[]);
    let replaced = get(chat.api, "/api/v1/applications", Some(&keys[0]));
    assert_eq!(replaced.unwrap().status, 401);
    assert!(!chat.banner.contains("admin-key"), "{}", chat.banner);
    chat.stop();
}

#[test]
fn admin_key_says_why_it_shows_no_key() {
    let dir = tempdir().unwrap();
    for (settings, why) in [
        (vec![KEYS], "set --data-dir or CHAT_DATA_DIR"),
        (
            vec![KEYS, ("CHAT_ADMIN_KEY", KEY)],
            "the one in CHAT_ADMIN_KEY",
        ),
    ] {
        let mut command = command(dir.path(), &settings);
        command.arg("admin-key");
        let (code, stdout, stderr) = output(command);
        assert_eq!((code, stdout.as_str()), (Some(1), ""));
        assert!(stderr.contains(why), "{stderr}");
    }
    assert_eq!(dir.path().read_dir().unwrap().count(), 0);
}

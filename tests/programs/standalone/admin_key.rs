//! The admin key that the program keeps in its data directory if it needs one and its settings have
//! none.

use std::os::unix::fs::PermissionsExt;
use std::process::Command;
use tempfile::tempdir;
use testkit::client::Client;
use testkit::process::run;
use testkit::program::{ADMIN_KEY, Program, command};

const KEYS: (&str, &str) = ("CHAT_AUTH_MODE", "keys");

#[tokio::test]
async fn the_first_start_creates_an_admin_key_and_prints_only_the_command_that_shows_it() {
    let dir = tempdir().unwrap();
    let data = dir.path().join("Ada's data");
    let mut keys = Vec::new();
    for _start in 0..2 {
        let program = Program::start_with(&data, &[KEYS, ("CHAT_LOG", "info")]).await;
        let mut lines = program.banner.lines();
        let assignment = lines.find(|line| line.starts_with("  CHAT_ADMIN_KEY=$("));
        let assignment = assignment.expect(&program.banner);
        let script = format!("{assignment}; printf %s $CHAT_ADMIN_KEY");
        let mut shell = Command::new("sh");
        shell.args(["-ec", &script]).env_remove("CHAT_ADMIN_KEY");
        let key = run(shell).await.expect(0).stdout;
        assert_eq!(key.len(), 64);

        let client = Client::new(&program.addresses).await;
        client.get("/apps").await.expect(401);
        client.with_key(&key).get("/apps").await.expect(200);
        assert!(!program.banner.contains(&key) && !program.log().contains(&key));
        program.stop().await;
        keys.push(key);
    }
    assert_eq!(keys[0], keys[1]);
    let file = std::fs::metadata(data.join("admin-key")).unwrap();
    assert_eq!(file.permissions().mode() & 0o777, 0o600);

    let program = Program::start_with_keys(&data).await;
    let replaced = Client::new(&program.addresses).await.with_key(&keys[0]);
    replaced.get("/apps").await.expect(401);
    assert!(!program.banner.contains("admin-key"), "{}", program.banner);
    program.stop().await;
}

#[tokio::test]
async fn admin_key_says_why_it_shows_no_key() {
    let dir = tempdir().unwrap();
    let key = ("CHAT_ADMIN_KEY", ADMIN_KEY);
    for (settings, why) in [
        (vec![KEYS], "set --data-dir or CHAT_DATA_DIR"),
        (vec![KEYS, key], "the one in CHAT_ADMIN_KEY"),
    ] {
        let mut command = command(dir.path(), &settings);
        command.arg("admin-key");
        assert_eq!(run(command).await.expect(1).expect_error(why).stdout, "");
    }
    assert_eq!(dir.path().read_dir().unwrap().count(), 0);
}

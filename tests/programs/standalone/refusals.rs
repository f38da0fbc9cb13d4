//! Errors that prevent a start, and their messages.

use std::net::TcpListener;
use tempfile::tempdir;
use testkit::process::{CommandOutput, run};
use testkit::program::{ADMIN_KEY, command};

/// Starts the program with these settings on a new directory, and waits until it ends.
async fn start(settings: &[(&str, &str)]) -> CommandOutput {
    let dir = tempdir().expect("a directory can be made");
    run(command(dir.path(), settings)).await
}

#[tokio::test]
async fn without_keys_only_loopback_addresses_are_accepted() {
    let dir = tempdir().unwrap();
    let data = dir.path().join("data");
    let refused = run(command(&data, &[("CHAT_LISTEN", "0.0.0.0:0")])).await;
    let fix = "set CHAT_AUTH_MODE=keys and CHAT_ADMIN_KEY";
    assert_eq!(refused.expect(2).expect_error(fix).stdout, "");
    assert!(!data.exists());
}

#[tokio::test]
async fn all_invalid_settings_are_reported_with_examples() {
    start(&[("CHAT_NUMBER_BLOCK", "none"), ("CHAT_LOG_FORMAT", "xml")])
        .await
        .expect(2)
        .expect_error("CHAT_NUMBER_BLOCK: invalid value 'none'")
        .expect_error("for example CHAT_NUMBER_BLOCK=256")
        .expect_error("CHAT_LOG_FORMAT: invalid value 'xml'")
        .expect_error("for example CHAT_LOG_FORMAT=human");
}

#[tokio::test]
async fn an_admin_key_must_be_valid_and_in_one_place() {
    let (keys, key) = (("CHAT_AUTH_MODE", "keys"), ("CHAT_ADMIN_KEY", ADMIN_KEY));
    for (settings, problem) in [
        (
            [keys, ("CHAT_ADMIN_KEY", "tell-nobody")],
            "CHAT_ADMIN_KEY: has 11 characters; 16 are required",
        ),
        (
            [keys, ("CHAT_ADMIN_KEY_FILE", "/none")],
            "CHAT_ADMIN_KEY_FILE: invalid value '/none': cannot read the file",
        ),
        (
            [key, ("CHAT_ADMIN_KEY_FILE", "/dev/null")],
            "CHAT_ADMIN_KEY_FILE conflicts with CHAT_ADMIN_KEY: set only one",
        ),
    ] {
        let refused = start(&settings).await.expect(2).expect_error(problem);
        assert!(!refused.stderr.contains("tell-nobody"), "{refused:?}");
    }
}

#[tokio::test]
async fn both_addresses_cannot_be_the_same() {
    let free = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = free.local_addr().unwrap().to_string();
    drop(free);
    start(&[("CHAT_LISTEN", &address), ("CHAT_ADMIN_LISTEN", &address)])
        .await
        .expect(1)
        .expect_error("set CHAT_ADMIN_LISTEN to another address");
}

#[tokio::test]
async fn the_error_for_an_address_in_use_names_its_setting() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    start(&[("CHAT_LISTEN", &address)])
        .await
        .expect(1)
        .expect_error(&format!("cannot listen on {address}"))
        .expect_error("CHAT_LISTEN");
}

//! `chat-standalone config`: which settings are in effect.

use std::path::Path;
use tempfile::tempdir;
use testkit::process::run;
use testkit::program::{ADMIN_KEY, command};

/// Returns the output of the program, which must succeed.
async fn output(settings: &[(&str, &str)], arguments: &[&str]) -> String {
    let mut command = command(Path::new("/var/lib/chat"), settings);
    command.args(arguments);
    run(command).await.expect(0).stdout
}

#[track_caller]
fn expect_line(output: &str, line: &str) {
    let is_shown = output.lines().any(|shown| shown == line);
    assert!(is_shown, "{line} is missing in\n{output}");
}

#[tokio::test]
async fn config_prints_the_effective_settings_and_masks_secrets() {
    let dir = tempdir().unwrap();
    let key_file = dir.path().join("key");
    std::fs::write(&key_file, format!("{ADMIN_KEY}\n")).unwrap();
    let key_file = format!("--admin-key-file={}", key_file.display());
    let arguments = ["config", "--listen", "0.0.0.0:9000", &key_file];
    let stdout = output(&[("CHAT_AUTH_MODE", "keys")], &arguments).await;
    expect_line(&stdout, "CHAT_LISTEN=0.0.0.0:9000");
    expect_line(&stdout, "CHAT_AUTH_MODE=keys");
    expect_line(&stdout, "CHAT_ADMIN_KEY=********");
    expect_line(
        &stdout,
        "CHAT_RATE_LIMIT=general=100/s,create=50/s,key=5000/s,users=5000/s",
    );
    assert!(!stdout.contains(ADMIN_KEY));
}

#[tokio::test]
async fn flags_override_variables_and_blank_variables_count_as_not_set() {
    let settings = [
        ("CHAT_LISTEN", "127.0.0.1:1"),
        ("CHAT_NUMBER_BLOCK", "7"),
        ("CHAT_LOG", " "),
        ("CHAT_ADMIN_KEY_FILE", ""),
    ];
    let stdout = output(&settings, &["--listen=127.0.0.1:2", "config"]).await;
    expect_line(&stdout, "CHAT_LISTEN=127.0.0.1:2");
    expect_line(&stdout, "CHAT_NUMBER_BLOCK=7");
    expect_line(&stdout, "CHAT_LOG=info,tantivy=warn");
    expect_line(&stdout, "CHAT_ADMIN_KEY=");
}

#[tokio::test]
async fn the_output_of_config_is_valid_as_variables() {
    let settings = [
        ("CHAT_LISTEN", "[::1]:9000"),
        (
            "CHAT_CORS_ORIGINS",
            "https://a.example,http://localhost:3000",
        ),
        ("CHAT_RATE_LIMIT", "create=5/s"),
        ("CHAT_LOG_FORMAT", "json"),
    ];
    let first = output(&settings, &["config"]).await;
    let lines: Vec<_> = first.lines().filter_map(|l| l.split_once('=')).collect();
    assert!(settings.iter().all(|setting| lines.contains(setting)));
    assert_eq!(output(&lines, &["config"]).await, first);
}

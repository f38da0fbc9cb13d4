//! `chat-standalone config`: which settings are in effect.

use crate::standalone::process::{KEY, command, output};
use std::path::Path;
use tempfile::tempdir;

#[test]
fn config_prints_the_effective_settings_and_masks_secrets() {
    let dir = tempdir().unwrap();
    let key_file = dir.path().join("key");
    std::fs::write(&key_file, format!("{KEY}\n")).unwrap();
    let mut command = command(dir.path(), &[("CHAT_AUTH_MODE", "keys")]);
    command
        .args(["config", "--listen", "0.0.0.0:9000", "--admin-key-file"])
        .arg(&key_file);
    let (code, stdout, _) = output(command);
    assert_eq!(code, Some(0));
    for line in [
        "CHAT_LISTEN=0.0.0.0:9000",
        "CHAT_AUTH_MODE=keys",
        "CHAT_ADMIN_KEY=********",
        "CHAT_RATE_LIMIT=general=100/s,create=50/s",
    ] {
        assert!(
            stdout.lines().any(|l| l == line),
            "{line} is missing in\n{stdout}"
        );
    }
    assert!(!stdout.contains(KEY));
}

#[test]
fn flags_override_variables_and_blank_variables_count_as_not_set() {
    let settings = [
        ("CHAT_LISTEN", "127.0.0.1:1"),
        ("CHAT_NUMBER_BLOCK", "7"),
        ("CHAT_LOG", " "),
        ("CHAT_ADMIN_KEY_FILE", ""),
    ];
    let mut command = command(Path::new("unused"), &settings);
    command.args(["--listen=127.0.0.1:2", "config"]);
    let (code, stdout, _) = output(command);
    assert_eq!(code, Some(0));
    for line in [
        "CHAT_LISTEN=127.0.0.1:2",
        "CHAT_NUMBER_BLOCK=7",
        "CHAT_LOG=info,tantivy=warn",
        "CHAT_ADMIN_KEY=",
    ] {
        assert!(
            stdout.lines().any(|l| l == line),
            "{line} is missing in\n{stdout}"
        );
    }
}

#[test]
fn the_output_of_config_is_valid_as_variables() {
    let settings = [
        ("CHAT_LISTEN", "[::1]:9000"),
        (
            "CHAT_CORS_ORIGINS",
            "https://a.example,http://localhost:3000",
        ),
        ("CHAT_RATE_LIMIT", "create=5/s"),
        ("CHAT_LOG_FORMAT", "json"),
    ];
    let shown = |settings: &[(&str, &str)]| {
        let mut command = command(Path::new("/var/lib/chat"), settings);
        command.arg("config");
        output(command).1
    };
    let first = shown(&settings);
    let lines: Vec<_> = first.lines().filter_map(|l| l.split_once('=')).collect();
    assert!(settings.iter().all(|setting| lines.contains(setting)));
    assert_eq!(shown(&lines), first);
}

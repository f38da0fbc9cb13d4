//! Errors that prevent a start, and their messages.

use crate::standalone::process::{KEY, command, output};
use std::net::TcpListener;
use tempfile::tempdir;

#[test]
fn without_keys_only_loopback_addresses_are_accepted() {
    let dir = tempdir().unwrap();
    let data = dir.path().join("data");
    let (code, stdout, stderr) = output(command(&data, &[("CHAT_LISTEN", "0.0.0.0:0")]));
    assert_eq!((code, stdout.as_str()), (Some(2), ""));
    assert!(
        stderr.contains("set CHAT_AUTH_MODE=keys and CHAT_ADMIN_KEY"),
        "{stderr}"
    );
    assert!(!data.exists());
}

#[test]
fn all_invalid_settings_are_reported_with_examples() {
    let dir = tempdir().unwrap();
    let settings = [("CHAT_NUMBER_BLOCK", "none"), ("CHAT_LOG_FORMAT", "xml")];
    let (code, _, stderr) = output(command(dir.path(), &settings));
    assert_eq!(code, Some(2));
    for text in [
        "CHAT_NUMBER_BLOCK: invalid value 'none'",
        "for example CHAT_NUMBER_BLOCK=256",
        "CHAT_LOG_FORMAT: invalid value 'xml'",
        "for example CHAT_LOG_FORMAT=human",
    ] {
        assert!(stderr.contains(text), "{text} is missing in\n{stderr}");
    }
}

#[test]
fn an_admin_key_must_be_valid_and_in_one_place() {
    let dir = tempdir().unwrap();
    let keys = ("CHAT_AUTH_MODE", "keys");
    for (settings, problem) in [
        (
            vec![keys, ("CHAT_ADMIN_KEY", "tell-nobody")],
            "CHAT_ADMIN_KEY: has 11 characters; 16 are required",
        ),
        (
            vec![keys, ("CHAT_ADMIN_KEY_FILE", "/none")],
            "CHAT_ADMIN_KEY_FILE: invalid value '/none': cannot read the file",
        ),
        (
            vec![
                ("CHAT_ADMIN_KEY", KEY),
                ("CHAT_ADMIN_KEY_FILE", "/dev/null"),
            ],
            "CHAT_ADMIN_KEY_FILE conflicts with CHAT_ADMIN_KEY: set only one",
        ),
    ] {
        let (code, _, stderr) = output(command(dir.path(), &settings));
        assert_eq!(code, Some(2));
        assert!(
            stderr.contains(problem),
            "{problem} is missing in\n{stderr}"
        );
        assert!(!stderr.contains("tell-nobody"), "{stderr}");
    }
}

#[test]
fn both_addresses_cannot_be_the_same() {
    let dir = tempdir().unwrap();
    let free = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = free.local_addr().unwrap().to_string();
    drop(free);
    let settings = [
        ("CHAT_LISTEN", address.as_str()),
        ("CHAT_ADMIN_LISTEN", &address),
    ];
    let (code, _, stderr) = output(command(dir.path(), &settings));
    assert_eq!(code, Some(1));
    assert!(
        stderr.contains("set CHAT_ADMIN_LISTEN to another address"),
        "{stderr}"
    );
}

#[test]
fn the_error_for_an_address_in_use_names_its_setting() {
    let dir = tempdir().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (code, _, stderr) = output(command(
        &dir.path().join("data"),
        &[("CHAT_LISTEN", &address)],
    ));
    assert_eq!(code, Some(1));
    assert!(
        stderr.contains(&format!("cannot listen on {address}")),
        "{stderr}"
    );
    assert!(stderr.contains("CHAT_LISTEN"), "{stderr}");
}

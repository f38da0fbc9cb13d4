//! Start, stop and restart of a process.

use crate::standalone::http;
use crate::standalone::process::{self, ChatProcess, KEY};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use tempfile::tempdir;

#[test]
fn a_new_process_answers_at_the_addresses_in_its_banner() {
    let dir = tempdir().unwrap();
    let chat = ChatProcess::start(&dir.path().join("data"));
    assert!(
        chat.banner
            .contains(&format!("  Data     {}", dir.path().join("data").display()))
    );
    assert_eq!(chat.get("/docs/").status, 200);
    for path in ["/livez", "/readyz", "/readyz?verbose", "/metrics"] {
        assert_eq!(
            http::get(chat.admin, path, None).unwrap().status,
            200,
            "{path}"
        );
    }
    let messages = chat.create_chat();
    assert_eq!(chat.send(&messages, "hello"), 1);
    assert_eq!(chat.get(&format!("{messages}/1")).field("content"), "hello");
    chat.stop();
}

#[test]
fn sigint_stops_the_process_like_sigterm() {
    let dir = tempdir().unwrap();
    let chat = ChatProcess::start(&dir.path().join("data"));
    chat.signal("INT");
    assert!(chat.wait_for_exit().0.success());
}

#[test]
fn ten_clean_restarts_leave_no_gap_in_the_numbers() {
    let dir = tempdir().unwrap();
    let data = dir.path().join("data");
    let chat = ChatProcess::start(&data);
    let messages = chat.create_chat();
    chat.stop();
    for round in 0..10 {
        let chat = ChatProcess::start(&data);
        for message in 1..=3 {
            assert_eq!(chat.send(&messages, "again"), round * 3 + message);
        }
        chat.stop();
    }
}

#[test]
fn messages_accepted_before_sigterm_are_kept() {
    let dir = tempdir().unwrap();
    let data = dir.path().join("data");
    let chat = ChatProcess::start(&data);
    let messages = chat.create_chat();
    let accepted = send_until_stopped(&chat, &messages);
    let (status, duration) = chat.wait_for_exit();
    assert!(
        status.success() && duration.as_secs() < 10,
        "{status} after {duration:?}"
    );

    let chat = ChatProcess::start(&data);
    for number in accepted {
        let response = chat.get(&format!("{messages}/{number}"));
        assert_eq!(
            (response.status, response.field("content")),
            (200, "under load"),
            "{number}"
        );
    }
}

/// Four clients write until the server no longer answers. SIGTERM is sent once message 50 is accepted.
/// Returns the numbers of all accepted messages.
fn send_until_stopped(chat: &ChatProcess, messages: &str) -> Vec<u64> {
    std::thread::scope(|scope| {
        let client = || {
            let mut accepted = Vec::new();
            while let Some(number) = chat.try_send(messages, "under load") {
                accepted.push(number);
                if number == 50 {
                    chat.signal("TERM");
                }
            }
            accepted
        };
        let clients: Vec<_> = (0..4).map(|_| scope.spawn(client)).collect();
        clients
            .into_iter()
            .flat_map(|client| client.join().unwrap())
            .collect()
    })
}

#[test]
fn a_client_that_hangs_does_not_delay_a_stop() {
    let dir = tempdir().unwrap();
    let chat = ChatProcess::start(&dir.path().join("data"));
    let mut client = TcpStream::connect(chat.api).unwrap();
    let head = "POST /applications HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\
                Content-Type: application/json\r\nExpect: 100-continue\r\n\r\n";
    client.write_all(head.as_bytes()).unwrap();
    let mut response = [0; 25];
    client.read_exact(&mut response).unwrap();
    assert_eq!(&response, b"HTTP/1.1 100 Continue\r\n\r\n");
    chat.stop();
}

#[test]
fn the_log_contains_no_secrets_and_no_messages() {
    let dir = tempdir().unwrap();
    let chat = ChatProcess::start_with_keys(
        &dir.path().join("data"),
        &[
            ("CHAT_LOG", "trace"),
            ("CHAT_LOG_FORMAT", "json"),
            ("CHAT_LISTN", "misspelt"),
        ],
    );
    let messages = chat.create_chat();
    chat.send(&messages, "a private message");
    let token = messages.split('/').nth(2).unwrap();
    let log = chat.log();
    for secret in [KEY, token, "a private message"] {
        assert!(!log.contains(secret), "{secret:?} is in\n{log}");
    }
    assert!(
        log.lines()
            .all(|line| line.starts_with('{') && line.ends_with('}')),
        "{log}"
    );
    assert!(log.contains("CHAT_LISTN"), "{log}");
    chat.stop();
}

#[test]
fn a_second_process_on_the_same_data_directory_is_refused() {
    let dir = tempdir().unwrap();
    let data = dir.path().join("data");
    let chat = ChatProcess::start(&data);
    let (code, _, stderr) = process::output(process::command(&data, &[]));
    assert_eq!(code, Some(1));
    assert!(stderr.contains(&lock_error(&data)), "{stderr}");
    chat.send(&chat.create_chat(), "still here");
    chat.stop();
}

fn lock_error(data: &Path) -> String {
    format!(
        "the data directory {} is in use by another chat-standalone",
        data.display()
    )
}

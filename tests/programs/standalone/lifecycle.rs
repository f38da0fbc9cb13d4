//! Start, stop and restart of a process.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;
use tempfile::tempdir;
use testkit::client::{Client, token_of};
use testkit::program::{ADMIN_KEY, Program, command};

#[tokio::test]
async fn a_new_process_answers_at_the_addresses_in_its_banner() {
    let dir = tempdir().unwrap();
    let data = dir.path().join("data");
    let program = Program::start(&data).await;
    let (line, banner) = (format!("  Data     {}", data.display()), &program.banner);
    assert!(banner.contains(&line), "{banner}");
    let client = Client::new(&program.addresses).await;
    client.get("/docs/").await.expect(200);
    assert_eq!(client.get_admin_ports("/metrics").await[0].0, 200);
    program.stop().await;
}

#[tokio::test]
async fn sigint_stops_the_process_like_sigterm() {
    let dir = tempdir().unwrap();
    let mut program = Program::start(&dir.path().join("data")).await;
    program.interrupt();
    assert!(program.ended().await.0.success());
}

#[tokio::test]
async fn a_client_that_hangs_does_not_delay_a_stop() {
    let dir = tempdir().unwrap();
    let program = Program::start(&dir.path().join("data")).await;
    let mut client = TcpStream::connect(program.addresses.api_host()).unwrap();
    let head = "POST /applications HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\
                Content-Type: application/json\r\nExpect: 100-continue\r\n\r\n";
    client.write_all(head.as_bytes()).unwrap();
    let mut response = [0; 25];
    client.read_exact(&mut response).unwrap();
    assert_eq!(&response, b"HTTP/1.1 100 Continue\r\n\r\n");
    program.stop().await;
}

#[tokio::test]
async fn the_limit_of_open_files_is_raised_and_the_settings_are_fitted_to_it() {
    let dir = tempdir().unwrap();
    let data = dir.path().join("data");
    let standalone = command(&data, &[("CHAT_LOG_FORMAT", "json")]);
    let settings = standalone
        .get_envs()
        .map(|(name, value)| (name, value.unwrap()));
    let mut limited = Command::new("sh");
    limited.args(["-c", "ulimit -Sn 256 && ulimit -Hn 1024 && exec \"$0\""]);
    limited.arg(standalone.get_program()).envs(settings);
    let program = Program::start_by(limited, &data).await;
    let (log, fitted) = (
        program.log(),
        r#""open_files":1024,"max_connections":256,"max_streams":256"#,
    );
    assert!(log.contains(fitted), "{log}");
    program.stop().await;
}

#[tokio::test]
async fn the_log_contains_no_secrets_and_no_messages() {
    let dir = tempdir().unwrap();
    let settings = [
        ("CHAT_AUTH_MODE", "keys"),
        ("CHAT_ADMIN_KEY", ADMIN_KEY),
        ("CHAT_LOG", "trace"),
        ("CHAT_LOG_FORMAT", "json"),
        ("CHAT_LISTN", "misspelt"),
    ];
    let program = Program::start_with(&dir.path().join("data"), &settings).await;
    let client = Client::new(&program.addresses).await.with_key(ADMIN_KEY);
    let chat = client.create_chat().await;
    client.create_message(&chat, "a private message").await;
    let log = program.log();
    for secret in [ADMIN_KEY, token_of(&chat), "a private message"] {
        assert!(!log.contains(secret), "{secret:?} is in\n{log}");
    }
    let is_json = |line: &str| line.starts_with('{') && line.ends_with('}');
    assert!(log.lines().all(is_json), "{log}");
    assert!(log.contains("CHAT_LISTN"), "{log}");
    program.stop().await;
}

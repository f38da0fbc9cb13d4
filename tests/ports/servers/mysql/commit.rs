//! A connection that breaks at COMMIT: the outcome is unknown until the command is applied again.
//! And a process that is suspended before its COMMIT.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use super::commands::{apply, apply_with_retries, create_chat};
use super::database::Database;
use adapters::sql::{migrate, open_mysql};
use model::command::Command;
use model::error::Error;
use model::rows::CommandOutcome;
use model::{Number, Uid};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

#[derive(Clone, Copy, Debug)]
enum Cut {
    /// Before the server gets the COMMIT.
    Before,
    /// After the server has answered the COMMIT; the answer is lost.
    After,
    /// The server does not get the COMMIT, and the connection stays open.
    Never,
    /// Like `Before`, but only the server notices, as with a NAT that forgets a connection.
    Silent,
}

/// Forwards all traffic, and breaks the connection at the next COMMIT after a call of
/// `cut_next_commit`.
struct Proxy {
    port: u16,
    next: Arc<Mutex<Option<Cut>>>,
}

impl Proxy {
    async fn before(server: String) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let next = Arc::new(Mutex::new(None));
        let cuts = next.clone();
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let server = TcpStream::connect(&server).await.unwrap();
                tokio::spawn(forward(client, server, cuts.clone()));
            }
        });
        Self { port, next }
    }

    fn cut_next_commit(&self, cut: Cut) {
        *self.next.lock().unwrap() = Some(cut);
    }
}

/// Forwards in both directions until one side closes its connection or a cut is due, then closes
/// both.
async fn forward(mut client: TcpStream, mut server: TcpStream, next: Arc<Mutex<Option<Cut>>>) {
    let (mut request, mut response) = ([0; 16 * 1024], [0; 16 * 1024]);
    loop {
        tokio::select! {
            read = client.read(&mut request) => {
                let Some(bytes) = read.ok().and_then(|length| request.get(..length)) else { return };
                // The end of a query packet: the command code (3), followed by the SQL text.
                let commit = bytes.ends_with(b"\x03COMMIT");
                let cut = if commit { next.lock().unwrap().take() } else { None };
                if bytes.is_empty() || matches!(cut, Some(Cut::Before)) {
                    return;
                }
                if matches!(cut, Some(Cut::Never)) {
                    std::future::pending::<()>().await;
                }
                if matches!(cut, Some(Cut::Silent)) {
                    drop(server);
                    while client.read(&mut request).await.is_ok_and(|length| length > 0) {}
                    return;
                }
                if server.write_all(bytes).await.is_err() {
                    return;
                }
                if matches!(cut, Some(Cut::After)) {
                    let _ = server.read(&mut response).await;
                    return;
                }
            }
            read = server.read(&mut response) => {
                let Some(bytes) = read.ok().and_then(|length| response.get(..length)) else { return };
                if bytes.is_empty() || client.write_all(bytes).await.is_err() {
                    return;
                }
            }
        }
    }
}

async fn the_outcome_of_an_interrupted_commit_is_unknown_until_the_command_is_applied_again(
    server: &str,
) {
    let Some(database) = Database::new(server).await else {
        return;
    };
    let direct = database.store();
    let proxy = Proxy::before(database.host_and_port()).await;
    let through_proxy = open_mysql(&database.settings_through(proxy.port)).unwrap();
    for (cut, expected) in [
        (Cut::Before, CommandOutcome::New),
        (Cut::After, CommandOutcome::Same),
    ] {
        let command = create_chat(&direct).await;
        proxy.cut_next_commit(cut);
        let applied = apply(&through_proxy, &command).await;
        assert!(
            matches!(applied, Err(Error::OutcomeUnknown { .. })),
            "{cut:?}: {applied:?}"
        );
        assert_eq!(
            apply_with_retries(&through_proxy, &command).await,
            expected,
            "{cut:?}"
        );
        // A worker retries by itself and sees no error.
        let command = create_chat(&direct).await;
        proxy.cut_next_commit(cut);
        assert_eq!(
            apply_with_retries(&through_proxy, &command).await,
            expected,
            "{cut:?}"
        );
    }
    through_proxy.close().await;
    direct.close().await;
}

/// Every writer of an application needs the lock that a transaction takes last.
async fn a_suspended_process_blocks_its_application_for_ten_seconds(server: &str) {
    let Some(database) = Database::new(server).await else {
        return;
    };
    let direct = database.store();
    let proxy = Proxy::before(database.host_and_port()).await;
    let suspended = open_mysql(&database.settings_through(proxy.port)).unwrap();
    let first = create_chat(&direct).await;
    let mut second = first.clone();
    if let Command::CreateChat(create) = &mut second {
        create.key.number = Number::new(2).unwrap();
        create.uid = Uid::from_digest(rand::random());
    }
    proxy.cut_next_commit(Cut::Never);
    let writing = tokio::spawn(async move { apply(&suspended, &first).await });
    while proxy.next.lock().unwrap().is_some() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let started = Instant::now();
    let blocked = apply(&direct, &second).await;
    assert!(matches!(blocked, Err(Error::Busy(_))), "{blocked:?}");
    while let Err(error) = apply(&direct, &second).await {
        assert!(started.elapsed() < Duration::from_secs(25), "{error}");
    }
    writing.abort();
    direct.close().await;
}

async fn a_migration_whose_connection_broke_silently_ends_and_can_be_repeated(server: &str) {
    let Some(database) = Database::empty(server).await else {
        return;
    };
    let proxy = Proxy::before(database.host_and_port()).await;
    let settings = database.settings_through(proxy.port);
    proxy.cut_next_commit(Cut::Silent);
    let broken = migrate(&settings).await;
    assert!(matches!(broken, Err(Error::Busy(_))), "{broken:?}");
    migrate(&settings).await.unwrap();
    database.store().schema_ready().await.unwrap();
}

super::on_both!(
    the_outcome_of_an_interrupted_commit_is_unknown_until_the_command_is_applied_again,
    a_suspended_process_blocks_its_application_for_ten_seconds,
    a_migration_whose_connection_broke_silently_ends_and_can_be_repeated,
);

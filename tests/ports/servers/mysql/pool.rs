//! A server that is slow to accept connections, and a network that loses them.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use super::database::Database;
use super::private_server::TIMEOUT;
use adapters::sql::{SqlStore, open_mysql};
use futures::future::select_all;
use model::error::Error;
use std::time::Duration;
use testkit::eventually::eventually;
use testkit::servers::MARIADB;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};

/// A store with this many connections at most. They arrive at the listener, and the test decides
/// which ones reach the server.
async fn store_behind_listener(database: &Database, connections: u32) -> (SqlStore, TcpListener) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut settings = database.settings_through(listener.local_addr().unwrap().port());
    settings.connections = connections;
    (open_mysql(&settings).unwrap(), listener)
}

async fn accept(listener: &TcpListener) -> TcpStream {
    listener.accept().await.unwrap().0
}

async fn forward(mut client: TcpStream, server: String) {
    let mut server = TcpStream::connect(server).await.unwrap();
    copy_bidirectional(&mut client, &mut server).await.ok();
}

async fn forward_all(listener: TcpListener, server: String) {
    loop {
        tokio::spawn(forward(accept(&listener).await, server.clone()));
    }
}

/// Forwards the next connection until `work` is done, and all later ones. Returns the two ends of
/// that connection, which stay open.
async fn lose_connection_after(
    listener: TcpListener,
    database: &Database,
    work: impl Future<Output = ()>,
) -> Vec<TcpStream> {
    let mut server = TcpStream::connect(database.host_and_port()).await.unwrap();
    let mut ends = Vec::new();
    let forwarding = async {
        ends.push(accept(&listener).await);
        tokio::spawn(forward_all(listener, database.host_and_port()));
        copy_bidirectional(&mut ends[0], &mut server).await.ok();
    };
    tokio::select! {
        () = work => {}
        () = forwarding => {}
    }
    ends.push(server);
    ends
}

#[tokio::test]
async fn an_idle_connection_that_was_lost_is_replaced() {
    let Some(database) = Database::new(MARIADB).await else {
        return;
    };
    let (store, listener) = store_behind_listener(&database, 1).await;
    let use_and_leave_idle = async {
        store.schema_ready().await.unwrap();
        // sqlx measures idle time with the real clock.
        tokio::time::sleep(Duration::from_millis(2_500)).await;
    };
    let _lost = lose_connection_after(listener, &database, use_and_leave_idle).await;
    store.schema_ready().await.unwrap();
}

#[tokio::test]
async fn a_connection_that_is_lost_while_it_returns_to_the_pool_is_replaced() {
    let Some(database) = Database::new(MARIADB).await else {
        return;
    };
    let (store, listener) = store_behind_listener(&database, 1).await;
    let use_once = async { store.schema_ready().await.unwrap() };
    let _lost = lose_connection_after(listener, &database, use_once).await;
    eventually(TIMEOUT, || store.schema_ready(), Result::is_ok)
        .await
        .unwrap();
}

#[tokio::test]
async fn a_server_that_works_is_busy_while_all_connections_are_in_use() {
    let Some(database) = Database::new(MARIADB).await else {
        return;
    };
    let (store, listener) = store_behind_listener(&database, 1).await;
    let use_once = async { store.schema_ready().await.unwrap() };
    let _lost = lose_connection_after(listener, &database, use_once).await;
    let (result, ..) = select_all((0..2).map(|_| Box::pin(store.schema_ready()))).await;
    assert!(matches!(result, Err(Error::Busy(_))), "{result:?}");
}

#[tokio::test]
async fn a_connection_that_takes_two_seconds_to_open_is_used() {
    let Some(database) = Database::new(MARIADB).await else {
        return;
    };
    let (store, listener) = store_behind_listener(&database, 2).await;
    let server = database.host_and_port();
    tokio::spawn(async move {
        let slow = accept(&listener).await;
        let _probe = accept(&listener).await;
        forward(slow, server).await;
    });
    store.schema_ready().await.unwrap();
}

#[tokio::test]
async fn a_connection_that_never_opens_is_replaced() {
    let Some(database) = Database::new(MARIADB).await else {
        return;
    };
    let (store, listener) = store_behind_listener(&database, 2).await;
    let server = database.host_and_port();
    tokio::spawn(async move {
        let _lost = accept(&listener).await;
        forward_all(listener, server).await;
    });
    store.schema_ready().await.unwrap();
}

#[tokio::test]
async fn a_silent_server_is_unavailable_and_waiting_callers_share_a_probe() {
    let Some(database) = Database::new(MARIADB).await else {
        return;
    };
    let (store, listener) = store_behind_listener(&database, 2).await;
    let first_result = select_all((0..100).map(|_| Box::pin(store.schema_ready())));
    let mut connections = Vec::new();
    let accept_all = async {
        loop {
            connections.push(accept(&listener).await);
        }
    };
    let (result, ..) = tokio::select! {
        biased;
        first = first_result => first,
        never = accept_all => never,
    };
    assert!(
        matches!(result, Err(Error::Unavailable { .. })),
        "{result:?}"
    );
    assert_eq!(connections.len(), 3, "two of the pool, and the probe");
}

//! A server that is slow to accept connections, and a network that loses them.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use super::database::Database;
use chat::adapters::sql::{SqlStore, open_mysql};
use chat::conformance::servers::MARIADB;
use chat::error::Error;
use futures::future::select_all;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};

/// A store with two connections at most. They arrive at the listener, and the test decides which ones reach the server.
async fn store_behind_listener(database: &Database) -> (SqlStore, TcpListener) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut settings = database.settings_through(listener.local_addr().unwrap().port());
    settings.connections = 2;
    (open_mysql(&settings).unwrap(), listener)
}

async fn accept(listener: &TcpListener) -> TcpStream {
    listener.accept().await.unwrap().0
}

async fn forward(mut client: TcpStream, server: String) {
    let mut server = TcpStream::connect(server).await.unwrap();
    copy_bidirectional(&mut client, &mut server).await.ok();
}

#[tokio::test]
async fn a_connection_that_takes_two_seconds_to_open_is_used() {
    let Some(database) = Database::new(MARIADB).await else {
        return;
    };
    let (store, listener) = store_behind_listener(&database).await;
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
    let (store, listener) = store_behind_listener(&database).await;
    let server = database.host_and_port();
    tokio::spawn(async move {
        let _lost = accept(&listener).await;
        loop {
            tokio::spawn(forward(accept(&listener).await, server.clone()));
        }
    });
    store.schema_ready().await.unwrap();
}

#[tokio::test]
async fn a_silent_server_is_unavailable_and_waiting_callers_share_a_probe() {
    let Some(database) = Database::new(MARIADB).await else {
        return;
    };
    let (store, listener) = store_behind_listener(&database).await;
    let first_result = select_all((0..100).map(|_| Box::pin(store.schema_ready())));
    let mut connections = Vec::new();
    let accept_all = async {
        loop {
            connections.push(accept(&listener).await);
        }
    };
    let (result, ..) = tokio::select! {
        first = first_result => first,
        never = accept_all => never,
    };
    assert!(
        matches!(result, Err(Error::Unavailable { .. })),
        "{result:?}"
    );
    assert_eq!(connections.len(), 3, "two of the pool, and the probe");
}

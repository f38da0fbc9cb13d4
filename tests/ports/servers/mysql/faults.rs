//! The store's errors while its server fails, and its recovery afterwards without a restart.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use super::commands::{apply, apply_with_retries, create_chat};
use super::database::Database;
use super::private_server::{PrivateDatabaseServer, TIMEOUT};
use adapters::sql::open_mysql;
use futures::future::join_all;
use model::error::{Error, Result};
use model::rows::CommandOutcome;
use ports::GlobalReader;
use std::fmt::Debug;
use std::time::{Duration, Instant};
use testkit::servers::MARIADB;

/// Asserts that the call failed with `Unavailable`, and that the error message contains `parts`.
fn assert_unavailable<T: Debug>(result: Result<T>, parts: &[&str]) {
    let Err(error @ Error::Unavailable { .. }) = result else {
        panic!("expected `Unavailable`, got {result:?}");
    };
    let text = error.to_string();
    for part in parts.iter().chain(&["mysql://127.0.0.1:", "check"]) {
        assert!(text.contains(part), "{text}");
    }
    assert!(
        !text.contains("word"),
        "the error contains a password: {text}"
    );
}

/// Retries until the attempt succeeds; panics after `TIMEOUT`.
async fn eventually<T, F: Future<Output = Result<T>>>(mut attempt: impl FnMut() -> F) -> T {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match attempt().await {
            Ok(done) => return done,
            Err(error) => assert!(Instant::now() < deadline, "{error}"),
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

async fn a_read_only_server_is_unavailable_for_writes(server: &str) {
    let Some(server) = PrivateDatabaseServer::start(server).await else {
        return;
    };
    let store = server.store();
    let command = create_chat(&store).await;
    server.execute("SET GLOBAL read_only = 1").await;
    assert_unavailable(apply(&store, &command).await, &["it is read-only"]);
    assert_unavailable(store.check_writable().await, &["it is read-only"]);
    assert_unavailable(store.index_writes(&[]).await, &["it is read-only"]);
    store.schema_ready().await.unwrap();
    // A program that has never written to this server takes it for a replica.
    assert_unavailable(server.store().schema_ready().await, &["it is read-only"]);
    server.execute("SET GLOBAL read_only = 0").await;
    store.check_writable().await.unwrap();
    assert_eq!(
        apply_with_retries(&store, &command).await,
        CommandOutcome::New
    );
    store.close().await;
}

/// The errors of Galera and Group Replication, raised by a trigger.
#[tokio::test]
async fn errors_of_a_node_of_a_cluster_are_no_fault_of_the_command() {
    let Some(database) = Database::with_own_tables(MARIADB).await else {
        return;
    };
    let store = database.store();
    let command = create_chat(&store).await;
    for number in [1036, 1047, 1874, 3032, 3100, 3101, 3796, 3799] {
        let trigger = format!(
            "CREATE OR REPLACE TRIGGER fail BEFORE INSERT ON chats FOR EACH ROW \
             SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = {number}"
        );
        database.execute(trigger).await;
        match (number, apply(&store, &command).await) {
            (3101, result) => assert!(matches!(result, Err(Error::Busy(_))), "{result:?}"),
            (_, result) => assert_unavailable(result, &[]),
        }
    }
    store.close().await;
}

/// The address leads to a server with another `server_id`, which is all that the store sees of a
/// failover.
#[tokio::test]
async fn work_on_the_old_primary_ends_when_there_is_a_new_one() {
    let Some(server) = PrivateDatabaseServer::start(MARIADB).await else {
        return;
    };
    let store = server.store();
    let fail_over_and_work_for_ever = async {
        server.execute("SET GLOBAL server_id = 7").await;
        std::future::pending::<()>().await;
    };
    let work = store.with_index_lock(fail_over_and_work_for_ever);
    let ended = tokio::time::timeout(TIMEOUT, work).await.unwrap();
    assert_unavailable(ended, &["another server has become the primary"]);
    store.check_writable().await.unwrap();
    store.close().await;
}

/// Another process may already have stored these rows on a new primary.
#[tokio::test]
async fn rows_are_read_for_the_index_only_after_looking_for_a_new_primary() {
    let Some(server) = PrivateDatabaseServer::start(MARIADB).await else {
        return;
    };
    let store = server.store();
    let fail_over_and_read = async {
        server.execute("SET GLOBAL server_id = 7").await;
        store.index_writes(&[]).await.unwrap();
        store.check_writable().await
    };
    let ended = store.with_index_lock(fail_over_and_read).await;
    assert_unavailable(ended, &["another server has become the primary"]);
    store.close().await;
}

async fn work_on_the_index_runs_in_one_process_at_a_time(server: &str) {
    let Some(database) = Database::new(server).await else {
        return;
    };
    let (one, other) = (database.store(), database.store());
    let inner = one.with_index_lock(other.with_index_lock(async { "both" }));
    assert_eq!(inner.await.unwrap().unwrap().unwrap(), None);
    let done = eventually(|| async {
        let done = other.with_index_lock(async { "one" }).await?;
        done.ok_or_else(|| Error::Busy("the lock is held".into()))
    });
    assert_eq!(done.await, "one");
    one.close().await;
    other.close().await;
}

async fn a_killed_server_is_used_again_after_its_restart(server: &str) {
    let Some(mut server) = PrivateDatabaseServer::start(server).await else {
        return;
    };
    let store = server.store();
    let (first, second) = (create_chat(&store).await, create_chat(&store).await);
    assert_eq!(
        apply_with_retries(&store, &first).await,
        CommandOutcome::New
    );
    server.kill();
    // Both on existing connections and on new ones, which take two seconds to fail.
    let ready = join_all((0..3).map(|_| store.schema_ready()));
    let applied = join_all((0..3).map(|_| apply(&store, &second)));
    let (ready, applied) = tokio::join!(ready, applied);
    for result in ready {
        assert_unavailable(result, &["the address is right"]);
    }
    for result in applied {
        assert_unavailable(result, &["the address is right"]);
    }
    server.start_again().await;
    eventually(|| store.schema_ready()).await;
    assert_eq!(
        apply_with_retries(&store, &first).await,
        CommandOutcome::Same
    );
    assert_eq!(
        apply_with_retries(&store, &second).await,
        CommandOutcome::New
    );
    store.close().await;
}

async fn a_server_with_too_many_connections_is_unavailable_until_one_is_closed(server: &str) {
    let Some(database) = Database::new(server).await else {
        return;
    };
    let user = format!("t{:08x}", rand::random::<u32>());
    let create_user = format!(
        "CREATE USER '{user}'@'%' IDENTIFIED BY 'w0rd' WITH MAX_USER_CONNECTIONS 1; \
         GRANT SELECT ON {}.* TO '{user}'@'%'",
        database.name()
    );
    database.execute(create_user).await;
    let settings = database.settings_of(&user, "w0rd");
    let (first, second) = (
        open_mysql(&settings).unwrap(),
        open_mysql(&settings).unwrap(),
    );
    first.schema_ready().await.unwrap();
    assert_unavailable(second.schema_ready().await, &["too many connections"]);
    first.close().await;
    eventually(|| second.schema_ready()).await;
    second.close().await;
    database.execute_in_drop(format!("DROP USER '{user}'@'%'"));
}

super::on_both!(
    a_read_only_server_is_unavailable_for_writes,
    a_killed_server_is_used_again_after_its_restart,
    a_server_with_too_many_connections_is_unavailable_until_one_is_closed,
    work_on_the_index_runs_in_one_process_at_a_time,
);

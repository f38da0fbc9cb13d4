//! A separate database for each test.
//!
//! Creating tables takes longer than most tests, so the database of a successful test is emptied
//! and reused by the next test. Databases that a test process leaves behind are removed by the next
//! process.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use adapters::sql::{MysqlSettings, SqlStore, migrate, open_mysql};
use model::endpoint::{Endpoint, Trust};
use sqlx::{AssertSqlSafe, Connection, Executor, Row};
use std::path::Path;
use std::process;
use std::sync::Mutex;
use testkit::servers;

/// Databases with tables that no test uses now: the server's address, and the name.
static FREE: Mutex<Vec<(String, String)>> = Mutex::new(Vec::new());

/// Servers on which this process has already removed the databases of ended processes.
static CLEANED: tokio::sync::Mutex<Vec<String>> = tokio::sync::Mutex::const_new(Vec::new());

pub(crate) struct Database {
    /// The address of the server, with an account that has all privileges.
    server: String,
    name: String,
    afterwards: Afterwards,
}

#[derive(PartialEq, Eq)]
enum Afterwards {
    Dropped,
    /// It has the current tables, unchanged, so another test can use it.
    Reused,
    EndsWithServer,
}

impl Database {
    /// A new database without tables. `None` if the address of the server is not set.
    pub(super) async fn empty(server: &str) -> Option<Self> {
        let server = servers::address(server)?;
        remove_old_databases(&server).await;
        let name = format!("chat_test_{}_{:016x}", process::id(), rand::random::<u64>());
        execute(&server, format!("CREATE DATABASE {name}")).await;
        Some(Self {
            server,
            name,
            afterwards: Afterwards::Dropped,
        })
    }

    /// An empty database with the current tables, whose structure a test must not change.
    pub(crate) async fn new(server: &str) -> Option<Self> {
        let address = servers::address(server)?;
        let free = {
            let mut free = FREE.lock().unwrap();
            let index = free.iter().position(|(server, _)| *server == address);
            index.map(|index| free.swap_remove(index))
        };
        if let Some((server, name)) = free {
            let database = Self {
                server,
                name,
                afterwards: Afterwards::Reused,
            };
            database.delete_everything().await;
            return Some(database);
        }
        let mut database = Self::empty(server).await?;
        migrate(&database.settings()).await.unwrap();
        database.afterwards = Afterwards::Reused;
        Some(database)
    }

    /// A new database with tables whose structure a test may change.
    pub(super) async fn with_own_tables(server: &str) -> Option<Self> {
        let database = Self::empty(server).await?;
        migrate(&database.settings()).await.unwrap();
        Some(database)
    }

    /// A keyspace of Vitess, or one of its shards, such as `chat:80-`.
    pub(super) fn of_vitess(server: &str, name: &str) -> Self {
        Self {
            server: server.to_owned(),
            name: name.to_owned(),
            afterwards: Afterwards::EndsWithServer,
        }
    }

    pub(super) async fn delete_everything(&self) {
        self.execute(DELETE_EVERYTHING).await;
    }

    pub(super) async fn number(&self, sql: &str) -> i64 {
        let mut conn = servers::connect_to_database(&self.address()).await.unwrap();
        let row = conn.fetch_one(AssertSqlSafe(sql)).await.unwrap();
        conn.close().await.unwrap();
        row.get(0)
    }

    pub(super) fn settings(&self) -> MysqlSettings {
        MysqlSettings {
            endpoint: self.endpoint(),
            ca_file: None,
            connections: 10,
            partitions: model::Partitions::DEFAULT,
        }
    }

    pub(super) fn endpoint(&self) -> Endpoint {
        Endpoint {
            url: self.address().into(),
            trust: Trust {
                ca_pem: None,
                plaintext: true,
            },
        }
    }

    pub(crate) fn store(&self) -> SqlStore {
        open_mysql(&self.settings()).unwrap()
    }

    /// Executes statements without parameters in this database.
    pub(super) async fn execute(&self, sql: impl Into<String>) {
        execute(&self.address(), sql.into()).await;
    }

    /// The settings to connect with another account.
    pub(super) fn settings_of(&self, user: &str, password: &str) -> MysqlSettings {
        let (scheme, rest) = self.server.split_once("://").unwrap();
        let (_, host) = rest.rsplit_once('@').unwrap();
        let server = format!("{scheme}://{user}:{password}@{host}");
        let mut settings = self.settings();
        settings.endpoint.url = with_database(&server, &self.name).into();
        settings
    }

    pub(super) fn host_and_port(&self) -> String {
        let (_, rest) = self.server.rsplit_once('@').unwrap();
        rest.split(['/', '?']).next().unwrap().to_owned()
    }

    /// The settings to connect through a proxy on this port, without TLS, so that the proxy can
    /// read the statements.
    pub(super) fn settings_through(&self, port: u16) -> MysqlSettings {
        let (host, _) = self.server.rsplit_once('@').unwrap();
        let server = format!("{host}@127.0.0.1:{port}?ssl-mode=DISABLED");
        let mut settings = self.settings();
        settings.endpoint.url = with_database(&server, &self.name).into();
        settings
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// Executes a statement from `drop`, even after a failed test.
    pub(super) fn execute_in_drop(&self, sql: String) {
        let address = self.address();
        block_on_thread(async move { execute(&address, sql).await });
    }

    fn address(&self) -> String {
        with_database(&self.server, &self.name)
    }

    /// Every column and key of every table, and the version.
    pub(super) async fn columns(&self) -> Vec<String> {
        let mut conn = servers::connect_to_database(&self.address()).await.unwrap();
        let mut columns = Vec::new();
        for sql in [
            "SELECT CONCAT_WS(' ', table_name, column_name, column_type, is_nullable, column_key, collation_name) \
             FROM information_schema.columns WHERE table_schema = DATABASE() ORDER BY table_name, ordinal_position",
            "SELECT CONCAT_WS(' ', table_name, index_name, seq_in_index, column_name) \
             FROM information_schema.statistics WHERE table_schema = DATABASE() \
             ORDER BY table_name, index_name, seq_in_index",
            "SELECT CONCAT_WS(' ', version, success) FROM _sqlx_migrations ORDER BY version",
            "SELECT CONCAT_WS(' ', version, readable_from) FROM schema_info",
        ] {
            for row in conn.fetch_all(sql).await.unwrap() {
                columns.push(row.get(0));
            }
        }
        conn.close().await.unwrap();
        columns
    }
}

const DELETE_EVERYTHING: &str = "DELETE FROM applications; DELETE FROM api_keys; DELETE FROM chats; \
    DELETE FROM chat_keys; DELETE FROM messages; DELETE FROM counts; \
    DELETE FROM count_ledger; DELETE FROM purges; DELETE FROM sequences; DELETE FROM number_jumps; DELETE FROM number_gaps; \
    DELETE FROM gap_watermarks; DELETE FROM preconditions; DELETE FROM feeds; DELETE FROM changes; \
    DELETE FROM webhooks; DELETE FROM members; DELETE FROM sweeps; DELETE FROM files; DELETE FROM truncations; \
    DELETE FROM erasures; DELETE FROM cleanups";

impl Drop for Database {
    fn drop(&mut self) {
        let (server, name) = (self.server.clone(), self.name.clone());
        if self.afterwards == Afterwards::EndsWithServer {
            return;
        }
        if self.afterwards == Afterwards::Reused && !std::thread::panicking() {
            FREE.lock().unwrap().push((server, name));
            return;
        }
        block_on_thread(async move { execute(&server, format!("DROP DATABASE {name}")).await });
    }
}

/// Runs a future in a thread and a runtime of its own: `drop` is not async, and a failed test has
/// no runtime left.
fn block_on_thread(future: impl Future<Output = ()> + Send + 'static) {
    let finished = std::thread::spawn(|| {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        runtime.unwrap().block_on(future);
    });
    if finished.join().is_err() {
        eprintln!("the cleanup of the server failed");
    }
}

/// Executes statements without parameters.
async fn execute(address: &str, sql: impl Into<String>) {
    let mut conn = servers::connect_to_database(address).await.unwrap();
    let sql = sqlx::raw_sql(AssertSqlSafe(sql.into()));
    conn.execute(sql).await.unwrap();
    conn.close().await.unwrap();
}

/// Removes the databases of processes that have ended.
async fn remove_old_databases(server: &str) {
    let mut cleaned = CLEANED.lock().await;
    if cleaned.iter().any(|done| done == server) {
        return;
    }
    let mut conn = servers::connect_to_database(server).await.unwrap();
    let sql =
        "SELECT schema_name FROM information_schema.schemata WHERE schema_name LIKE 'chat_test_%'";
    for row in conn.fetch_all(sql).await.unwrap() {
        let name: String = row.get(0);
        let process = name.split('_').nth(2).unwrap_or_default();
        if !Path::new("/proc").join(process).exists() {
            // Another process may be removing it as well.
            let sql = format!("DROP DATABASE IF EXISTS {name}");
            conn.execute(sqlx::raw_sql(AssertSqlSafe(sql)))
                .await
                .unwrap();
        }
    }
    conn.close().await.unwrap();
    cleaned.push(server.to_owned());
}

/// The address of a server with another database.
fn with_database(server: &str, name: &str) -> String {
    let (address, parameters) = server.split_once('?').unwrap_or((server, ""));
    let (scheme, rest) = address.split_once("://").unwrap();
    let authority = rest.split('/').next().unwrap();
    format!("{scheme}://{authority}/{name}?{parameters}")
}

//! A primary of MySQL and its replica behind one address, with the steps of a failover.
//!
//! A failover is a fault of the primary (`kill`, `pause` or `demote_primary`), `promote_replica`,
//! and `rebuild_replica`, after which the next one can follow. As with a Service of Kubernetes or a
//! name in DNS, only new connections reach the new primary: the old ones stay open.

use crate::private_server::PrivateServer;
use crate::proxy::{Proxy, host_and_port};
use crate::servers::MYSQL;
use sqlx::{AssertSqlSafe, Connection, Executor, MySqlConnection};
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

/// Each node starts read-only and without replicating. A semi-synchronous primary waits for its
/// replica for ever, instead of continuing without it after ten seconds.
const ARGUMENTS: [&str; 9] = [
    "--log-bin=binlog",
    "--relay-log=relay",
    "--log-replica-updates=ON",
    "--gtid-mode=ON",
    "--enforce-gtid-consistency=ON",
    "--super-read-only=ON",
    "--skip-replica-start",
    "--plugin-load-add=mysql_clone.so;semisync_source.so;semisync_replica.so",
    "--rpl-semi-sync-source-timeout=4294967295",
];
/// How long the replica may take to apply what it lacks.
const CATCH_UP_SECONDS: u32 = 300;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replication {
    /// A failover loses the commits that the replica has not received.
    Asynchronous,
    /// A commit waits until the replica has received it. Between `promote_replica` and
    /// `rebuild_replica` there is no replica, and commits do not wait.
    SemiSynchronous,
}

pub struct ReplicatedMysql {
    pub nodes: [PrivateServer; 2],
    /// The one address of the programs.
    pub proxy: Proxy,
    primary: usize,
    replication: Replication,
}

/// A copy of all data of the primary, from one moment.
pub struct Backup(TempDir);

impl ReplicatedMysql {
    /// `None`, with a printed notice, if tests have no servers.
    pub async fn start(replication: Replication) -> Option<Self> {
        let start = async |id| {
            let arguments = [&ARGUMENTS[..], &[id]].concat();
            PrivateServer::start_with(MYSQL, &arguments).await
        };
        let (first, second) = tokio::join!(start("--server-id=1"), start("--server-id=2"));
        let nodes = [first?, second?];
        let mysql = Self {
            proxy: Proxy::before(host_and_port(&nodes[0].address(MYSQL))).await,
            nodes,
            primary: 0,
            replication,
        };
        mysql.open_primary().await;
        mysql.start_replication().await;
        Some(mysql)
    }

    /// The URL for the programs, with an account that has all privileges, and without a database.
    pub fn url(&self) -> String {
        self.proxy.instead_of(&self.nodes[0].address(MYSQL))
    }

    /// The index of the node to which new connections lead.
    pub fn primary(&self) -> usize {
        self.primary
    }

    /// The index of the other node. After `promote_replica`, this is the old primary.
    pub fn replica(&self) -> usize {
        1 - self.primary
    }

    /// Returns once the replica has applied everything that the primary has committed so far.
    pub async fn wait_for_replica(&self) {
        let committed = self.select(self.primary, "@@gtid_executed").await;
        self.wait_until_applied(&committed).await;
    }

    /// Lets the replica lag from now on. An asynchronous one receives nothing more, so a failover
    /// loses all later commits. A semi-synchronous one receives them, but applies them only when it
    /// is promoted.
    pub async fn hold_back_replication(&self) {
        let stop = match self.replication {
            Replication::Asynchronous => "STOP REPLICA IO_THREAD",
            Replication::SemiSynchronous => "STOP REPLICA SQL_THREAD",
        };
        self.execute(self.replica(), stop).await;
    }

    /// Makes the primary read-only. Its connections stay open. For a switchover that loses nothing,
    /// call `wait_for_replica` next.
    pub async fn demote_primary(&self) {
        self.execute(self.primary, "SET GLOBAL super_read_only = ON")
            .await;
    }

    /// Makes the replica the primary, once it has applied what it has received, and switches the
    /// address to it. Does not touch the old primary.
    pub async fn promote_replica(&mut self) {
        let replica = self.replica();
        self.execute(replica, "STOP REPLICA IO_THREAD; START REPLICA SQL_THREAD")
            .await;
        let received =
            "received_transaction_set FROM performance_schema.replication_connection_status";
        let received = self.select(replica, received).await;
        self.wait_until_applied(&received).await;
        self.execute(replica, "STOP REPLICA; RESET REPLICA ALL")
            .await;
        self.primary = replica;
        self.open_primary().await;
    }

    /// Replaces the other node, whatever its state, with a fresh replica of the primary. Returns
    /// once that has caught up.
    pub async fn rebuild_replica(&mut self) {
        self.execute(
            self.primary,
            "SET GLOBAL rpl_semi_sync_source_enabled = OFF",
        )
        .await;
        let backup = self.backup().await;
        let replica = self.replica();
        replace_data(&mut self.nodes[replica], &backup);
        self.nodes[replica].start_again().await;
        self.start_replication().await;
    }

    /// Copies the data of the primary while it runs.
    pub async fn backup(&self) -> Backup {
        self.execute(self.primary, "CLONE LOCAL DATA DIRECTORY = '/srv/clone'")
            .await;
        let backup = Backup(tempfile::tempdir().expect("a directory"));
        let clone = self.nodes[self.primary].dir().join("clone");
        std::fs::rename(clone, backup.data()).expect("the clone can be moved");
        backup
    }

    /// Puts the database back: kills both nodes, and starts them with the data of the backup.
    pub async fn restore(&mut self, backup: &Backup) {
        for node in &mut self.nodes {
            replace_data(node, backup);
        }
        let [first, second] = &mut self.nodes;
        tokio::join!(first.start_again(), second.start_again());
        self.open_primary().await;
        self.start_replication().await;
    }

    /// Executes statements on the node with this index.
    pub async fn execute(&self, node: usize, sql: &str) {
        let mut connection = self.connect(node).await;
        let done = connection.execute(sqlx::raw_sql(AssertSqlSafe(sql))).await;
        done.unwrap_or_else(|error| panic!("{sql}: {error}"));
        connection.close().await.expect("the connection is closed");
    }

    async fn open_primary(&self) {
        self.execute(self.primary, "SET GLOBAL read_only = OFF")
            .await;
        let primary = self.nodes[self.primary].address(MYSQL);
        self.proxy.forward_to(host_and_port(&primary));
    }

    async fn start_replication(&self) {
        let primary = reqwest::Url::parse(&self.nodes[self.primary].address(MYSQL));
        let primary = primary.expect("the address is a URL");
        let waits = self.replication == Replication::SemiSynchronous;
        let replicate = format!(
            "SET GLOBAL rpl_semi_sync_replica_enabled = {waits}; \
             CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = {}, \
             SOURCE_USER = '{}', SOURCE_PASSWORD = '{}', SOURCE_SSL = 1, \
             SOURCE_AUTO_POSITION = 1, SOURCE_CONNECT_RETRY = 1, SOURCE_RETRY_COUNT = 86400; \
             START REPLICA",
            primary.port().expect("the address has a port"),
            primary.username(),
            primary.password().expect("the address has a password"),
        );
        self.execute(self.replica(), &replicate).await;
        let wait = format!("SET GLOBAL rpl_semi_sync_source_enabled = {waits}");
        self.execute(self.primary, &wait).await;
        self.wait_for_replica().await;
    }

    async fn wait_until_applied(&self, transactions: &str) {
        let wait = format!("WAIT_FOR_EXECUTED_GTID_SET('{transactions}', {CATCH_UP_SECONDS})");
        let wait = format!("IF({wait} = 0, 'applied', 'timed out')");
        assert_eq!(self.select(self.replica(), &wait).await, "applied");
    }

    async fn select(&self, node: usize, text: &str) -> String {
        let mut connection = self.connect(node).await;
        let select = sqlx::query_scalar(AssertSqlSafe(format!("SELECT {text}")));
        let selected: sqlx::Result<Vec<u8>> = select.fetch_one(&mut connection).await;
        let selected = selected.unwrap_or_else(|error| panic!("SELECT {text}: {error}"));
        connection.close().await.expect("the connection is closed");
        String::from_utf8_lossy(&selected).into_owned()
    }

    async fn connect(&self, node: usize) -> MySqlConnection {
        let connected = MySqlConnection::connect(&self.nodes[node].address(MYSQL)).await;
        connected.expect("the node accepts connections")
    }
}

impl Backup {
    fn data(&self) -> PathBuf {
        self.0.path().join("data")
    }
}

fn replace_data(node: &mut PrivateServer, backup: &Backup) {
    if node.is_running() {
        node.kill();
    }
    node.delete_data();
    copy_directory(&backup.data(), &node.dir().join("data"));
}

fn copy_directory(from: &Path, to: &Path) {
    let copied = Command::new("cp").arg("-r").args([from, to]).status();
    assert!(copied.expect("cp runs").success());
}

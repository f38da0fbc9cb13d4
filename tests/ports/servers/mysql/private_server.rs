//! A database server for one test, with a schema.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use adapters::sql::{MysqlSettings, SqlStore, migrate, open_mysql};
use model::endpoint::{Endpoint, Trust};
use sqlx::{Connection, Executor, MySqlConnection};
use std::ops::{Deref, DerefMut};
use std::time::Duration;
use testkit::private_server::PrivateServer;

pub(super) const TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct PrivateDatabaseServer {
    server: PrivateServer,
    address: String,
}

impl PrivateDatabaseServer {
    /// Starts the kind of server that `address` names, with a schema and an account `chat` that may
    /// only read and write rows. Prints `SKIPPED` and returns `None` if tests have no servers.
    pub(super) async fn start(address: &str) -> Option<Self> {
        let server = PrivateServer::start(address).await?;
        let server = Self {
            address: server.address(address),
            server,
        };
        server.execute("CREATE DATABASE chat").await;
        migrate(&server.settings("root", "development"))
            .await
            .unwrap();
        server
            .execute("CREATE USER 'chat'@'%' IDENTIFIED BY 'word'")
            .await;
        server
            .execute("GRANT SELECT, INSERT, UPDATE, DELETE ON chat.* TO 'chat'@'%'")
            .await;
        Some(server)
    }

    /// Executes statements with an account that has all privileges.
    pub(super) async fn execute(&self, sql: &'static str) {
        let address = self.address("root", "development");
        let mut conn = MySqlConnection::connect(&address).await.unwrap();
        conn.execute(sqlx::raw_sql(sql)).await.unwrap();
        conn.close().await.unwrap();
    }

    pub(super) fn store(&self) -> SqlStore {
        open_mysql(&self.settings("chat", "word")).unwrap()
    }

    fn settings(&self, user: &str, password: &str) -> MysqlSettings {
        let address = self.address(user, password);
        MysqlSettings {
            endpoint: Endpoint {
                url: format!("{address}chat").into(),
                trust: Trust {
                    ca_pem: None,
                    plaintext: true,
                },
            },
            ca_file: None,
            connections: 4,
            partitions: model::Partitions::DEFAULT,
        }
    }

    fn address(&self, user: &str, password: &str) -> String {
        let account = format!("{user}:{password}");
        format!("{}/", self.address.replace("root:development", &account))
    }
}

impl Deref for PrivateDatabaseServer {
    type Target = PrivateServer;

    fn deref(&self) -> &PrivateServer {
        &self.server
    }
}

impl DerefMut for PrivateDatabaseServer {
    fn deref_mut(&mut self) -> &mut PrivateServer {
        &mut self.server
    }
}

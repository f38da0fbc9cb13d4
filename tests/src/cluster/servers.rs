//! The shared servers of `make stack-up`. Creates and removes namespaces on them with plain
//! clients.

use crate::http::http;
use crate::servers as stack;
use anyhow::{Context, Result};
use model::endpoint::urls_of_hosts;
use serde_json::{Map, Value, json};
use sqlx::{Connection, Executor, Row};
use std::collections::BTreeSet;
use std::time::Duration;

/// The database server of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Database {
    Mysql,
    Mariadb,
}

/// URLs with accounts that have all permissions.
#[derive(Clone)]
pub struct Servers {
    pub database: String,
    pub redis: String,
    pub rabbitmq: String,
    pub management: String,
    pub elasticsearch: String,
    /// `None`: uploads are refused.
    pub s3: Option<String>,
}

/// Longer than the grace period of any gap pass.
const LONGER_THAN_GRACE: Duration = Duration::from_secs(60 * 60);

impl Servers {
    pub(super) fn of_this_run(database: Database) -> Option<Self> {
        let database = match database {
            Database::Mysql => stack::MYSQL,
            Database::Mariadb => stack::MARIADB,
        };
        Some(Self {
            database: stack::address(database)?,
            redis: stack::address(stack::REDIS)?,
            rabbitmq: stack::address(stack::RABBITMQ)?,
            management: stack::address(stack::RABBITMQ_MANAGEMENT)?,
            elasticsearch: stack::address(stack::ELASTICSEARCH)?,
            s3: Some(stack::address(stack::S3)?),
        })
    }

    /// Creates the database and the virtual host. Redis and Elasticsearch need no preparation.
    pub(super) async fn create(&self, name: &str) -> Result<()> {
        self.create_database(name).await?;
        self.create_vhost(name).await
    }

    /// The address of the database of a namespace.
    pub(super) fn database_url(&self, name: &str) -> String {
        if self.has_keyspace() {
            return self.database.clone();
        }
        with_path(&self.database, &database_of(name))
    }

    /// Vitess is started with its only database.
    fn has_keyspace(&self) -> bool {
        self.database.ends_with("/chat")
    }

    pub(super) async fn create_database(&self, name: &str) -> Result<()> {
        if self.has_keyspace() {
            return Ok(());
        }
        let create = format!("CREATE DATABASE {}", database_of(name));
        self.execute(&create).await
    }

    /// The URL of the management API of RabbitMQ's first node.
    pub(super) fn management_api(&self) -> String {
        let first = urls_of_hosts(&self.management).swap_remove(0);
        first.trim_end_matches('/').to_owned()
    }

    pub(super) async fn create_vhost(&self, name: &str) -> Result<()> {
        let http = http();
        let vhost = format!("{}/api/vhosts/{name}", self.management_api());
        http.put(vhost)
            .json(&json!({}))
            .send()
            .await?
            .error_for_status()?;
        let account = reqwest::Url::parse(&self.management_api())?;
        let permissions = format!(
            "{}/api/permissions/{name}/{}",
            self.management_api(),
            account.username()
        );
        let all = json!({ "configure": ".*", "write": ".*", "read": ".*" });
        http.put(permissions)
            .json(&all)
            .send()
            .await?
            .error_for_status()?;
        Ok(())
    }

    /// Removes everything that belongs to this name. The database goes last, because `names` finds
    /// namespaces by it.
    pub(super) async fn remove(&self, name: &str) -> Result<()> {
        self.remove_vhost(name).await.context("the virtual host")?;
        self.remove_indices(&format!("{name}-*"))
            .await
            .context("the indices")?;
        self.remove_keys(name).await.context("the keys in Redis")?;
        let drop = format!("DROP DATABASE IF EXISTS {}", database_of(name));
        self.execute(&drop).await.context("the database")
    }

    /// The names of all namespaces that were created and not removed yet.
    pub(super) async fn names(&self) -> Result<BTreeSet<String>> {
        let mut names = BTreeSet::new();
        let mut database = stack::connect_to_database(&self.database).await?;
        for row in database.fetch_all("SHOW DATABASES LIKE 'e2e\\_%'").await? {
            names.insert(row.try_get::<String, _>(0)?.replace('_', "-"));
        }
        database.close().await?;
        Ok(names)
    }

    pub(super) async fn end_grace(&self, name: &str) -> Result<u64> {
        let address = self.database_url(name);
        let mut database = stack::connect_to_database(&address).await?;
        let millis = i64::try_from(LONGER_THAN_GRACE.as_millis())?;
        // A changed scope has no mark to make older, but it counts.
        let age = "UPDATE gap_watermarks SET seen_at = IF(seen IS NULL, seen_at, seen_at - ?) \
                   WHERE seen_at IS NOT NULL";
        let aged = sqlx::query(age).bind(millis).execute(&mut database).await?;
        database.close().await?;
        Ok(aged.rows_affected())
    }

    /// Executes SQL in the database of this namespace.
    pub(super) async fn change(&self, name: &str, sql: &str) -> Result<()> {
        let address = self.database_url(name);
        let mut database = stack::connect_to_database(&address).await?;
        database
            .execute(sqlx::raw_sql(sqlx::AssertSqlSafe(sql)))
            .await?;
        Ok(database.close().await?)
    }

    pub(super) async fn publish(&self, name: &str, queue: &str, body: &str) -> Result<()> {
        let publish = format!(
            "{}/api/exchanges/{name}/amq.default/publish",
            self.management_api()
        );
        let message = json!({
            "properties": { "delivery_mode": 2 },
            "routing_key": queue,
            "payload": body,
            "payload_encoding": "string",
        });
        let published = http().post(publish).json(&message).send().await?;
        let published: Value = published.error_for_status()?.json().await?;
        anyhow::ensure!(
            published["routed"] == true,
            "the queue {queue} does not exist"
        );
        Ok(())
    }

    /// Copies every table into a second one next to it, which replaces an earlier copy.
    pub(super) async fn copy_tables(&self, name: &str) -> Result<()> {
        for table in self.tables(name).await? {
            let (table, copy) = table_and_copy(name, &table);
            self.execute(&format!(
                "DROP TABLE IF EXISTS {copy}; CREATE TABLE {copy} LIKE {table}; INSERT INTO {copy} SELECT * FROM {table}"
            ))
            .await?;
        }
        Ok(())
    }

    /// Restores the contents that the tables had when `copy_tables` was called.
    pub(super) async fn restore_tables(&self, name: &str) -> Result<()> {
        for table in self.tables(name).await? {
            let (table, copy) = table_and_copy(name, &table);
            self.execute(&format!(
                "DELETE FROM {table}; INSERT INTO {table} SELECT * FROM {copy}"
            ))
            .await?;
        }
        Ok(())
    }

    /// The names of all tables, without their copies.
    async fn tables(&self, name: &str) -> Result<Vec<String>> {
        let mut database = stack::connect_to_database(&self.database).await?;
        let sql = "SELECT CAST(table_name AS CHAR) FROM information_schema.tables \
                   WHERE table_schema = ? AND table_name NOT LIKE 'copy\\_of\\_%'";
        let tables = sqlx::query_scalar(sql).bind(database_of(name));
        let tables = tables.fetch_all(&mut database).await?;
        database.close().await?;
        Ok(tables)
    }

    async fn execute(&self, sql: &str) -> Result<()> {
        let mut database = stack::connect_to_database(&self.database).await?;
        database
            .execute(sqlx::raw_sql(sqlx::AssertSqlSafe(sql)))
            .await?;
        Ok(database.close().await?)
    }

    async fn remove_vhost(&self, name: &str) -> Result<()> {
        let vhost = format!("{}/api/vhosts/{name}", self.management_api());
        let response = http().delete(vhost).send().await?;
        if response.status() != 404 {
            response.error_for_status()?;
        }
        Ok(())
    }

    /// Removes all indices that match `pattern`. Returns their number.
    pub(super) async fn remove_indices(&self, pattern: &str) -> Result<usize> {
        let http = http();
        let url = self.elasticsearch.trim_end_matches('/');
        let found = http.get(format!("{url}/{pattern}")).send().await?;
        let found: Map<String, Value> = found.error_for_status()?.json().await?;
        for index in found.keys() {
            http.delete(format!("{url}/{index}"))
                .send()
                .await?
                .error_for_status()?;
        }
        Ok(found.len())
    }

    pub(super) async fn remove_keys(&self, name: &str) -> Result<()> {
        let client = redis::Client::open(self.redis.as_str())?;
        let mut redis = client.get_multiplexed_async_connection().await?;
        let mut cursor = 0_u64;
        loop {
            let mut scan = redis::cmd("SCAN");
            scan.arg(cursor)
                .arg("MATCH")
                .arg(format!("{name}:*"))
                .arg("COUNT")
                .arg(1000);
            let (next, keys): (u64, Vec<Vec<u8>>) = scan.query_async(&mut redis).await?;
            if !keys.is_empty() {
                redis::cmd("DEL")
                    .arg(keys)
                    .query_async::<()>(&mut redis)
                    .await?;
            }
            if next == 0 {
                return Ok(());
            }
            cursor = next;
        }
    }
}

/// The database of a namespace. Its name has no hyphens, which would need quotes.
pub(super) fn database_of(name: &str) -> String {
    name.replace('-', "_")
}

/// The URL of a server, with `path` as its database or virtual host.
pub(super) fn with_path(server: &str, path: &str) -> String {
    let (address, parameters) = match server.split_once('?') {
        Some((address, parameters)) => (address, format!("?{parameters}")),
        None => (server, String::new()),
    };
    let (scheme, rest) = address.split_once("://").unwrap_or(("", address));
    let authority = rest.split('/').next().unwrap_or_default();
    format!("{scheme}://{authority}/{path}{parameters}")
}

/// The qualified names of a table and of its copy.
fn table_and_copy(name: &str, table: &str) -> (String, String) {
    let database = database_of(name);
    let copy = format!("{database}.copy_of_{table}");
    (format!("{database}.{table}"), copy)
}

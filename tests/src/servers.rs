//! The addresses of the real servers that tests run against.
//!
//! `make stack-up` starts the servers and writes their addresses to a file. `make test` passes the
//! addresses on in the environment.

use super::skip::skip;
use sqlx::Connection;
use sqlx::mysql::{MySqlConnectOptions, MySqlConnection};
use std::env;

/// MySQL, with an account that has all privileges.
pub const MYSQL: &str = "STACK_MYSQL_URL";
/// MariaDB, with an account that has all privileges.
pub const MARIADB: &str = "STACK_MARIADB_URL";
pub const REDIS: &str = "STACK_REDIS_URL";
/// RabbitMQ, with an administrator's account.
pub const RABBITMQ: &str = "STACK_RABBITMQ_URL";
pub const RABBITMQ_MANAGEMENT: &str = "STACK_RABBITMQ_MANAGEMENT_URL";
pub const ELASTICSEARCH: &str = "STACK_ELASTICSEARCH_URL";
/// A bucket, with its keys.
pub const S3: &str = "STACK_S3_URL";
/// The status pages of Vitess. Only a `PrivateServer` has this address.
pub const VITESS_STATUS: &str = "STACK_VITESS_STATUS_URL";
/// The same servers over TLS, with certificates of the authority in `CA_FILE`.
pub const MYSQL_TLS: &str = "STACK_MYSQL_TLS_URL";
pub const REDIS_TLS: &str = "STACK_REDIS_TLS_URL";
pub const RABBITMQ_TLS: &str = "STACK_RABBITMQ_TLS_URL";
pub const CA_FILE: &str = "STACK_CA_FILE";

/// The address in the environment variable `name`. If it is not set, calls `skip` and returns
/// `None`.
#[expect(
    clippy::disallowed_methods,
    reason = "only tests call this, and these variables are no settings"
)]
pub fn address(name: &str) -> Option<String> {
    let address = env::var(name).ok().filter(|address| !address.is_empty());
    if address.is_none() {
        let need = "the servers of a cluster, which are started if Docker is running";
        skip(need, &format!("{name} is not set; see `make stack-up`"));
    }
    address
}

/// Connects to MySQL, MariaDB or Vitess, which refuses the SQL mode that sqlx sets.
pub async fn connect_to_database(address: &str) -> sqlx::Result<MySqlConnection> {
    let options: MySqlConnectOptions = address.parse()?;
    let options = options.pipes_as_concat(false).no_engine_substitution(false);
    MySqlConnection::connect_with(&options).await
}

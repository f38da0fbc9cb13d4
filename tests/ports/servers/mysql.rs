//! The store on MySQL and MariaDB: conformance tests, and tests of accounts, TLS, migrations and
//! faults.

/// Runs each test on both servers. A test takes the name of the variable with the server's address.
macro_rules! on_both {
    ($($test:ident),* $(,)?) => {
        mod mysql {
            $(#[tokio::test]
            async fn $test() {
                super::$test(testkit::servers::MYSQL).await;
            })*
        }
        mod mariadb {
            $(#[tokio::test]
            async fn $test() {
                super::$test(testkit::servers::MARIADB).await;
            })*
        }
    };
}

use on_both;

mod accounts;
mod changes;
mod commands;
mod commit;
pub(crate) mod database;
mod faults;
mod journal;
mod migrations;
mod numbers;
mod pool;
mod private_server;
mod promises;
mod restore;
mod system_id;
mod tls;
mod upkeep;
mod vitess;

//! Implementations of the ports. `open_cluster` selects those on MySQL, Redis, RabbitMQ and
//! Elasticsearch (feature `cluster`), `open_embedded` those of a single process (feature
//! `embedded`).

mod batcher;
#[cfg(feature = "cluster")]
mod cluster;
pub mod directory;
#[cfg(feature = "cluster")]
pub mod elasticsearch;
#[cfg(feature = "embedded")]
mod embedded;
pub mod identity;
pub mod memory;
#[cfg(feature = "cluster")]
pub mod rabbitmq;
#[cfg(feature = "cluster")]
pub mod redis;
mod reserver;
#[cfg(feature = "cluster")]
pub mod s3;
pub mod sql;
#[cfg(feature = "embedded")]
pub mod tantivy;
pub mod webhook_client;

#[cfg(feature = "cluster")]
pub use cluster::{Cluster, ClusterSettings, mysql_settings, open_cluster};
#[cfg(feature = "embedded")]
pub use embedded::{Embedded, EmbeddedSettings, backup, database_file, open_embedded};

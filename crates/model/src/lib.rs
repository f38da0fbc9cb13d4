//! ChatSystem's library: model, rules, ports and the adapters behind them.
//!
//! Dependencies point in one direction: a program calls `ops`, `ops` calls the traits in `ports`, and
//! an adapter implements them with its driver. Without features this crate contains no driver.
//! `embedded` adds SQLite and tantivy; `cluster` adds MySQL, Redis, RabbitMQ and Elasticsearch.
//! `backends` selects the adapters.

pub mod adapters;
pub mod backends;
pub mod clock;
pub mod command;
pub mod config;
#[cfg(feature = "conformance")]
pub mod conformance;
pub mod error;
pub mod metrics;
pub mod model;
pub mod ops;
pub mod ports;
pub mod rows;
pub mod shutdown;
pub mod telemetry;
pub mod traces;

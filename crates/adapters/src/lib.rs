//! Implementations of the ports. `backends` selects the ones that a program uses.

mod batcher;
#[cfg(feature = "cluster")]
pub mod elasticsearch;
pub mod endpoint;
#[cfg(any(feature = "cluster", feature = "embedded", feature = "otlp"))]
pub(crate) mod http_client;
pub mod memory_applications;
pub mod memory_limiter;
pub mod memory_notifier;
pub mod memory_numbers;
pub mod memory_queue;
#[cfg(feature = "cluster")]
pub mod rabbitmq;
#[cfg(feature = "cluster")]
pub mod redis;
mod reserver;
#[cfg(any(feature = "cluster", feature = "embedded"))]
pub mod sql;
#[cfg(feature = "embedded")]
pub mod tantivy;
#[cfg(any(feature = "cluster", feature = "embedded"))]
pub mod webhook_client;

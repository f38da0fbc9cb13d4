//! Tests of every promise of every port, as functions that run against any adapter.
//!
//! There is one function per promise, named after it. The tests of an adapter call each function with a
//! fresh instance. If the adapter breaks the promise, the function panics with a description of it.

pub mod application_cache;
pub mod applications;
pub mod changes;
mod fixture;
pub mod gaps;
pub mod limiter;
pub mod members;
mod memory_search;
mod mutated;
pub mod numbers;
pub mod private_server;
mod promises;
pub mod queue;
pub mod reader;
pub mod search;
pub mod sequences;
pub mod servers;
pub mod skip;
pub mod upkeep;
pub mod webhooks;
pub mod writer;

pub use fixture::Store;
pub use memory_search::MemorySearch;
pub use mutated::mutated;

/// The scripts that install programs and start servers without Docker.
const OFFLINE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/scripts/offline");

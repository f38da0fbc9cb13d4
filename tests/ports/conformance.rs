//! Tests of every promise of every port, as functions that run against any adapter.
//!
//! There is one function per promise, named after it. The tests of an adapter call each function
//! with a fresh instance. If the adapter breaks the promise, the function panics with a description
//! of it.

pub(crate) mod application_cache;
pub(crate) mod applications;
pub(crate) mod changes;
pub(crate) mod erasures;
pub(crate) mod file_store;
pub(crate) mod files;
pub(crate) mod fixture;
pub(crate) mod gaps;
pub(crate) mod inbox;
pub(crate) mod keyed_chats;
pub(crate) mod limiter;
pub(crate) mod members;
pub(crate) mod numbers;
mod promises;
pub(crate) mod queue;
pub(crate) mod reactions;
pub(crate) mod reader;
pub(crate) mod retention;
pub(crate) mod search;
pub(crate) mod sequences;
pub(crate) mod upkeep;
pub(crate) mod webhooks;
pub(crate) mod writer;

pub(crate) use fixture::Store;

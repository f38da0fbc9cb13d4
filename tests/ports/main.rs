//! Tests that need no server: conformance tests of the embedded adapters, and tests of `ops::persist`,
//! `ops::index` and the SQLite files.

mod applications;
mod backup;
mod bisect;
mod full_disk;
mod index;
mod limiter;
mod memory_rows;
mod migrations;
mod numbers;
mod plan;
mod queue;
mod search;
mod store;
mod test_application;

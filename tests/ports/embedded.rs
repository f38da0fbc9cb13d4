//! The adapters of a single process: their conformance tests, and tests of the SQLite files.

mod applications;
mod backup;
mod full_disk;
mod limiter;
mod migrations;
mod numbers;
mod queue;
mod search;
mod store;

//! The parts of `chatctl import`: reading the formats, parsing lines, idempotency keys, new message
//! numbers, the order of requests, and writing a message.
//!
//! `commands/import.rs` connects them to the server. The format is explained in
//! `chatctl import --help`.

mod archive;
mod convert;
pub(crate) mod input;
pub(crate) mod item;
pub(crate) mod keys;
pub(crate) mod line;
mod lines;
mod mattermost;
mod renumber;
pub(crate) mod report;
pub(crate) mod scheduler;
mod slack;
pub(crate) mod write;

//! Tests of the program `chat-standalone`: its commands, its output and its exit codes.

mod admin_key;
pub(crate) mod backup;
mod lifecycle;
mod refusals;
mod settings;

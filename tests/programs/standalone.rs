//! Tests of the program `chat-standalone`: its commands, its output and its exit codes.

#![expect(clippy::unwrap_used, reason = "a failed step fails the test")]

mod admin_key;
mod backup;
mod http;
mod lifecycle;
mod process;
mod refusals;
mod settings;

//! Tests of the program `chatctl`, against a separate server for each test.

#![expect(clippy::unwrap_used, reason = "a failed step fails the test")]

mod commands;
mod export;
mod foreign;
mod import;
mod runner;
mod users;

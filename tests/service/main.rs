//! Tests of API and worker in the process of the test, on the embedded backends. Here a test can
//! replace a port by one that fails, move the clock, and read the database. The modules test the
//! API route by route, and `worker` tests what happens after a command is accepted.

#![expect(
    clippy::unwrap_used,
    reason = "a test fails by panicking, also in the functions it calls"
)]

mod access;
mod applications;
mod auth;
mod bad_input;
mod chats;
mod conditions;
mod connections;
mod document;
mod erasure;
mod events;
mod faults;
mod files;
mod forms;
mod headers_and_admin_port;
mod http1;
mod idempotency;
mod inbox;
mod keyed_chats;
mod keys;
mod limits;
mod logs;
mod messages;
mod operations;
mod pools;
mod profiles;
mod reactions;
mod retention;
mod roles;
mod search;
mod stored;
mod system;
mod users;
mod webhooks;
mod worker;

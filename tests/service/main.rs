//! Tests of the HTTP API, route by route, on the embedded backends in one process. `system::Call` checks every
//! response against the OpenAPI document.

#![expect(
    clippy::unwrap_used,
    reason = "a test fails by panicking, also in the functions it calls"
)]

mod applications;
mod auth;
mod bad_input;
mod chats;
mod conditions;
mod contract;
mod document;
mod events;
mod faults;
mod forms;
mod headers_and_admin_port;
mod idempotency;
mod keys;
mod limits;
mod logs;
mod messages;
mod search;
mod serving;
mod stored;
mod system;
mod tenants;
mod users;
mod webhooks;

//! The HTTP API of ChatSystem on top of `ops`.
//!
//! A request passes through `middleware` (context, deadline), the extractors in `request`
//! (authentication, admission, rate limits), a handler in `routes` (call `Ops`, build the
//! response), and back through `middleware` (problem details, headers, access log). This crate
//! contains no business rules and does not depend on drivers of databases or brokers.

mod aliases;
mod auth_failures;
mod client_address;
mod context;
mod cors;
mod credentials;
mod description;
mod error;
mod host_and_origin;
mod limits;
mod middleware;
mod openapi;
mod page;
mod paths;
mod recent;
mod recent_look_ups;
mod request;
mod responses;
mod router;
mod routes;
mod settings;
mod state;
mod streams;
mod trace_context;
mod unsent;

pub use openapi::document;
pub use router::router;
pub use settings::ApiSettings;

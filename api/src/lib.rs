//! The HTTP API of ChatSystem on top of `chat::ops`, and the server that accepts its connections.
//!
//! A request passes through `middleware` (context, rate limits, deadline), extractors (authentication in `auth`, the body in
//! `body`), a handler in `routes` (call `Ops`, build the response), and back through `middleware` (problem details, headers,
//! access log). This crate contains no business rules and does not depend on drivers of databases or brokers.

mod aliases;
mod auth;
mod body;
mod client_address;
mod conditions;
mod cors;
mod error;
mod fields;
mod foreign_pages;
mod form;
mod limits;
mod media_type;
mod middleware;
mod openapi;
mod page;
mod parameters;
mod paths;
mod problem_type;
mod resources;
mod responses;
mod router;
mod routes;
mod serve;
mod settings;
mod streams;
mod trace_context;

pub use router::{document, router};
pub use routes::events::event_json;
pub use routes::health::{admin_router, serve_admin};
pub use serve::{ServeLimits, serve};
pub use settings::ApiSettings;

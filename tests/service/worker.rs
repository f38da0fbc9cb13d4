//! Tests of a worker on the embedded backends, from a request to the store and the index and back.

mod faults;
mod flow;
mod restarts;
mod system;
mod webhooks;

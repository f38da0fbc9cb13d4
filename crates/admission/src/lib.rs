//! Admission: whatever the callers of a process share is a `Pool`, of which each gets a share.
//!
//! A task runs as the `Work` of a `Requester`, so a pool knows who asks, however deep in an adapter
//! it is. `share` decides how much a requester may have, and `FairQueue` who is served next.

mod fair_queue;
mod pool;
mod requester;
mod share;
mod work;

pub use fair_queue::FairQueue;
pub use pool::{Permit, Pool};
pub use requester::Requester;
pub use work::Work;

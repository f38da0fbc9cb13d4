//! Consumes queued commands and writes them to the store and the search index, and sends changes to
//! webhooks.
//!
//! A role determines which queues a worker consumes, but every worker can process every command.
//! `batch` collects deliveries into batches, `consume` processes them with `ops` and settles each
//! delivery, `journal` brings back what the database loses, and `upkeep` contains periodic tasks.
//! `webhooks` needs no queue: it looks for webhooks that are due.

mod alternating;
pub mod batch;
mod consume;
mod journal;
mod supervise;
mod tasks;
mod upkeep;
mod webhooks;

pub use batch::BatchLimits;
pub use consume::consume;
pub use tasks::{WorkerTasks, start, start_consumers};
pub use webhooks::send_webhooks;

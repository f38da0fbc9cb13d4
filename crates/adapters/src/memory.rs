//! The adapters that keep their state in the memory of one process.

pub mod applications;
pub mod limiter;
pub mod notifier;
pub mod numbers;
pub mod queue;

//! Every metric of the chat's programs, in one file for each subject. A metric is declared beside
//! the function that records it.
//!
//! Names follow Prometheus' rules (<https://prometheus.io/docs/practices/naming/>) and start with
//! `chat_`. Label values come from small enums and route templates, never from what a client sent.

mod admission;
mod commands;
mod events;
mod files;
mod http;
mod index;
mod journal;
mod numbers;
mod process;
mod queues;
mod time;
mod upkeep;

pub use admission::{PoolLimit, admission_refused};
pub use commands::{BatchOutcome, batch, command_ages, dead_lettered, outcomes};
pub use events::{event_delay, stream_closed, stream_opened, webhook_request};
pub use files::{downloaded, file_removed, file_store_error, uploaded};
pub use http::http_request;
#[cfg(feature = "otlp")]
pub(crate) use http::known_method;
pub use index::{IndexWriteOutcome, index_lag, index_writes};
pub use journal::{journal_reach, journal_status, replayed};
pub use numbers::{number_assigned, number_block_reserved, number_gap};
pub use process::component_ready;
pub use queues::{delivered, enqueued, queue_missing_members, settled};
pub use upkeep::{count_drift, damaged_row, folded, reconciled, retention_pass};

use crate::declare;
use prometheus::Registry;
use std::sync::LazyLock;

static REGISTRY: LazyLock<Registry> = LazyLock::new(|| {
    declare::registry(&[
        admission::register,
        commands::register,
        events::register,
        files::register,
        http::register,
        index::register,
        journal::register,
        numbers::register,
        process::register,
        queues::register,
        upkeep::register,
    ])
});

/// All metrics in Prometheus' text format, those of the process included.
pub fn render() -> String {
    declare::text(&REGISTRY)
}

#[cfg(test)]
mod tests;

//! The names of all that the callers of a process share.

use strum::{IntoStaticStr, VariantArray, VariantNames};

/// What a pool of `admission` limits. docs/limits.md has the size of each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, VariantArray, VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum PoolKind {
    /// Requests whose credential is being looked up.
    Authentications,
    /// Requests that can be authenticated only when their body has arrived.
    AnonymousBodies,
    Requests,
    BodyBytes,
    ResponseBytes,
    /// Streams of events, and polls that wait for one.
    Streams,
    /// Streams and polls that are about to send events.
    Deliveries,
    /// Requests that wait until an object is stored.
    Waiters,
    /// Commands that wait for their confirms.
    Commands,
    DatabaseConnections,
    Searches,
    /// Long work for the processor, such as highlighting.
    Computations,
    /// Readers of events that read the log or their memberships by themselves.
    CatchUps,
    /// The parts of uploads that are in memory.
    UploadParts,
    /// Parts that are being written to the data directory.
    FileWrites,
    /// Files that are being sent to clients.
    Downloads,
    /// Requests to webhooks.
    Webhooks,
}

impl PoolKind {
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

//! The traits through which `ops` uses databases, queues and search engines, and their contracts.
//!
//! Every trait is object-safe and uses only types of the domain. Its documentation says which calls
//! may be repeated, what is returned when nothing is found, and what each error means.
//! `tests/ports` tests every promise against every adapter. Unless a method says otherwise,
//! `Error::Unavailable` means that the backend does not respond and nothing was done; `Error::Busy`
//! means that nothing was done and a retry may soon succeed; and a future that is dropped halfway
//! has either its whole effect or none.

mod applications;
mod bundles;
mod changes;
mod erasures;
mod files;
pub mod health;
mod inbox;
mod journal;
mod limiting;
mod members;
mod numbering;
mod profiles;
mod queues;
mod reactions;
mod reading;
mod retention;
pub mod retry;
mod search;
mod store;
pub mod turns;
mod upkeep;
mod webhooks;
mod writing;

pub use applications::{
    ApplicationRecord, ApplicationRecords, Applications, ApplicationsStart, Creation,
    MAX_ENDED_KEYS, NewApplication,
};
pub use bundles::{Ports, WorkerPorts};
pub use changes::{ChangeLog, ChangeNotifier, ChangedObjects, Notification};
pub use erasures::Erasures;
pub use files::{FileRow, FileRows, FileStore, PART_BYTES};
pub use inbox::{Inboxes, MAX_UNREAD_CHATS};
pub use journal::{
    Commits, Cursor, CursorMove, CursorStep, Journal, JournalPorts, JournalReader, JournalStart,
    JournalStatus, KEEP_COMMITS_MS, Lease,
};
pub use limiting::Limiter;
pub use members::{KEEP_MEMBERS_MS, MemberCheck, MemberLimits, Members};
pub use numbering::{IdempotencyClaim, NumberGrant, Numbers};
pub use profiles::ProfileStore;
pub use queues::{Backlog, Deliveries, Delivery, Publisher, Settle, Settlement, Slot, Subscriber};
pub use reactions::{ReactionFilter, Reactions};
pub use reading::{GlobalReader, Lookup, MessagePage, Reader, StoredRequest, Window};
pub use retention::{Retention, Truncation};
pub use search::{
    Digest, Hit, Hits, IndexDocument, IndexEntry, IndexWrite, NewIndex, Position, Rebuild,
    SEARCH_TURN_TIMEOUT, Search, SearchRequest, Sort,
};
pub use store::Store;
pub use upkeep::{Audit, Drift, Explanation, PurgeBatch, PurgeStep, Purged, Upkeep, Watermark};
pub use webhooks::{LeasedWebhook, WebhookClient, WebhookFailure, WebhookRequest, Webhooks};
pub use writing::{Block, BlockRequest, Planner, Sequences, UnusedNumbers, Writer};

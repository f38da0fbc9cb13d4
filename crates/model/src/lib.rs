//! The types of the domain. Values are validated once, when a request is parsed.
//!
//! Code that receives a `Number`, a `Content` or a `Token` does not check it again. Only `clock`
//! reads the clock or draws random bits; elsewhere time and randomness are arguments.

mod changes;
pub mod clock;
pub mod command;
pub mod endpoint;
mod erasure;
pub mod error;
mod event_name;
mod files;
mod fixed_fields;
mod ids;
mod inbox;
pub mod journal;
mod lifetimes;
mod metadata;
mod network;
mod objects;
mod partitions;
mod pools;
pub mod rates;
mod reactions;
mod retention;
pub mod rows;
pub mod search;
mod system_id;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod text;
pub mod user_tokens;
mod users;
mod webhooks;

pub use changes::{
    Change, ChangeKind, ChangedMember, ChangedObject, DeletedObject, EventId, LoggedChange, Signal,
    SignalKind, Subject,
};
pub use erasure::{Erasure, ErasureStatus};
pub use event_name::EventName;
pub use files::{File, FileKey, Files, UploadLimits};
pub use fixed_fields::FixedFields;
pub use ids::{
    AppId, ChatKey, ContentRevs, FieldRevs, Fingerprint, IfMatch, KeyId, MessageKey, Millis,
    Number, Rev, Scope, TenantId, Token, Uid, UserId,
};
pub use inbox::{ChatOrder, ChatPosition, InboxEntry, MessageHead, Unread, UnreadInChat};
pub use lifetimes::Lifetimes;
pub use metadata::Metadata;
pub use network::{AllowedAddresses, Network, bucket_address};
pub use objects::{
    Accepted, Access, Application, Chat, Gap, GapCause, KeyRecord, Message, Page, Quota, State,
    Usage, text_bytes,
};
pub use partitions::Partitions;
pub use pools::PoolKind;
pub use reactions::{Emoji, MessageCounts, Reaction, ReactionKey, ReactionsOfUser};
pub use retention::RetentionDays;
pub use system_id::SystemId;
pub use text::{
    Author, Content, ExternalKey, FileName, IdempotencyKey, Image, InvalidValue, Name, User,
};
pub use users::{Member, MemberEdit, Membership, Profile, ProfileEdit, Profiles, Role};
pub use webhooks::{
    Subscription, SubscriptionEdit, Webhook, WebhookChange, WebhookSecret, WebhookState, WebhookUrl,
};

//! The JSON of the API and of events, with a file for each resource. The server writes these types
//! and `chatctl` reads them.
//!
//! They are separate from the model, so that an internal field cannot leak into a response. Each
//! conversion names every field, so that a new one cannot be forgotten. Every field of a response
//! is present, and a missing value is null. Times are RFC 3339 in UTC with milliseconds.
//!
//! An old client must work with a new server. So reading ignores unknown fields and keeps unknown
//! values of an enum. The doc comments of the responses are the texts of the OpenAPI document.

mod accepted;
mod application;
mod chat;
mod erasure;
mod event;
mod file;
mod gap;
mod inbox;
mod json;
mod key;
mod list;
mod member;
mod message;
mod open_enum;
mod problem;
mod problem_type;
mod profile;
mod reaction;
#[cfg(feature = "schema")]
mod schema;
mod search;
#[cfg(test)]
mod tests;
mod webhook;

pub use accepted::{Accepted, NotYetStored, ProcessingStatus};
pub use application::{
    Application, ApplicationList, ApplicationWithKey, DeletedApplication, PageMeta, Quota,
    RateLimit, Usage,
};
pub use chat::{AdminChat, Chat, DeletedChat, NewChat, TruncatedChat};
pub use erasure::{Erasure, ErasureStatus};
pub use event::{Event, EventPage, event_data, signal_event};
pub use file::File;
pub use gap::{Gap, GapCause};
pub use inbox::{Inbox, InboxEntry, InboxEntryWithUsers, Unread};
pub use json::Json;
pub use key::{Access, Key, NewKey};
pub use list::{Cursor, List};
pub use member::{
    ChangedMember, ChatMember, Member, MemberEdit, NewUserToken, ReadPosition, Role, UserToken,
};
pub use message::{
    AdminMessage, DeletedMessage, Message, MessageEdit, MessageList, MessageStatus,
    MessageWithUsers, NewMessage, Status,
};
pub use open_enum::OpenEnum;
pub use problem::{FieldError, Problem};
pub use problem_type::ProblemType;
pub use profile::{Profile, ProfileEdit, ShortProfile, Users};
pub use reaction::{ChangedReaction, Reaction, ReactionCount, ReactionList, UserReaction};
pub use search::{FoundMessage, SearchResult};
pub use webhook::{
    UnreadMember, UnreadMessage, Webhook, WebhookEdit, WebhookPayload, WebhookPayloadKind,
    WebhookWithSecret,
};

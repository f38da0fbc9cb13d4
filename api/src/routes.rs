//! The handlers, one file per resource. A handler calls `Ops` and builds the response. It contains no business rules.

pub(crate) mod administration;
pub(crate) mod applications;
pub(crate) mod chats;
pub(crate) mod events;
pub(crate) mod members;
pub(crate) mod messages;
pub(crate) mod reads;
pub(crate) mod search;
pub(crate) mod webhooks;

//! The rules of the chat: what a request or a delivery does. This crate knows only the traits in
//! `ports`.
//!
//! Handlers call the methods of `Ops`, which are spread over the files below, one subject each. The
//! functions that a worker calls (`persist`, `journal`, `index`, `counts`, `gaps`) take the ports
//! they need.

mod accept;
mod applications;
mod budget;
mod changes;
mod chats;
pub mod counts;
mod cpu;
pub mod erasure;
mod events;
pub mod expunge;
pub mod files;
pub mod gaps;
mod idempotency;
mod inbox;
pub mod index;
pub mod journal;
mod keyed_chats;
mod keys;
mod known_applications;
pub mod live;
mod maybe_stored;
mod members;
mod messages;
pub mod persist;
mod profiles;
mod quota;
mod reactions;
pub mod reindex;
pub mod removal;
mod requests;
pub mod retention;
mod rights;
mod search;
mod state;
mod take_number;
pub mod webhooks;

pub use applications::{Caller, CreatedApplication, Credential};
pub use changes::{Change, ChangeOptions};
pub use keyed_chats::KeyedChat;
pub use maybe_stored::MaybeStored;
pub use messages::{MessageStatus, Status};
pub use requests::{ChatEdit, MessageEdit, NewChat, NewMessage};
pub use rights::{Action, Actor, Authorship};
pub use search::{FoundMessage, SearchInput, SearchPage};
pub use state::Ops;

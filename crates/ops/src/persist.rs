//! Applies batches of commands to the stored rows. Each command takes effect exactly once, however
//! often it is delivered.
//!
//! `plan` is a pure function and may be called again with newer rows. It applies the commands one
//! after the other to a working copy and returns one final row for each key, so any order and any
//! repetition of the same commands leads to the same rows. There is one exception: of two edits
//! that would together empty a message, the one that is applied last removes nothing. `store`
//! writes the result: it retries after conflicts and bisects a batch that the store refuses.

mod changes;
mod plan;
mod store;
mod writes;

pub use plan::{keys, keys_if_new, plan};
pub use store::{CommandResult, store};

//! The recorded history: the operations of all clients and their results.

use std::fmt;

/// One sequence of numbers: the chats of an application, or the messages of a chat.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Scope {
    /// A unique name of the application, such as its token.
    pub app: String,
    /// `None`: the scope contains the application's chats, and their names are their content.
    pub chat: Option<u64>,
}

/// One request, from the time before it was sent until the time after it was answered or aborted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    pub client: u32,
    pub scope: Scope,
    pub invocation: Invocation,
    /// Nanoseconds of a monotonic clock that all clients share.
    pub invoked_at: u64,
    pub completed_at: u64,
    pub result: OperationResult,
    /// The response or the error, if the result is `Fail` or `Unknown`.
    pub reason: Option<String>,
}

/// Contents (canaries) are unique: no two creates or edits in a history have the same one, except
/// the attempts of one keyed create.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Invocation {
    Create {
        key: Option<String>,
        content: String,
    },
    Edit {
        number: u64,
        content: String,
    },
    Delete {
        number: u64,
    },
    Read {
        number: u64,
    },
    Count,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OperationResult {
    /// A create, edit or delete was accepted.
    Ok {
        number: u64,
        id: String,
        rev: u64,
    },
    /// A read found a row.
    Row {
        number: u64,
        id: String,
        rev: u64,
    },
    /// The object was accepted but is not stored yet. An edit or delete with this result was not
    /// executed.
    Processing,
    Counted(u64),
    /// The request was refused and had no effect.
    Fail {
        status: u16,
    },
    /// The request may have been executed: a timeout, a broken connection, or a response that says
    /// so.
    Unknown,
}

impl Operation {
    /// Whether the operation may have had an effect.
    pub(super) fn may_have_happened(&self) -> bool {
        !matches!(
            self.result,
            OperationResult::Fail { .. } | OperationResult::Processing
        )
    }

    /// Whether the request failed, or may have failed, because of the system and not because of the
    /// client.
    pub fn has_failed(&self) -> bool {
        match self.result {
            OperationResult::Unknown => true,
            OperationResult::Fail { status } => status >= 500,
            _ => false,
        }
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.chat {
            Some(chat) => write!(f, "chat {chat} of {}", self.app),
            None => write!(f, "chats of {}", self.app),
        }
    }
}

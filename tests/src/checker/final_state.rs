//! The final state of a system at rest, as read over HTTP.

use super::Scope;
use std::collections::{BTreeMap, BTreeSet};

/// The final state of every scope.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FinalState {
    pub scopes: BTreeMap<Scope, ScopeState>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScopeState {
    /// All pages of the list, by number.
    pub rows: BTreeMap<u64, Row>,
    /// `messages_count` or `chats_count`.
    pub count: u64,
    pub gaps: Vec<Gap>,
    /// What every accepted number leads to, and the result of a GET of numbers below the highest
    /// that are neither in the list nor in a gap.
    pub resolutions: BTreeMap<u64, Resolution>,
    /// The numbers of all hits when searching for the words of the rows. `None`: the scope cannot
    /// be searched, because it contains chats or was deleted.
    pub search_hits: Option<BTreeSet<u64>>,
    /// The chat or its application was deleted, so none of its rows have to exist.
    pub deleted: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    pub id: String,
    pub content: String,
    pub rev: u64,
}

/// Missing numbers from `from` to `to`, both included.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    pub from: u64,
    pub to: u64,
    pub cause: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Resolution {
    /// 200, with the number and id of the row. For an alias, this number differs from the requested
    /// one.
    Row { number: u64, id: String },
    /// 202.
    Processing,
    /// 410.
    Gone,
    /// 404 with the problem type `never-stored`.
    NeverStored,
    /// Any other 404.
    NotFound,
}

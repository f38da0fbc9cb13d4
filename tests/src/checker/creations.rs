//! Groups requests that belong together: all attempts of a create, and all edits and deletes of one
//! message.

use super::{Invocation, Operation, OperationResult};
use std::collections::{BTreeMap, HashMap};

/// One message that a client wanted to create, in one or more attempts.
pub(super) struct Creation<'a> {
    pub(super) content: &'a str,
    pub(super) attempts: Vec<&'a Operation>,
}

/// A successful response to a create.
pub(super) struct AcceptedCreate<'a> {
    pub(super) number: u64,
    pub(super) id: &'a str,
    pub(super) at: u64,
}

/// Attempts with the same key are one creation.
pub(super) fn creations<'a>(operations: &[&'a Operation]) -> Vec<Creation<'a>> {
    let mut creations: Vec<Creation> = Vec::new();
    let mut by_key: HashMap<&str, usize> = HashMap::new();
    for op in operations {
        let Invocation::Create { key, content } = &op.invocation else {
            continue;
        };
        let next = creations.len();
        let index = key
            .as_deref()
            .map_or(next, |key| *by_key.entry(key).or_insert(next));
        if index == next {
            creations.push(Creation {
                content,
                attempts: Vec::new(),
            });
        }
        creations[index].attempts.push(op);
    }
    creations
}

impl<'a> Creation<'a> {
    pub(super) fn accepted(&self) -> impl Iterator<Item = AcceptedCreate<'a>> {
        self.attempts.iter().filter_map(|op| match &op.result {
            OperationResult::Ok { number, id, .. } => Some(AcceptedCreate {
                number: *number,
                id,
                at: op.completed_at,
            }),
            _ => None,
        })
    }

    pub(super) fn may_exist(&self) -> bool {
        self.attempts.iter().any(|op| op.may_have_happened())
    }

    /// When the first attempt was sent. No number of this creation was given before.
    pub(super) fn invoked_at(&self) -> u64 {
        self.attempts
            .iter()
            .map(|op| op.invoked_at)
            .min()
            .unwrap_or(0)
    }

    pub(super) fn accepted_at(&self) -> Option<u64> {
        self.accepted().map(|accepted| accepted.at).min()
    }
}

/// The edits and deletes that clients requested for one message.
#[derive(Default)]
pub(super) struct Changes<'a> {
    /// The accepted edit with the highest rev.
    pub(super) last_edit: Option<(u64, &'a str)>,
    pub(super) unknown_edits: Vec<&'a str>,
    /// At least one delete was not refused.
    pub(super) may_be_deleted: bool,
    /// The time of the first response that accepted a delete.
    pub(super) deleted_at: Option<u64>,
}

impl<'a> Changes<'a> {
    /// Groups by id, because a message can be edited and deleted through two numbers, one of them
    /// an alias.
    pub(super) fn by_id(
        operations: &[&'a Operation],
        ids: &BTreeMap<u64, &'a str>,
    ) -> HashMap<&'a str, Self> {
        let mut changes: HashMap<&str, Self> = HashMap::new();
        for op in operations.iter().filter(|op| op.may_have_happened()) {
            match &op.invocation {
                Invocation::Edit { number, content } => {
                    let Some(id) = ids.get(number) else { continue };
                    changes.entry(id).or_default().add_edit(op, content);
                }
                Invocation::Delete { number } => {
                    let Some(id) = ids.get(number) else { continue };
                    changes.entry(id).or_default().add_delete(op);
                }
                Invocation::Create { .. } | Invocation::Read { .. } | Invocation::Count => {}
            }
        }
        changes
    }

    fn add_edit(&mut self, op: &Operation, content: &'a str) {
        match op.result {
            OperationResult::Ok { rev, .. } => {
                self.last_edit = self.last_edit.max(Some((rev, content)))
            }
            _ => self.unknown_edits.push(content),
        }
    }

    fn add_delete(&mut self, op: &Operation) {
        self.may_be_deleted = true;
        if matches!(op.result, OperationResult::Ok { .. }) {
            let first = self
                .deleted_at
                .map_or(op.completed_at, |at| at.min(op.completed_at));
            self.deleted_at = Some(first);
        }
    }
}

//! Decides which changes of a plan are written to the logs of their applications.
//!
//! Readers do not see a row without a uid, so it is not logged. The change that gives a row its uid
//! is logged as the create, whatever came before it.

use model::rows::{ExistingRows, Plan};
use model::{AppId, Change, ChangeKind, ChangedMember, ChatKey, MessageKey, State, Subject, Uid};
use std::collections::BTreeMap;

/// The changes of each application: those of chats, of members, of messages and of reactions.
pub(super) fn changes_to_log(existing: &ExistingRows, plan: &Plan) -> BTreeMap<AppId, Vec<Change>> {
    let mut chats: BTreeMap<ChatKey, ChangeKind> = BTreeMap::new();
    for row in plan.new_chats.iter().chain(&plan.changed_chats) {
        let old = existing.chats.get(&row.key);
        let old = old.map(|old| (old.uid, old.state));
        chats.extend(kind(old, (row.uid, row.state)).map(|kind| (row.key, kind)));
    }
    let mut messages: BTreeMap<MessageKey, ChangeKind> = BTreeMap::new();
    let mut alias_targets = Vec::new();
    for row in plan.new_messages.iter().chain(&plan.changed_messages) {
        let old = existing.messages.get(&row.key);
        let old = old.map(|old| (old.uid, old.state));
        messages.extend(kind(old, (row.uid, row.state)).map(|kind| (row.key, kind)));
        alias_targets.extend(row.alias_of.map(|number| row.key.chat.message(number)));
    }
    // The sender of a retried create knows only the second number. It recognizes the message by its
    // uid.
    for target in alias_targets {
        messages.entry(target).or_insert(ChangeKind::Edited);
    }
    let mut changes: BTreeMap<AppId, Vec<Change>> = BTreeMap::new();
    for (key, kind) in chats {
        changes.entry(key.app).or_default().push(Change {
            kind,
            chat: key.number,
            subject: Subject::Chat,
        });
    }
    for (chat, member) in &plan.new_members {
        changes.entry(chat.app).or_default().push(Change {
            kind: ChangeKind::Created,
            chat: chat.number,
            subject: Subject::Member(ChangedMember {
                user: member.user.clone(),
                role: member.role,
                muted: member.muted,
                is_private: false,
            }),
        });
    }
    for (key, kind) in messages {
        changes.entry(key.chat.app).or_default().push(Change {
            kind,
            chat: key.chat.number,
            subject: Subject::Message(key.number),
        });
    }
    for (key, row) in plan.new_reactions.iter().chain(&plan.changed_reactions) {
        let old = existing
            .reactions
            .get(key)
            .map_or(State::Deleted, |old| old.state());
        let kind = match (old, row.state()) {
            (State::Deleted, State::Live) => ChangeKind::Created,
            (State::Live, State::Deleted) => ChangeKind::Deleted,
            _ => continue,
        };
        let (MessageKey { chat, number }, reaction) = key.clone();
        changes.entry(chat.app).or_default().push(Change {
            kind,
            chat: chat.number,
            subject: Subject::Reaction(number, reaction),
        });
    }
    changes
}

/// `None` if readers see no difference.
fn kind(old: Option<(Option<Uid>, State)>, new: (Option<Uid>, State)) -> Option<ChangeKind> {
    let (Some(_), new_state) = new else {
        return None;
    };
    let Some((Some(_), old_state)) = old else {
        return Some(ChangeKind::Created);
    };
    match (old_state, new_state) {
        (State::Live, State::Live) => Some(ChangeKind::Edited),
        (State::Live, State::Deleted) => Some(ChangeKind::Deleted),
        (State::Deleted, _) => None,
    }
}

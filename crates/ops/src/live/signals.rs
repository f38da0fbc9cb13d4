//! The signals of an application in one interval, arranged so that a reader finds its own without
//! looking at all of them.

use model::{Membership, Number, Signal, SignalKind, User};
use std::collections::HashMap;
use std::mem::discriminant;

/// No client shows more users who are typing, and each of them costs an event for every member.
const MAX_TYPING: usize = 3;

#[derive(Debug, Default)]
pub(super) struct Signals {
    by_chat: HashMap<Number, Vec<Signal>>,
    private: HashMap<User, Vec<Signal>>,
}

impl Signals {
    pub(super) fn is_empty(&self) -> bool {
        self.by_chat.is_empty() && self.private.is_empty()
    }

    /// Keeps the highest signal of each kind from each user in each chat.
    pub(super) fn add(&mut self, new: Signal) {
        let kept = if new.is_private {
            self.private.entry(new.user.clone()).or_default()
        } else {
            self.by_chat.entry(new.chat).or_default()
        };
        let is_typing = |signal: &&Signal| signal.kind == SignalKind::Typing;
        let is_same = |old: &&mut Signal| {
            (old.chat, &old.user, discriminant(&old.kind))
                == (new.chat, &new.user, discriminant(&new.kind))
        };
        if let Some(old) = kept.iter_mut().find(is_same) {
            old.kind = old.kind.max(new.kind);
        } else if !is_typing(&&new) || kept.iter().filter(is_typing).count() < MAX_TYPING {
            kept.push(new);
        }
    }

    pub(super) fn for_application(&self) -> Vec<Signal> {
        self.by_chat.values().flatten().cloned().collect()
    }

    /// For a user who is a member of the chats that are the keys of `chats`.
    pub(super) fn for_user(&self, user: &User, chats: &HashMap<Number, Membership>) -> Vec<Signal> {
        let mut found: Vec<&Signal> = if chats.len() < self.by_chat.len() {
            chats
                .keys()
                .filter_map(|chat| self.by_chat.get(chat))
                .flatten()
                .collect()
        } else {
            let own = self
                .by_chat
                .iter()
                .filter(|(chat, _)| chats.contains_key(chat));
            own.flat_map(|(_, signals)| signals).collect()
        };
        found.retain(|signal| signal.user == *user || chats[&signal.chat].sees_members());
        let private = self.private.get(user).into_iter().flatten();
        found.extend(private.filter(|signal| chats.contains_key(&signal.chat)));
        found.into_iter().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::AppId;

    #[test]
    fn a_chat_hears_of_only_a_few_users_who_type_at_once() {
        let mut signals = Signals::default();
        for (chat, user) in [(1, "a"), (1, "a"), (1, "b"), (1, "c"), (1, "d"), (2, "e")] {
            signals.add(Signal {
                app: AppId::from_stored(1),
                chat: Number::new(chat).unwrap(),
                user: User::parse(user).unwrap(),
                kind: SignalKind::Typing,
                is_private: false,
            });
        }
        let users = signals
            .for_application()
            .into_iter()
            .map(|it| String::from(it.user));
        let mut users: Vec<_> = users.collect();
        users.sort();
        assert_eq!(users, ["a", "b", "c", "e"]);
    }
}

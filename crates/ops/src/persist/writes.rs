//! Compares the final rows of a batch with the existing ones: which are new or changed, and what
//! follows from that for counts, activity, replies and the log.

use super::changes::changes_to_log;
use model::rows::{
    Activity, ChatRow, Count, CountKey, ExistingRows, LedgerEntry, MessageRow, Plan, ReactionRow,
};
use model::{
    ChatKey, Emoji, Member, MessageKey, Millis, ReactionKey, RetentionDays, Rev, Role, State, User,
};
use std::collections::BTreeMap;

pub(super) struct Writes<'a> {
    before: &'a ExistingRows,
    plan: Plan,
    counts: BTreeMap<CountKey, Count>,
}

impl<'a> Writes<'a> {
    pub(super) fn new(before: &'a ExistingRows, plan: Plan) -> Self {
        Self {
            before,
            plan,
            counts: BTreeMap::new(),
        }
    }

    pub(super) fn add_chat(&mut self, row: ChatRow) {
        let old = self.before.chats.get(&row.key);
        self.count(
            CountKey::ChatsOf(row.key.app),
            row.count() - old.map(ChatRow::count).unwrap_or_default(),
        );
        if row.is_live() && old.is_none_or(|old| old.uid.is_none()) {
            self.add_activity(row.key, 0, row.created_at);
            self.plan
                .truncations
                .insert(row.key, RetentionDays::MIN.after(row.created_at));
        }
        if row.retention_rev != old.map_or(Rev::CREATED, |old| old.retention_rev) {
            self.plan.truncations.insert(row.key, row.updated_at);
        }
        match old {
            None => self.plan.new_chats.push(row),
            Some(old) if *old != row => self.plan.changed_chats.push(row),
            Some(_) => {}
        }
    }

    pub(super) fn add_member(&mut self, (chat, user): (ChatKey, User), role: Role) {
        self.count(
            CountKey::MessagesOf(chat),
            Count::of_bytes(Member::text_bytes(&user)),
        );
        let member = Member {
            user,
            role,
            read_through: 0,
            muted: false,
        };
        self.plan.new_members.push((chat, member));
    }

    pub(super) fn add_message(&mut self, row: MessageRow) {
        let (old, chat) = (self.before.messages.get(&row.key), row.key.chat);
        self.count(
            CountKey::MessagesOf(chat),
            row.count() - old.map(MessageRow::count).unwrap_or_default(),
        );
        if row.uid.is_some() && old.is_none_or(|old| old.uid.is_none()) {
            self.add_activity(chat, row.key.number.get(), row.created_at);
            self.plan
                .with_files
                .extend(row.fixed.files.is_some().then(|| row.clone()));
        }
        match (old.and_then(MessageRow::reply), row.reply()) {
            (None, Some(reply)) => {
                self.plan.new_replies.push(reply);
                self.count_in_message(reply.to, None, 1);
            }
            (Some(reply), None) => {
                self.plan.deleted_replies.push(reply);
                self.count_in_message(reply.to, None, -1);
            }
            _ => {}
        }
        match old {
            None => self.plan.new_messages.push(row),
            Some(old) if *old != row => self.plan.changed_messages.push(row),
            Some(_) => {}
        }
    }

    pub(super) fn add_reaction(&mut self, key: ReactionKey, row: ReactionRow) {
        let (old, (message, reaction)) = (self.before.reactions.get(&key), &key);
        let live = |row: &ReactionRow| i64::from(row.state() == State::Live);
        let added = live(&row) - old.map_or(0, live);
        if added != 0 {
            let bytes = added * Count::of_bytes(reaction.text_bytes()).bytes;
            self.count(CountKey::MessagesOf(message.chat), Count { n: 0, bytes });
            self.count_in_message(*message, Some(reaction.emoji.clone()), added);
        }
        match old {
            None => self.plan.new_reactions.push((key, row)),
            Some(_) => self.plan.changed_reactions.push((key, row)),
        }
    }

    pub(super) fn into_plan(mut self) -> Plan {
        self.counts.retain(|_, change| *change != Count::default());
        let entry = |(counted, change)| LedgerEntry { counted, change };
        Plan {
            ledger: self.counts.into_iter().map(entry).collect(),
            changes: changes_to_log(self.before, &self.plan),
            ..self.plan
        }
    }

    fn count(&mut self, counted: CountKey, change: Count) {
        *self.counts.entry(counted).or_default() += change;
    }

    fn count_in_message(&mut self, message: MessageKey, emoji: Option<Emoji>, change: i64) {
        *self
            .plan
            .message_counts
            .entry((message, emoji))
            .or_default() += change;
    }

    fn add_activity(&mut self, chat: ChatKey, last_number: u64, active_at: Millis) {
        let new = Activity {
            last_number,
            active_at,
        };
        let activity = self.plan.activity.entry(chat).or_insert(new);
        *activity = activity.merged(new);
    }
}

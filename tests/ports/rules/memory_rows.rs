//! A `Writer` in memory, for tests of `ops::persist` without a database. It panics if a plan does
//! not fit the rows, and can simulate failures.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use async_trait::async_trait;
use model::error::{Error, Result};
use model::rows::{
    ChatRow, Count, CountKey, ExistingRows, Keys, LedgerEntry, MessageRow, Plan, RowToIndex,
};
use model::{Author, ChatKey, Content, MessageKey, Metadata, Name, Rev, State, Uid};
use ports::{Planner, Writer};
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Mutex;

/// A message content that `MemoryRows` refuses.
pub(crate) const REFUSED_CONTENT: &str = "refused";

/// The outcome of one call of `apply`.
pub(crate) enum ApplyOutcome {
    Normal,
    Fails(Error),
    /// Commits, but returns `OutcomeUnknown`.
    CommitsWithoutReply,
}

#[derive(Default)]
pub(crate) struct MemoryRows {
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    rows: ExistingRows,
    counts: HashMap<CountKey, Count>,
    outcomes: VecDeque<ApplyOutcome>,
    transactions: usize,
}

impl MemoryRows {
    pub(crate) fn with_application(app: model::AppId) -> Self {
        let rows = Self::default();
        rows.inner
            .lock()
            .unwrap()
            .rows
            .apps
            .insert(app, State::Live);
        rows
    }

    /// Sets the outcomes of the next transactions. All later ones are `Normal`.
    pub(crate) fn with_outcomes(self, outcomes: impl IntoIterator<Item = ApplyOutcome>) -> Self {
        self.inner.lock().unwrap().outcomes.extend(outcomes);
        self
    }

    pub(crate) fn transactions(&self) -> usize {
        self.inner.lock().unwrap().transactions
    }

    pub(crate) fn chats(&self) -> BTreeMap<ChatKey, ChatRow> {
        let inner = self.inner.lock().unwrap();
        inner.rows.chats.clone().into_iter().collect()
    }

    pub(crate) fn messages(&self) -> BTreeMap<MessageKey, MessageRow> {
        let inner = self.inner.lock().unwrap();
        inner.rows.messages.clone().into_iter().collect()
    }

    /// The conditions that were checked, and whether they held.
    pub(crate) fn preconditions(&self) -> HashMap<(ChatKey, Rev), bool> {
        self.inner.lock().unwrap().rows.preconditions.clone()
    }

    pub(crate) fn count(&self, counted: CountKey) -> Count {
        let inner = self.inner.lock().unwrap();
        inner.counts.get(&counted).copied().unwrap_or_default()
    }

    /// Whether every count equals the live rows it counts, and their bytes.
    pub(crate) fn counts_are_exact(&self) -> bool {
        let inner = self.inner.lock().unwrap();
        let length = |text: Option<&str>| i64::try_from(text.map_or(0, str::len)).unwrap();
        let mut counted: HashMap<CountKey, Count> = HashMap::new();
        for row in inner.rows.chats.values().filter(|row| row.is_live()) {
            let name = row.name.as_ref().map(Name::as_str);
            let metadata = row.metadata.as_ref().map(Metadata::as_str);
            *counted.entry(CountKey::ChatsOf(row.key.app)).or_default() += Count {
                n: 1,
                bytes: length(name) + length(metadata),
            };
        }
        for row in inner.rows.messages.values().filter(|row| row.is_live()) {
            let content = row.content.as_ref().map(Content::as_str);
            let author = row.fixed.author.as_ref().map(Author::as_str);
            let metadata = row.metadata.as_ref().map(Metadata::as_str);
            let key = CountKey::MessagesOf(row.key.chat);
            *counted.entry(key).or_default() += Count {
                n: 1,
                bytes: length(content) + length(author) + length(metadata),
            };
        }
        let mut recorded = inner.counts.clone();
        recorded.retain(|_, count| *count != Count::default());
        recorded == counted
    }
}

impl Inner {
    /// Reads exactly the rows that these keys name, as a store does.
    fn read(&self, keys: &Keys) -> ExistingRows {
        let ExistingRows {
            apps,
            chats,
            members: _,
            parents: _,
            messages,
            reactions: _,
            renumbered: _,
            erased: _,
            preconditions,
        } = &self.rows;
        let mut existing = ExistingRows::default();
        let named = |key: &MessageKey, row: &MessageRow| {
            keys.messages.contains(key)
                || row
                    .uid
                    .is_some_and(|uid| keys.uids.contains(&(key.chat.app, uid)))
        };
        for (key, row) in messages.iter().filter(|(key, row)| named(key, row)) {
            existing.messages.insert(*key, row.clone());
            if let Some(number) = row.alias_of {
                let target = key.chat.message(number);
                existing.messages.insert(target, messages[&target].clone());
            }
        }
        existing.apps = apps.clone();
        existing.apps.retain(|app, _| keys.apps.contains(app));
        existing.chats = chats.clone();
        existing.chats.retain(|chat, _| keys.chats.contains(chat));
        let parents = keys.parents.iter().copied();
        existing.parents = parents
            .filter_map(|chat| Some((chat, chats.get(&chat)?.truncated_through)))
            .collect();
        existing.preconditions = preconditions.clone();
        existing
            .preconditions
            .retain(|key, _| keys.preconditions.contains(key));
        existing
    }

    /// Whether the number of a new row, or the uid of a row, belongs to another row.
    fn has_conflict(&self, plan: &Plan) -> bool {
        let messages = &self.rows.messages;
        let uids: HashMap<Uid, MessageKey> = messages
            .values()
            .filter_map(|row| Some((row.uid?, row.key)))
            .collect();
        let has_stored_uid = |row: &MessageRow| {
            let stored = row.uid.and_then(|uid| uids.get(&uid));
            stored.is_some_and(|key| *key != row.key)
        };
        let mut written = plan.new_messages.iter().chain(&plan.changed_messages);
        let mut new = plan.new_messages.iter();
        new.any(|row| messages.contains_key(&row.key)) || written.any(has_stored_uid)
    }

    fn write(&mut self, plan: &Plan) {
        for row in &plan.new_chats {
            let old = self.rows.chats.insert(row.key, row.clone());
            assert_eq!(old, None, "a new chat already exists");
        }
        for row in &plan.changed_chats {
            let old = self.rows.chats.insert(row.key, row.clone());
            assert!(
                old.is_some_and(|old| old != *row),
                "a changed row must differ from the old one"
            );
        }
        for row in &plan.new_messages {
            let old = self.rows.messages.insert(row.key, row.clone());
            assert_eq!(old, None, "a new message already exists");
        }
        for row in &plan.changed_messages {
            let old = self.rows.messages.insert(row.key, row.clone());
            assert!(
                old.is_some_and(|old| old != *row),
                "a changed row must differ from the old one"
            );
        }
        let changed = plan.new_messages.iter().chain(&plan.changed_messages);
        for alias in changed.clone().filter(|row| row.alias_of.is_some()) {
            let target = alias.key.chat.message(alias.alias_of.unwrap());
            let target = self.rows.messages.get(&target);
            assert!(
                target.is_some_and(|row| row.uid.is_some()),
                "the alias has no target"
            );
            assert_eq!(alias.uid, None, "the alias is also a message");
        }
        for precondition in &plan.preconditions {
            let key = (precondition.chat, precondition.rev);
            let checked = self.rows.preconditions.insert(key, precondition.held);
            assert_eq!(checked, None, "a condition is checked only once");
        }
        for LedgerEntry { counted, change } in &plan.ledger {
            *self.counts.entry(*counted).or_default() += *change;
        }
        let created = changed.filter(|row| row.uid.is_some());
        assert!(
            created
                .clone()
                .all(|row| plan.index.contains(&RowToIndex::of(row)))
        );
        let is_row = |key| {
            self.rows
                .messages
                .get(key)
                .is_some_and(|row| row.uid.is_some())
        };
        assert!(
            plan.index.iter().map(|row| &row.key).all(is_row),
            "only created rows are indexed"
        );
    }
}

#[async_trait]
impl Writer for MemoryRows {
    async fn apply(&self, keys: &Keys, plan: &Planner<'_>) -> Result<Plan> {
        let mut inner = self.inner.lock().unwrap();
        inner.transactions += 1;
        let plan = plan(&inner.read(keys));
        let is_refused = |row: &MessageRow| {
            row.content
                .as_ref()
                .is_some_and(|content| content.as_str() == REFUSED_CONTENT)
        };
        match inner.outcomes.pop_front() {
            Some(ApplyOutcome::Fails(error)) => return Err(error),
            Some(ApplyOutcome::CommitsWithoutReply) => {
                inner.write(&plan);
                return Err(Error::OutcomeUnknown {
                    number: None,
                    uid: None,
                });
            }
            Some(ApplyOutcome::Normal) | None => {}
        }
        if plan.new_messages.iter().any(is_refused) {
            return Err(Error::Refused("the content is refused".into()));
        }
        if inner.has_conflict(&plan) {
            return Err(Error::Conflict);
        }
        inner.write(&plan);
        Ok(plan)
    }
}

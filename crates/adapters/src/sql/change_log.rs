//! `ChangeLog`: reads the log that `changes.rs` writes, and the chats and messages that it names.

use super::SqlStore;
use super::change_items::decode_items;
use super::decode::{ColumnReader, damaged, prefixed};
use super::list::{ListQuery, skip_damaged};
use super::reader::chat_columns;
use super::rows::MESSAGE_COLUMNS;
use super::statement::{any_of, placeholders, select_chunks};
use async_trait::async_trait;
use model::error::Result;
use model::{
    AppId, Change, ChangedObject, ChatKey, DeletedObject, EventId, LoggedChange, MessageKey,
    Millis, State, Subject,
};
use ports::{ChangeLog, ChangedObjects};
use std::collections::{BTreeSet, HashMap};

/// The changes of one transaction.
struct Entry {
    first: u64,
    last: u64,
    mark: u32,
    noted_at: Millis,
    changes: Vec<Change>,
}

impl Entry {
    fn read(row: &mut ColumnReader<'_>) -> Result<Self> {
        let first = row.count()?;
        let EventId {
            position: last,
            mark,
        } = row.event_id()?;
        let noted_at = row.millis()?;
        let items: String = row.get()?;
        let changes = decode_items(&items).ok_or_else(|| damaged("the items of a change"))?;
        if first + changes.len() as u64 != last + 1 {
            return Err(damaged("the number of changes in an entry of the log"));
        }
        Ok(Self {
            first,
            last,
            mark,
            noted_at,
            changes,
        })
    }

    fn logged_changes(self) -> impl Iterator<Item = LoggedChange> {
        let Self { mark, noted_at, .. } = self;
        (self.first..)
            .zip(self.changes)
            .map(move |(position, change)| LoggedChange {
                id: EventId { position, mark },
                change,
                noted_at,
            })
    }
}

/// Whether `entries` begins with the change `id`, or with the first of all if `id` is the start.
fn begins_with(entries: &[Entry], id: EventId) -> bool {
    match (entries.first(), id) {
        (None, EventId::START) => true,
        (None, _) => false,
        (Some(entry), EventId::START) => entry.first == 1,
        (Some(entry), _) => {
            (entry.first..=entry.last).contains(&id.position) && entry.mark == id.mark
        }
    }
}

#[async_trait]
impl ChangeLog for SqlStore {
    async fn last_change(&self, app: AppId) -> Result<EventId> {
        let sql = "SELECT last, mark FROM changes WHERE app_id = ? ORDER BY last DESC LIMIT 1";
        let row = self.fetch_optional(sql, app).await?;
        row.map_or(Ok(EventId::START), |row| {
            ColumnReader::over(&row).event_id()
        })
    }

    async fn last_changes(&self, apps: &[AppId]) -> Result<HashMap<AppId, EventId>> {
        let mut last_changes: HashMap<_, _> =
            apps.iter().map(|app| (*app, EventId::START)).collect();
        for apps in select_chunks(apps.iter().copied()) {
            let sql = format!(
                "SELECT a.app_id, a.state, COALESCE(c.last, 0), COALESCE(c.mark, 0) FROM applications a \
                 LEFT JOIN feeds f ON f.app_id = a.app_id \
                 LEFT JOIN changes c ON c.app_id = f.app_id AND c.last = f.last \
                 WHERE a.app_id IN ({})",
                placeholders(apps.len())
            );
            let rows = self.fetch_all(sql, &apps).await?;
            for row in &rows {
                let mut row = ColumnReader::over(row);
                let app = row.app()?;
                match row.state()? {
                    State::Live => last_changes.insert(app, row.event_id()?),
                    State::Deleted => last_changes.remove(&app),
                };
            }
        }
        Ok(last_changes)
    }

    async fn changes_after(
        &self,
        app: AppId,
        id: EventId,
        limit: usize,
    ) -> Result<Option<Vec<LoggedChange>>> {
        // The first row has the change `id` itself, and the last one that `limit` changes after it.
        // Rows can have many.
        let sql = "SELECT first, last, mark, noted_at, items FROM changes WHERE app_id = ? AND last >= ? \
                   AND last <= COALESCE((SELECT MIN(last) FROM changes WHERE app_id = ? AND last >= ?), ?) \
                   ORDER BY last LIMIT ?";
        let end = id.position.saturating_add(limit as u64);
        let rows = self
            .fetch_all(
                sql,
                (app, id.position, app, end, i64::MAX, limit as u64 + 1),
            )
            .await?;
        // Readers of a log with a damaged entry start again after it.
        let entries: Option<Vec<Entry>> = rows
            .iter()
            .map(|row| skip_damaged(&app, Entry::read(&mut ColumnReader::over(row))))
            .collect::<Result<_>>()?;
        let Some(entries) = entries.filter(|entries| begins_with(entries, id)) else {
            return Ok(None);
        };
        let changes = entries.into_iter().flat_map(Entry::logged_changes);
        let following = changes.filter(|change| change.id.position > id.position);
        Ok(Some(following.take(limit).collect()))
    }

    async fn changed_objects(&self, app: AppId, changes: &[Change]) -> Result<ChangedObjects> {
        let (mut chats, mut messages) = (BTreeSet::new(), BTreeSet::new());
        let (mut users, mut reactions) = (BTreeSet::new(), BTreeSet::new());
        for change in changes {
            let chat = app.chat(change.chat);
            match &change.subject {
                Subject::Chat => chats.insert(chat),
                Subject::Truncation(_) => false,
                Subject::Message(number) => messages.insert(chat.message(*number)),
                Subject::Member(member) => users.insert(member.user.clone()),
                Subject::Reaction(number, it) => {
                    reactions.insert((chat.message(*number), it.emoji.clone()))
                }
            };
        }
        let mut objects = self.changed_chats(chats).await?;
        let messages: Vec<MessageKey> = messages.into_iter().collect();
        let join = self.backend.dialect.join_in_order;
        let sql = format!(
            "SELECT {}, c.state, a.state FROM messages m \
             {join} chats c ON c.app_id = m.app_id AND c.number = m.chat_number \
             {join} applications a ON a.app_id = m.app_id WHERE m.uid IS NOT NULL",
            prefixed("m", &MESSAGE_COLUMNS)
        );
        objects.extend(
            self.messages_with_keys(&sql, &messages, changed_message)
                .await?,
        );
        let live = objects.iter_mut().filter_map(|object| match object {
            ChangedObject::Message(message) => Some(message),
            _ => None,
        });
        let live = live.collect();
        self.fill_counts(app, live).await?;
        users.extend(objects.iter().filter_map(ChangedObject::shown_user));
        let profiles = self.read_profiles(app, &users).await?;
        let reaction_counts = self.reaction_counts(&reactions).await?;
        Ok(ChangedObjects {
            objects,
            profiles,
            reaction_counts,
        })
    }
}

fn changed_message(row: &mut ColumnReader<'_>) -> Result<ChangedObject> {
    let message = row.message_row()?;
    let chat = row.state_of_chat()?;
    let deleted = DeletedObject {
        chat: message.key.chat.number,
        message: Some(message.key.number),
        uid: message.uid.ok_or_else(|| damaged("a row without a uid"))?,
        rev: message.rev,
    };
    let live = message.into_live().filter(|_| chat == State::Live);
    Ok(live.map_or(ChangedObject::Deleted(deleted), ChangedObject::Message))
}

fn changed_chat(row: &mut ColumnReader<'_>) -> Result<ChangedObject> {
    let chat = row.chat_row()?;
    let (totals, application) = (row.chat_totals()?, row.state()?);
    let deleted = DeletedObject {
        chat: chat.key.number,
        message: None,
        uid: chat.uid.ok_or_else(|| damaged("a row without a uid"))?,
        rev: chat.rev,
    };
    let live = chat
        .into_live(totals)
        .filter(|_| application == State::Live);
    Ok(live.map_or(ChangedObject::Deleted(deleted), ChangedObject::Chat))
}

impl SqlStore {
    async fn changed_chats(&self, chats: BTreeSet<ChatKey>) -> Result<Vec<ChangedObject>> {
        let columns = format!("{}, a.state", chat_columns());
        let list = ListQuery {
            keys: "c.app_id, c.number",
            columns: &columns,
            key: |row| row.chat_key(),
            row: changed_chat,
        };
        let mut objects = Vec::with_capacity(chats.len());
        for chunk in select_chunks(chats) {
            let from = format!(
                "FROM chats c {} applications a ON a.app_id = c.app_id WHERE c.uid IS NOT NULL AND ({}) LIMIT {}",
                self.backend.dialect.join_in_order,
                any_of("c.app_id = ? AND c.number = ?", chunk.len()),
                chunk.len()
            );
            let rows = self.list(&list, &from, &chunk).await?;
            objects.extend(rows.into_iter().filter_map(|(_, object)| object));
        }
        Ok(objects)
    }
}

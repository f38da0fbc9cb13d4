//! Events: changes from the log, each with the object as readers see it now.

use model::error::Result;
use model::{AppId, Change, ChangeKind, ChangedObject, EventId, LoggedChange, Millis, Number};
use ports::ChangeLog;
use std::collections::HashMap;
use std::sync::{Arc, OnceLock};
use wire::{Json, event_data, event_name};

/// A change that a reader is told about.
#[derive(Clone, Debug)]
pub struct Event {
    pub id: EventId,
    /// `Deleted` if the object is deleted by now, whatever this change was.
    pub kind: ChangeKind,
    pub object: Arc<EventObject>,
}

/// An object that changed, shared by all events and readers.
#[derive(Debug)]
pub struct EventObject {
    pub object: ChangedObject,
    json: OnceLock<Json>,
}

impl Event {
    pub(super) fn new(id: EventId, kind: ChangeKind, object: Arc<EventObject>) -> Self {
        let kind = match object.object {
            ChangedObject::Deleted(_) => ChangeKind::Deleted,
            ChangedObject::Chat(_) | ChangedObject::Message(_) | ChangedObject::Member { .. } => {
                kind
            }
        };
        Self { id, kind, object }
    }

    /// Like `message.created`.
    pub fn name(&self) -> &'static str {
        event_name(self.kind, &self.object.object)
    }

    /// The JSON of the object. It is rendered once for all events and readers.
    pub fn data(&self) -> &Json {
        let EventObject { object, json } = &*self.object;
        json.get_or_init(|| event_data(object))
    }

    /// About how much memory the event needs, in bytes.
    pub(super) fn size(&self) -> usize {
        let (text, metadata) = match &self.object.object {
            ChangedObject::Message(message) => (message.content.as_str().len(), &message.metadata),
            ChangedObject::Chat(chat) => (0, &chat.metadata),
            ChangedObject::Deleted(_) | ChangedObject::Member { .. } => (0, &None),
        };
        let metadata = metadata
            .as_ref()
            .map_or(0, |metadata| metadata.as_str().len());
        // Once as an object, and once as JSON.
        1_000 + 2 * (text + metadata)
    }
}

impl From<&Event> for wire::Event {
    fn from(event: &Event) -> Self {
        Self {
            id: event.id.to_string(),
            event: event.name().to_owned(),
            data: event.data().clone(),
        }
    }
}

impl EventObject {
    pub(super) fn new(object: ChangedObject) -> Arc<Self> {
        Arc::new(Self {
            object,
            json: OnceLock::new(),
        })
    }
}

/// Events that follow each other in the log.
#[derive(Clone, Debug)]
pub(super) struct Events {
    pub(super) events: Vec<Event>,
    /// The change up to which nothing is missing.
    pub(super) last: EventId,
}

/// A reader gets at most this many events at once.
pub(super) const MAX_EVENTS: usize = 100;
/// A stream or poll gets about this many bytes at once, so that one that is suspended holds little
/// memory.
pub(super) const MAX_READER_BYTES: usize = 64 * 1024;

impl Events {
    /// As many of `events` as one reader gets at once: about `max_bytes`, unless a single one is
    /// larger. Nothing is missing in all of them up to the change `last`.
    pub(super) fn fitting(
        events: impl Iterator<Item = Event>,
        last: EventId,
        max_bytes: usize,
    ) -> Self {
        let (mut taken, mut bytes) = (Vec::new(), 0);
        for event in events {
            bytes += event.size();
            if taken.len() == MAX_EVENTS || !taken.is_empty() && bytes > max_bytes {
                let last = taken.last().map_or(last, |event: &Event| event.id);
                return Self {
                    events: taken,
                    last,
                };
            }
            taken.push(event);
        }
        Self {
            events: taken,
            last,
        }
    }
}

/// Reads up to `limit` changes after `id`, and when the first of them was written. `None`: the
/// change `id` is not in the log.
pub(super) async fn read(
    log: &dyn ChangeLog,
    app: AppId,
    id: EventId,
    limit: usize,
) -> Result<Option<(Events, Option<Millis>)>> {
    let Some(logged) = log.changes_after(app, id, limit).await? else {
        return Ok(None);
    };
    let last = logged.last().map_or(id, |logged| logged.id);
    let written = logged.first().map(|logged| logged.noted_at);
    let events = read_objects(log, app, logged).await?;
    Ok(events.map(|events| (Events { events, last }, written)))
}

/// The events of these changes. `None`: the database has lost them since they were read.
pub(super) async fn read_objects(
    log: &dyn ChangeLog,
    app: AppId,
    logged: Vec<LoggedChange>,
) -> Result<Option<Vec<Event>>> {
    let Some(last) = logged.last().map(|logged| logged.id) else {
        return Ok(Some(Vec::new()));
    };
    let changes: Vec<Change> = logged.iter().map(|logged| logged.change.clone()).collect();
    let objects = log.changed_objects(app, &changes).await?;
    let objects: HashMap<(Number, Option<Number>), Arc<EventObject>> = objects
        .into_iter()
        .filter_map(|object| Some((object.numbers()?, EventObject::new(object))))
        .collect();
    // A damaged row is missing among the objects. Its events are left out.
    let events = logged.into_iter().filter_map(|logged| {
        let Change {
            kind,
            chat,
            message,
            user,
        } = logged.change;
        let object = match user {
            Some(user) => EventObject::new(ChangedObject::Member { chat, user }),
            None => Arc::clone(objects.get(&(chat, message))?),
        };
        Some(Event::new(logged.id, kind, object))
    });
    let events: Vec<Event> = events.collect();
    if events.len() < changes.len() && log.changes_after(app, last, 1).await?.is_none() {
        return Ok(None);
    }
    Ok(Some(events))
}

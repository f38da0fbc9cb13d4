//! Events: changes from the log, each with the object as readers see it now.

use model::error::Result;
use model::{
    AppId, Change, ChangeKind, ChangedObject, EventId, EventName, LoggedChange, Millis, Number,
    Profiles, Subject,
};
use ports::{ChangeLog, ChangedObjects};
use std::collections::HashMap;
use std::sync::{Arc, OnceLock};
use wire::{Json, Users, event_data};

/// A change that a reader is told about.
#[derive(Clone, Debug)]
pub struct Event {
    pub id: EventId,
    /// `Deleted` if the object is deleted by now, whatever this change was.
    pub kind: ChangeKind,
    pub object: Arc<EventObject>,
    /// Without what this reader may not know about another user.
    pub(super) is_masked: bool,
}

/// An object that changed, shared by all events and readers.
#[derive(Debug)]
pub struct EventObject {
    pub object: ChangedObject,
    /// The profile of `ChangedObject::shown_user`.
    users: Users,
    /// Whole, and masked.
    json: [OnceLock<Json>; 2],
}

impl Event {
    pub(super) fn new(id: EventId, kind: ChangeKind, object: Arc<EventObject>) -> Self {
        let kind = match object.object {
            ChangedObject::Deleted(_) => ChangeKind::Deleted,
            _ => kind,
        };
        Self {
            id,
            kind,
            object,
            is_masked: false,
        }
    }

    /// Like `message.created`.
    pub fn name(&self) -> &'static str {
        EventName::of_object(self.kind, &self.object.object).as_str()
    }

    /// The JSON of the object. It is rendered once for all events and readers.
    pub fn data(&self) -> &Json {
        let EventObject {
            object,
            users,
            json,
        } = &*self.object;
        let render = || event_data(self.kind, object, users.clone(), self.is_masked);
        json[usize::from(self.is_masked)].get_or_init(render)
    }

    /// About how much memory the event needs, in bytes.
    pub(super) fn size(&self) -> usize {
        // Once as an object, and once as JSON, which can be six times as long as the text.
        1_000 + 2 * self.data().as_str().len()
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
    pub(super) fn new(object: ChangedObject, profiles: &Profiles) -> Arc<Self> {
        let profile = |user| profiles.get(&user).map(|profile| (user, profile.clone()));
        let users = object.shown_user().and_then(profile).into_iter().collect();
        Arc::new(Self {
            object,
            users,
            json: Default::default(),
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

/// The most that a reader gets at once, unless a single event is larger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PageSize {
    pub(crate) events: usize,
    /// As JSON.
    pub(crate) bytes: usize,
}

impl PageSize {
    /// For a stream or a poll. One that is suspended holds little memory.
    pub(super) const OF_READER: Self = Self {
        events: 100,
        bytes: 32 * 1024,
    };
}

/// More than the id and the name of an event need, with their keys.
pub(crate) const EVENT_OVERHEAD_BYTES: usize = 100;

impl Events {
    /// As many of `events` as fit. Nothing is missing in all of them up to the change `last`.
    pub(super) fn fitting(
        events: impl Iterator<Item = Event>,
        last: EventId,
        size: PageSize,
    ) -> Self {
        let (mut taken, mut bytes) = (Vec::new(), 0);
        for event in events {
            bytes += EVENT_OVERHEAD_BYTES + event.data().as_str().len();
            if taken.len() == size.events || !taken.is_empty() && bytes > size.bytes {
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

/// As many events of these changes as fit, which cover the log up to `last`. It reads the objects
/// in growing steps, because one of them can fill the page. `None` as for `read_objects`.
pub(super) async fn read_fitting(
    log: &dyn ChangeLog,
    app: AppId,
    mut logged: Vec<LoggedChange>,
    last: EventId,
    size: PageSize,
) -> Result<Option<Events>> {
    let (mut events, mut step) = (Vec::new(), 8);
    loop {
        let next = logged.drain(..step.min(logged.len())).collect();
        let Some(read) = read_objects(log, app, next).await? else {
            return Ok(None);
        };
        events.extend(read);
        let count = events.len();
        let fitting = Events::fitting(events.into_iter(), last, size);
        if logged.is_empty() || fitting.events.len() < count {
            return Ok(Some(fitting));
        }
        (events, step) = (fitting.events, 4 * step);
    }
}

/// The events of these changes. `None`: the database has lost them since they were read.
async fn read_objects(
    log: &dyn ChangeLog,
    app: AppId,
    logged: Vec<LoggedChange>,
) -> Result<Option<Vec<Event>>> {
    let Some(last) = logged.last().map(|logged| logged.id) else {
        return Ok(Some(Vec::new()));
    };
    let changes: Vec<Change> = logged.iter().map(|logged| logged.change.clone()).collect();
    let ChangedObjects {
        objects,
        profiles,
        reaction_counts,
    } = log.changed_objects(app, &changes).await?;
    let objects: HashMap<(Number, Option<Number>), Arc<EventObject>> = objects
        .into_iter()
        .filter_map(|object| Some((object.numbers()?, EventObject::new(object, &profiles))))
        .collect();
    // A damaged row is missing among the objects. Its events are left out.
    let events = logged.into_iter().filter_map(|logged| {
        let Change {
            kind,
            chat,
            subject,
        } = logged.change;
        let object = match subject {
            Subject::Chat => Arc::clone(objects.get(&(chat, None))?),
            Subject::Truncation(through) => {
                EventObject::new(ChangedObject::Truncation { chat, through }, &profiles)
            }
            Subject::Message(number) => Arc::clone(objects.get(&(chat, Some(number)))?),
            Subject::Reaction(message, reaction) => {
                let key = (app.chat(chat).message(message), reaction.emoji.clone());
                let count = reaction_counts.get(&key).copied().unwrap_or(0);
                EventObject::new(
                    ChangedObject::Reaction {
                        chat,
                        message,
                        reaction,
                        count,
                    },
                    &profiles,
                )
            }
            Subject::Member(member) => {
                EventObject::new(ChangedObject::Member { chat, member }, &profiles)
            }
        };
        Some(Event::new(logged.id, kind, object))
    });
    let events: Vec<Event> = events.collect();
    if events.len() < changes.len() && log.changes_after(app, last, 1).await?.is_none() {
        return Ok(None);
    }
    Ok(Some(events))
}

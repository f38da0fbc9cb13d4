//! The latest events of an application in memory. Pure: the time is an argument.

use super::event::{Event, EventObject, Events, PageSize};
use model::{ChangeKind, ChangedObject, DeletedObject, EventId, Number, Profiles};
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Older events are dropped, so that the memory for all applications depends only on how much is
/// written.
const MAX_AGE: Duration = Duration::from_secs(30);
const MAX_EVENTS: usize = 10_000;
const MAX_BYTES: usize = 8 * 1024 * 1024;

pub(super) struct Window {
    /// The change before the first event.
    start: EventId,
    /// The last change that was read.
    end: EventId,
    /// With the time at which each was read.
    events: VecDeque<(Instant, Event)>,
    bytes: usize,
}

impl Window {
    pub(super) fn new(end: EventId) -> Self {
        Self {
            start: end,
            end,
            events: VecDeque::new(),
            bytes: 0,
        }
    }

    pub(super) fn end(&self) -> EventId {
        self.end
    }

    /// The next events after `id`. `None` if the window does not contain that change.
    pub(super) fn after(&self, id: EventId) -> Option<Events> {
        let next = if id == self.end {
            self.events.len()
        } else if id == self.start {
            0
        } else {
            let position = |(_, event): &(Instant, Event)| event.id.position;
            let found = self.events.binary_search_by_key(&id.position, position);
            let found = found.ok().filter(|found| self.events[*found].1.id == id);
            found? + 1
        };
        let events = self.events.range(next..).map(|(_, event)| event.clone());
        Some(Events::fitting(events, self.end, PageSize::OF_READER))
    }

    /// Adds the events that follow the last change.
    pub(super) fn push(&mut self, Events { events, last }: Events, now: Instant) {
        self.update_objects(&events);
        for event in events {
            self.bytes += event.size();
            self.events.push_back((now, event));
        }
        self.end = last;
        self.trim(now, MAX_BYTES);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.events.is_empty()
    }

    /// Drops events until every limit is kept.
    pub(super) fn trim(&mut self, now: Instant, max_bytes: usize) {
        while let Some((read_at, event)) = self.events.front() {
            let is_old = now.duration_since(*read_at) > MAX_AGE;
            if !is_old && self.events.len() <= MAX_EVENTS && self.bytes <= max_bytes {
                return;
            }
            self.start = event.id;
            self.bytes -= event.size();
            self.events.pop_front();
        }
        // The changes after the last event had none, so a reader may also continue from here.
        self.start = self.end;
        self.events.shrink_to(64);
    }

    /// Earlier events get the new objects: what was deleted or replaced is not sent again.
    fn update_objects(&mut self, events: &[Event]) {
        let changed: HashMap<(Number, Option<Number>), &Event> = events
            .iter()
            .filter(|event| event.kind != ChangeKind::Created)
            .filter_map(|event| Some((event.object.object.numbers()?, event)))
            .collect();
        if changed.is_empty() {
            return;
        }
        for (_, event) in &mut self.events {
            let Some((chat, message)) = event.object.object.numbers() else {
                continue;
            };
            let deleted_chat = changed.get(&(chat, None));
            let deleted_chat = deleted_chat.filter(|event| event.kind == ChangeKind::Deleted);
            let object = match (changed.get(&(chat, message)), deleted_chat) {
                (Some(newer), _) => Arc::clone(&newer.object),
                (None, Some(_)) => match without_content(&event.object.object) {
                    Some(deleted) => {
                        EventObject::new(ChangedObject::Deleted(deleted), &Profiles::new())
                    }
                    None => continue,
                },
                (None, None) => continue,
            };
            self.bytes -= event.size();
            *event = Event::new(event.id, event.kind, object);
            self.bytes += event.size();
        }
    }
}

/// `None` if the object is no live message.
fn without_content(object: &ChangedObject) -> Option<DeletedObject> {
    let ChangedObject::Message(message) = object else {
        return None;
    };
    Some(DeletedObject {
        chat: message.chat,
        message: Some(message.number),
        uid: message.uid,
        rev: message.rev,
    })
}

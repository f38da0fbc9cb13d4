//! Live events: readers of an application learn of each change in the order of the commits.
//!
//! Each process reads the log of an application once for all of its readers (`feed`), and keeps the
//! latest events in memory (`window`). A reader has only a position (`listener`). If its next event
//! is not in memory, because it is slow or was disconnected, it reads the log by itself. So a slow
//! reader needs no memory and delays no others, and a reader can continue on any process.

mod event;
mod feed;
mod hub;
mod listener;
mod memberships;
mod signals;
#[cfg(test)]
mod tests;
mod window;

pub(crate) use event::{EVENT_OVERHEAD_BYTES, PageSize};
pub use event::{Event, EventObject};
pub(crate) use hub::Hub;
pub use listener::{Listener, Next};
pub(crate) use memberships::Memberships;

use crate::budget::{none_if_zero, repeat_within};
use model::error::Result;
use model::{AppId, EventId, EventName, Millis, Subscription};
use ports::retry::retry;
use ports::{ChangeLog, Upkeep};
use std::time::Duration;

/// Entries of the log removed in one transaction.
const REMOVED_ENTRIES: u32 = 1_000;

/// Changes read at a time for a webhook that gets only some of them.
const FILTERED_CHANGES: usize = 1_000;

/// Events that a webhook gets at once.
pub(crate) struct EventPage {
    pub(crate) events: Vec<wire::Event>,
    /// The change up to which nothing is missing.
    pub(crate) last: EventId,
    /// Others did not fit.
    pub(crate) is_full: bool,
}

/// The next events of a subscription after the change `id`, as many as `size` allows. `None`: the
/// change `id` is not in the log.
pub(crate) async fn events_after(
    log: &dyn ChangeLog,
    app: AppId,
    id: EventId,
    subscription: &Subscription,
    size: PageSize,
) -> Result<Option<EventPage>> {
    let limit = if *subscription == Subscription::All {
        size.events
    } else {
        FILTERED_CHANGES
    };
    let Some(mut logged) = log.changes_after(app, id, limit).await? else {
        return Ok(None);
    };
    let may_have_more = logged.len() == limit;
    let last = logged.last().map_or(id, |logged| logged.id);
    logged.retain(|logged| subscription.includes(EventName::of_change(&logged.change)));
    let fitting = event::read_fitting(log, app, logged, last, size).await?;
    // The event of an object that was deleted meanwhile has another name.
    let is_wanted = |event: &&Event| {
        subscription.includes(EventName::of_object(event.kind, &event.object.object))
    };
    Ok(fitting.map(|fitting| EventPage {
        is_full: may_have_more || fitting.last != last,
        events: fitting
            .events
            .iter()
            .filter(is_wanted)
            .map(wire::Event::from)
            .collect(),
        last: fitting.last,
    }))
}

/// Removes changes from the logs once the next one was written before `before`. So a reader that
/// has seen everything can be away as long, however old the last change is.
pub async fn remove_old_changes(
    upkeep: &dyn Upkeep,
    before: Millis,
    budget: Duration,
) -> Result<()> {
    let step = || {
        none_if_zero(retry(move || {
            upkeep.remove_changes(REMOVED_ENTRIES, before)
        }))
    };
    repeat_within(budget, step).await.map(drop)
}

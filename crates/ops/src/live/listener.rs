//! One reader of an application's events.

use super::event::{Event, Events, PageSize, read_fitting};
use super::feed::{Feed, RETRY_PAUSE};
use super::hub::{Hub, MAX_BEHIND, TURN_TIMEOUT};
use super::memberships::{InChat, Memberships};
use super::signals::Signals;
use admission::Permit;
use model::error::Result;
use model::{AppId, EventId, Signal};
use std::future::pending;
use std::sync::Arc;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{broadcast, watch};
use tokio::time::sleep;

/// Changes that a reader reads by itself at a time.
const READ_LIMIT: usize = 64;
/// The same for changes of which a user may see only some.
const READ_LIMIT_OF_USER: usize = 1_000;

pub struct Listener {
    hub: Arc<Hub>,
    feed: Arc<Feed>,
    is_live: watch::Receiver<bool>,
    last: EventId,
    /// `None`: this reader gets no signals.
    signals: Option<broadcast::Receiver<Arc<Signals>>>,
    /// Selects the events of a user. `None`: this reader gets all.
    memberships: Option<Memberships>,
}

/// What a reader is told next.
#[derive(Clone, Debug)]
pub enum Next {
    /// At least one.
    Events(Vec<Event>),
    /// At least one. Only after `with_signals`.
    Signals(Vec<Signal>),
    /// Some events are lost for this reader. It has to read the lists again, and continues at its
    /// new `last` event.
    Reset,
    /// The application was deleted.
    Deleted,
}

impl Listener {
    pub(crate) async fn open(hub: &Arc<Hub>, app: AppId, after: Option<EventId>) -> Result<Self> {
        let (feed, last) = hub.feed(app, after).await?;
        Ok(Self {
            hub: Arc::clone(hub),
            is_live: feed.subscribe(),
            feed,
            last,
            signals: None,
            memberships: None,
        })
    }

    /// `next` also returns what is not in the log.
    #[must_use]
    pub fn with_signals(self) -> Self {
        Self {
            signals: Some(self.feed.signals()),
            ..self
        }
    }

    pub(crate) fn of_user(self, memberships: Memberships) -> Self {
        Self {
            memberships: Some(memberships),
            ..self
        }
    }

    /// The change up to which this reader was told everything. It can continue from there, on any
    /// process.
    pub fn last(&self) -> EventId {
        self.last
    }

    /// Waits for the next events. A call that is dropped loses none.
    pub async fn next(&mut self) -> Next {
        loop {
            // Changes from now on end the wait below.
            self.is_live.mark_unchanged();
            match self.next_ready(false).await {
                Ok(Some(next)) => return next,
                Ok(None) => {
                    let signals = tokio::select! {
                        // This cannot fail, because `self` holds the feed.
                        _ = self.is_live.changed() => continue,
                        signals = next_signals(&mut self.signals) => signals,
                    };
                    let visible = match &mut self.memberships {
                        None => signals.for_application(),
                        // A signal may be lost.
                        Some(memberships) => {
                            memberships.signals(&signals).await.unwrap_or_default()
                        }
                    };
                    if !visible.is_empty() {
                        return Next::Signals(visible);
                    }
                }
                Err(error) => {
                    tracing::debug!(%error, "a reader cannot read the log of changes; trying again");
                    sleep(RETRY_PAUSE).await;
                }
            }
        }
    }

    /// Like `next`, but returns `None` instead of waiting. `reads_log`: also look for changes that
    /// this process has not been notified of yet.
    pub async fn next_ready(&mut self, reads_log: bool) -> Result<Option<Next>> {
        loop {
            if !*self.is_live.borrow() {
                return Ok(Some(Next::Deleted));
            }
            let shared = self.feed.after(self.last);
            let shared = shared.filter(|events| !reads_log || events.last != self.last);
            let events = match shared {
                Some(Events { events, last }) => {
                    let events = self.select(events, last, None).await?;
                    Some(Events { events, last })
                }
                None => self.read_log().await?,
            };
            let Some(Events { mut events, last }) = events else {
                self.last = self.feed.end();
                // The lost events may have been about the user.
                if let Some(memberships) = &mut self.memberships {
                    memberships.forget();
                }
                return Ok(Some(Next::Reset));
            };
            if let Some(memberships) = &self.memberships {
                memberships.mask(&mut events);
            }
            let has_advanced = last != self.last;
            self.last = last;
            if !events.is_empty() {
                return Ok(Some(Next::Events(events)));
            }
            if !has_advanced {
                return Ok(None);
            }
        }
    }

    /// What this reader may see of events up to the change `last`.
    async fn select<E: InChat>(
        &mut self,
        events: Vec<E>,
        last: EventId,
        permit: Option<&Permit>,
    ) -> Result<Vec<E>> {
        match &mut self.memberships {
            None => Ok(events),
            Some(memberships) => {
                memberships
                    .select(events, last != self.feed.end(), permit)
                    .await
            }
        }
    }

    /// Like the events of the feed, those that this reader may see. `None` if it cannot continue.
    async fn read_log(&mut self) -> Result<Option<Events>> {
        let end = self.feed.end().position;
        if end.saturating_sub(self.last.position) > MAX_BEHIND {
            return Ok(None);
        }
        let (hub, app) = (Arc::clone(&self.hub), self.feed.app);
        let limit = match self.memberships {
            None => READ_LIMIT,
            Some(_) => READ_LIMIT_OF_USER,
        };
        let permit = hub.catching_up.acquire(TURN_TIMEOUT).await?;
        let Some(logged) = hub.log.changes_after(app, self.last, limit).await? else {
            return Ok(None);
        };
        let last = logged.last().map_or(self.last, |logged| logged.id);
        // Before their objects are read, which costs more.
        let logged = self.select(logged, last, Some(&permit)).await?;
        read_fitting(&*hub.log, app, logged, last, PageSize::OF_READER).await
    }
}

/// Waits forever if there are no signals.
async fn next_signals(signals: &mut Option<broadcast::Receiver<Arc<Signals>>>) -> Arc<Signals> {
    let Some(signals) = signals else {
        return pending().await;
    };
    loop {
        match signals.recv().await {
            Ok(signals) => return signals,
            Err(RecvError::Lagged(_)) => {}
            Err(RecvError::Closed) => return pending().await,
        }
    }
}

//! The feeds of all applications that have readers in this process.

use super::feed::Feed;
use admission::{Pool, Requester, Work};
use model::error::Result;
use model::{AppId, EventId, PoolKind};
use parking_lot::Mutex;
use ports::{ChangeLog, ChangeNotifier, Notification};
use std::collections::HashMap;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior, interval};
use tokio_util::task::AbortOnDropHandle;

/// A reader that has missed more changes starts again instead of reading them all.
pub(super) const MAX_BEHIND: u64 = 10_000;
/// How often the hub looks for changes without a notification, and for deleted applications.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long a feed without readers is kept for those that reconnect, and for the next request of a
/// reader that polls.
const KEEP_FEED: Duration = Duration::from_secs(30);
/// The applications that have recent events share this memory equally. A reader whose next event
/// was dropped reads the log.
const EVENT_BYTES: usize = 64 * 1024 * 1024;
/// How many readers may read the log or their memberships by themselves at the same time. They must
/// not delay other requests, although all of them come back at once after a restart.
const CATCHING_UP: usize = 8;
/// How long a reader waits for that.
pub(super) const TURN_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct Hub {
    pub(super) log: Arc<dyn ChangeLog>,
    pub(crate) catching_up: Pool,
    notifier: Arc<dyn ChangeNotifier>,
    feeds: Mutex<HashMap<AppId, OpenFeed>>,
    /// Started with the first reader.
    tasks: OnceLock<[AbortOnDropHandle<()>; 2]>,
}

struct OpenFeed {
    feed: Arc<Feed>,
    last_used: Instant,
    _following: AbortOnDropHandle<()>,
}

impl Hub {
    pub(crate) fn new(log: Arc<dyn ChangeLog>, notifier: Arc<dyn ChangeNotifier>) -> Arc<Self> {
        Arc::new(Self {
            log,
            catching_up: Pool::new(PoolKind::CatchUps, CATCHING_UP),
            notifier,
            feeds: Mutex::default(),
            tasks: OnceLock::new(),
        })
    }

    /// The feed of an application, and the position of a reader that starts after `after`, or now.
    pub(super) async fn feed(
        self: &Arc<Self>,
        app: AppId,
        after: Option<EventId>,
    ) -> Result<(Arc<Feed>, EventId)> {
        self.tasks.get_or_init(|| {
            let (hub, notifier) = (Arc::downgrade(self), Arc::clone(&self.notifier));
            [
                AbortOnDropHandle::new(tokio::spawn(forward_notifications(hub.clone(), notifier))),
                AbortOnDropHandle::new(tokio::spawn(poll(hub))),
            ]
        });
        // The feed itself may be behind.
        let last = match after {
            Some(after) => after,
            None => self.log.last_change(app).await?,
        };
        if let Some(open) = self.feeds.lock().get_mut(&app) {
            open.last_used = Instant::now();
            return Ok((Arc::clone(&open.feed), last));
        }
        let start = match after {
            Some(after) => self.start_of_feed(app, after).await?,
            None => last,
        };
        let mut feeds = self.feeds.lock();
        let open = feeds.entry(app).or_insert_with(|| {
            let feed = Feed::new(app, start);
            let following = Arc::clone(&feed).follow(Arc::clone(&self.log));
            let following = Work::of(Requester::of(app, None)).run(following);
            OpenFeed {
                feed,
                last_used: Instant::now(),
                _following: AbortOnDropHandle::new(tokio::spawn(following)),
            }
        });
        Ok((Arc::clone(&open.feed), last))
    }

    /// After a restart, all readers come back with nearly the same position. The feed starts at
    /// that of the first one, so that the others do not read the log by themselves.
    async fn start_of_feed(&self, app: AppId, after: EventId) -> Result<EventId> {
        let last = self.log.last_change(app).await?;
        if last.position.abs_diff(after.position) > MAX_BEHIND {
            return Ok(last);
        }
        let is_known = self.log.changes_after(app, after, 1).await?.is_some();
        Ok(if is_known { after } else { last })
    }

    /// Drops feeds and events that are not needed any more, and returns the feeds that are left.
    fn open_feeds(&self) -> Vec<Arc<Feed>> {
        let now = Instant::now();
        let mut feeds = self.feeds.lock();
        let active = feeds.values().filter(|open| open.feed.has_events());
        let share = EVENT_BYTES / active.count().max(1);
        feeds.retain(|_, open| {
            open.feed.drop_old_events(share);
            if open.feed.has_readers() {
                open.last_used = now;
            }
            now.duration_since(open.last_used) <= KEEP_FEED
        });
        feeds.values().map(|open| Arc::clone(&open.feed)).collect()
    }

    /// Fails only if there are readers, who get nothing new meanwhile.
    pub(super) async fn poll_once(&self) -> Result<()> {
        let feeds = self.open_feeds();
        let apps: Vec<AppId> = feeds.iter().map(|feed| feed.app).collect();
        let last_changes = match self.log.last_changes(&apps).await {
            // When a program stops, its streams end first, and then it closes the database.
            Err(_) if !feeds.iter().any(|feed| feed.has_readers()) => return Ok(()),
            read => read?,
        };
        for feed in feeds {
            match last_changes.get(&feed.app) {
                Some(last) if *last != feed.end() => feed.notify(),
                Some(_) => {}
                None => {
                    feed.close();
                    self.feeds.lock().remove(&feed.app);
                }
            }
        }
        Ok(())
    }
}

async fn forward_notifications(hub: Weak<Hub>, notifier: Arc<dyn ChangeNotifier>) {
    loop {
        let Notification { apps, signals } = notifier.notified().await;
        let Some(hub) = hub.upgrade() else {
            return;
        };
        let feeds = hub.feeds.lock();
        for open in apps.iter().filter_map(|app| feeds.get(app)) {
            open.feed.notify();
        }
        for signal in signals {
            if let Some(open) = feeds.get(&signal.app) {
                open.feed.signal(signal);
            }
        }
    }
}

async fn poll(hub: Weak<Hub>) {
    let mut ticks = interval(POLL_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut has_failed = false;
    loop {
        ticks.tick().await;
        let Some(hub) = hub.upgrade() else {
            return;
        };
        let polled = hub.poll_once().await;
        if let (Err(error), false) = (&polled, has_failed) {
            tracing::warn!(%error, "streams are interrupted: the logs of changes cannot be read");
        }
        has_failed = polled.is_err();
    }
}

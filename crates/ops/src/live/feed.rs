//! Reads the log of one application for all readers of this process.

use super::event::{Events, read};
use super::signals::Signals;
use super::window::Window;
use model::error::Result;
use model::{AppId, EventId, Signal, clock};
use parking_lot::Mutex;
use ports::ChangeLog;
use std::sync::Arc;
use std::time::Duration;
use telemetry::metrics;
use tokio::sync::{Notify, broadcast, watch};
use tokio::time::{Instant, sleep};

/// Changes read at a time.
const READ_LIMIT: usize = 500;
/// Signals of this time reach the readers together, so that they do not wake all of them one by
/// one.
const SIGNAL_INTERVAL: Duration = Duration::from_millis(100);
/// A reader that is further behind than this many intervals loses the oldest signals.
const SIGNAL_INTERVALS: usize = 64;
/// The pause after the log could not be read.
pub(super) const RETRY_PAUSE: Duration = Duration::from_secs(1);

pub(super) struct Feed {
    pub(super) app: AppId,
    window: Mutex<Window>,
    /// Whether the application is live. Readers also learn through it that the window has changed.
    is_live: watch::Sender<bool>,
    signals: broadcast::Sender<Arc<Signals>>,
    /// For the next interval.
    waiting_signals: Mutex<Signals>,
    changed: Notify,
}

impl Feed {
    /// `end` is the last change that readers are not told about.
    pub(super) fn new(app: AppId, end: EventId) -> Arc<Self> {
        Arc::new(Self {
            app,
            window: Mutex::new(Window::new(end)),
            is_live: watch::Sender::new(true),
            signals: broadcast::Sender::new(SIGNAL_INTERVALS),
            waiting_signals: Mutex::default(),
            changed: Notify::new(),
        })
    }

    /// Reads everything new, now and after each call of `notify`. Does not return.
    pub(super) async fn follow(self: Arc<Self>, log: Arc<dyn ChangeLog>) {
        loop {
            match self.read_next(&*log).await {
                Ok(true) => {}
                Ok(false) => self.changed.notified().await,
                Err(error) => {
                    tracing::debug!(%error, "the log of changes cannot be read; trying again");
                    sleep(RETRY_PAUSE).await;
                }
            }
        }
    }

    /// Returns whether there may be more.
    async fn read_next(&self, log: &dyn ChangeLog) -> Result<bool> {
        let end = self.end();
        let Some((events, written)) = read(log, self.app, end, READ_LIMIT).await? else {
            // The database was restored, or the log is damaged here.
            let last = log.last_change(self.app).await?;
            tracing::warn!(
                app.id = self.app.get(),
                %end,
                %last,
                "the last known change is not in the log any more, so all readers start again"
            );
            *self.window.lock() = Window::new(last);
            self.is_live.send_modify(|_| {});
            return Ok(false);
        };
        if events.last == end {
            return Ok(false);
        }
        if let Some(written) = written {
            metrics::event_delay(written, clock::now());
        }
        let may_have_more = events.last.position - end.position >= READ_LIMIT as u64;
        self.window.lock().push(events, Instant::now());
        self.is_live.send_modify(|_| {});
        Ok(may_have_more)
    }

    /// Reports that there may be something new.
    pub(super) fn notify(&self) {
        self.changed.notify_one();
    }

    pub(super) fn signal(self: &Arc<Self>, signal: Signal) {
        let mut waiting = self.waiting_signals.lock();
        if waiting.is_empty() {
            tokio::spawn(Arc::clone(self).send_signals());
        }
        waiting.add(signal);
    }

    async fn send_signals(self: Arc<Self>) {
        sleep(SIGNAL_INTERVAL).await;
        let waiting = std::mem::take(&mut *self.waiting_signals.lock());
        // This fails if there are no receivers.
        let _ = self.signals.send(Arc::new(waiting));
    }

    pub(super) fn signals(&self) -> broadcast::Receiver<Arc<Signals>> {
        self.signals.subscribe()
    }

    /// Ends the streams of all readers, because the application was deleted.
    pub(super) fn close(&self) {
        self.is_live.send_replace(false);
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<bool> {
        self.is_live.subscribe()
    }

    pub(super) fn has_readers(&self) -> bool {
        self.is_live.receiver_count() > 0
    }

    pub(super) fn end(&self) -> EventId {
        self.window.lock().end()
    }

    pub(super) fn after(&self, id: EventId) -> Option<Events> {
        self.window.lock().after(id)
    }

    pub(super) fn drop_old_events(&self, max_bytes: usize) {
        self.window.lock().trim(Instant::now(), max_bytes);
    }

    pub(super) fn has_events(&self) -> bool {
        !self.window.lock().is_empty()
    }
}

//! Remembers which nodes are the primaries, and looks for them again in the background.

use super::PART;
use super::connection::Connection;
use super::discovery::Discovery;
use super::topology::Topology;
use super::url::{Address, RedisUrl};
use model::error::{Error, Result};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout};

/// The shortest pause between two discoveries.
const PAUSE: Duration = Duration::from_millis(100);
/// How long a call waits for the first discovery.
const FIRST_WAIT: Duration = Duration::from_secs(3);
/// How long a call waits for a later discovery, before it uses what is known.
const WAIT: Duration = Duration::from_millis(500);
/// How often Sentinels are asked while there are calls. Errors are not enough: a primary that they
/// have replaced keeps working until they reach it.
const SENTINEL_INTERVAL: Duration = Duration::from_secs(1);
/// After a time without calls, the first one waits for the Sentinels if their answer is this old.
const SENTINEL_MAX_AGE: Duration = Duration::from_secs(3);

pub(super) struct Primaries {
    discovery: Discovery,
    known: watch::Sender<Known>,
    is_discovering: AtomicBool,
}

#[derive(Clone, Default)]
struct Known {
    /// The result of the last discovery that succeeded.
    topology: Option<Arc<Topology>>,
    /// Why the last discovery failed, if it did.
    error: Option<Arc<str>>,
    ended_at: Option<Instant>,
}

impl Primaries {
    pub(super) fn new(url: RedisUrl) -> Arc<Self> {
        Arc::new(Self {
            discovery: Discovery::new(url),
            known: watch::Sender::default(),
            is_discovering: AtomicBool::new(false),
        })
    }

    pub(super) fn connection(&self, address: &Address) -> Arc<Connection> {
        self.discovery.connection(address)
    }

    /// Whether all keys are known to be on one node.
    pub(super) fn is_unsharded(&self) -> bool {
        let known = self.known.borrow();
        matches!(
            known.topology.as_deref(),
            Some(Topology::Single(_) | Topology::Sentinel(_))
        )
    }

    /// Whether an optional call with this key should be sent: not if it would probably wait in
    /// vain.
    pub(super) fn allows_optional_call(self: &Arc<Self>, key: &str) -> bool {
        let known = self.known();
        match known.topology {
            Some(topology) => topology.primary_of(key).allows_optional_call(),
            None => {
                self.discover_soon();
                known.error.is_none()
            }
        }
    }

    pub(super) async fn topology(self: &Arc<Self>) -> Result<Arc<Topology>> {
        let known = self.known();
        let age = known.ended_at.map(|at| at.elapsed()).unwrap_or_default();
        match known.topology.as_deref() {
            None => self.discover_within(FIRST_WAIT).await,
            Some(Topology::Sentinel(_)) if age > SENTINEL_MAX_AGE => self.discover().await,
            Some(Topology::Sentinel(_)) if age > SENTINEL_INTERVAL => self.discover_soon(),
            Some(_) => {}
        }
        let Known {
            topology, error, ..
        } = self.known();
        let error = error
            .as_deref()
            .unwrap_or("no server of CHAT_REDIS_URL has answered yet");
        topology.ok_or_else(|| Error::unavailable(PART, error.to_owned()))
    }

    /// Starts a discovery, and waits a moment for it.
    pub(super) async fn discover(self: &Arc<Self>) {
        self.discover_within(WAIT).await;
    }

    /// Starts a discovery, unless one is in progress.
    pub(super) fn discover_soon(self: &Arc<Self>) {
        if !self.is_discovering.swap(true, Ordering::SeqCst) {
            tokio::spawn(self.clone().update());
        }
    }

    async fn discover_within(self: &Arc<Self>, limit: Duration) {
        let mut known = self.known.subscribe();
        self.discover_soon();
        // In any case, the caller goes on with what is known.
        let _ = timeout(limit, known.changed()).await;
    }

    async fn update(self: Arc<Self>) {
        let before = self.known();
        if let Some(ended_at) = before.ended_at {
            sleep_until(ended_at + PAUSE).await;
        }
        let found = self.discovery.discover(before.topology.as_deref()).await;
        log_change(&before, &found);
        let (topology, error) = match found {
            Ok(topology) => (Some(Arc::new(topology)), None),
            Err(error) => (before.topology, Some(error.into())),
        };
        self.known.send_modify(|known| {
            *known = Known {
                topology,
                error,
                ended_at: Some(Instant::now()),
            };
            // Under the lock, so that a caller either sees this result or starts the next one.
            self.is_discovering.store(false, Ordering::SeqCst);
        });
    }

    fn known(&self) -> Known {
        self.known.borrow().clone()
    }
}

fn log_change(before: &Known, found: &std::result::Result<Topology, String>) {
    let names = |topology: &Topology| {
        let names: Vec<_> = topology
            .primaries()
            .iter()
            .map(ToString::to_string)
            .collect();
        names.join(", ")
    };
    match (before.topology.as_deref(), found) {
        (Some(old), Ok(new)) if names(old) != names(new) => {
            tracing::info!(
                primaries = names(new),
                "the primaries of redis have changed"
            );
        }
        (Some(_), Err(error)) if before.error.is_none() => {
            tracing::warn!(
                error,
                "cannot ask for the primaries of redis, so a failover would not be noticed; check the servers in CHAT_REDIS_URL"
            );
        }
        _ => {}
    }
}

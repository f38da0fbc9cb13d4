//! Permits for responses that take long: streams of events, and polls that wait for one.
//!
//! They do not count as requests in progress, nor as connections, but have a limit of their own.

use crate::error::HttpProblem;
use model::{AppId, User, clock};
use parking_lot::Mutex;
use process::{Connection, StreamInProgress};
use std::collections::HashMap;
use std::sync::Arc;
use telemetry::metrics;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use wire::ProblemType;

/// The most permits of one user in this process. The others stay free for other users.
const PERMITS_PER_USER: usize = 10;
/// One application can have this many times the permits that are left for all others.
const SHARE_OF_APPLICATION: usize = 8;

/// When a server stops, about this many clients return in each second.
const RETURNING_PER_S: usize = 100;
const LONGEST_PAUSE_S: usize = 10;

pub(crate) struct StreamPermits {
    limit: usize,
    permits: Arc<Semaphore>,
    taken: Arc<Mutex<Taken>>,
}

/// The permits of each application, and of each of its users.
type Taken = HashMap<(AppId, Option<User>), usize>;

impl StreamPermits {
    pub(crate) fn new(permits: u32) -> Self {
        let limit = permits as usize;
        Self {
            limit,
            permits: Arc::new(Semaphore::new(limit)),
            taken: Arc::default(),
        }
    }

    /// Fails if the user, the application or the process has too many open streams.
    pub(crate) fn acquire(
        &self,
        app: AppId,
        user: Option<&User>,
        connection: Option<&Arc<Connection>>,
    ) -> Result<StreamPermit, HttpProblem> {
        let user = user.map(|user| {
            self.count(app, Some(user), PERMITS_PER_USER)
                .ok_or_else(|| {
                    too_many(format!(
                        "you have {PERMITS_PER_USER} open streams; close one of them"
                    ))
                })
        });
        let user = user.transpose()?;
        let Ok(permit) = Arc::clone(&self.permits).try_acquire_owned() else {
            metrics::stream_refused();
            // Not all of them return at the same time.
            return Err(HttpProblem::new(
                ProblemType::Busy,
                "too many streams are open, try again; or poll without 'Prefer: wait'",
            )
            .retry_after_s(random_pause_s(LONGEST_PAUSE_S)));
        };
        let left = self.permits.available_permits() + 1;
        let Some(application) = self.count(app, None, SHARE_OF_APPLICATION * left) else {
            metrics::stream_refused();
            return Err(too_many(
                "this application has nearly all open streams of the server; close some of them",
            ));
        };
        metrics::stream_opened();
        Ok(StreamPermit {
            _permit: permit,
            _user: user,
            _application: application,
            _connection: connection.map(Connection::begin_stream),
        })
    }

    /// After how many seconds a client returns whose stream ends because the server stops.
    pub(crate) fn reconnect_pause_s(&self) -> u64 {
        let open = self.limit - self.permits.available_permits();
        random_pause_s(open / RETURNING_PER_S)
    }

    /// Counts a permit of an application or of a user. `None` if there are `limit` already.
    fn count(&self, app: AppId, user: Option<&User>, limit: usize) -> Option<CountedPermit> {
        let key = (app, user.cloned());
        let mut counts = self.taken.lock();
        let taken = counts.get(&key).copied().unwrap_or_default();
        if taken >= limit {
            return None;
        }
        counts.insert(key.clone(), taken + 1);
        Some(CountedPermit {
            taken: Arc::clone(&self.taken),
            key,
        })
    }
}

struct CountedPermit {
    taken: Arc<Mutex<Taken>>,
    key: (AppId, Option<User>),
}

impl Drop for CountedPermit {
    fn drop(&mut self) {
        let mut counts = self.taken.lock();
        if let Some(taken) = counts.get_mut(&self.key) {
            *taken -= 1;
            if *taken == 0 {
                counts.remove(&self.key);
            }
        }
    }
}

/// Released when it is dropped.
pub(crate) struct StreamPermit {
    _permit: OwnedSemaphorePermit,
    _user: Option<CountedPermit>,
    _application: CountedPermit,
    _connection: Option<StreamInProgress>,
}

impl Drop for StreamPermit {
    fn drop(&mut self) {
        metrics::stream_closed();
    }
}

fn too_many(detail: impl Into<String>) -> HttpProblem {
    HttpProblem::new(ProblemType::RateLimited, detail)
        .retry_after_s(random_pause_s(LONGEST_PAUSE_S))
}

/// From 1 second to the longest pause, which is limited to 10.
fn random_pause_s(longest: usize) -> u64 {
    clock::random_u64() % longest.clamp(1, LONGEST_PAUSE_S) as u64 + 1
}

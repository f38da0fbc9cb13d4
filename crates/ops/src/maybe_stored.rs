//! The rules of the chat: what a request or a delivery does. This module knows only the traits in `ports`.
//!
//! Handlers call the methods of `Ops`, which are spread over the files below, one subject each. The functions
//! that a worker calls (`persist`, `index`, `counts`, `gaps`) take the ports they need.

mod accept;
mod applications;
mod changes;
mod chats;
pub mod counts;
mod cpu;
mod find;
pub mod gaps;
pub mod health;
pub mod index;
mod keys;
pub mod limits;
pub mod live;
mod members;
mod messages;
pub mod persist;
mod quota;
pub mod reindex;
pub mod retry;
pub mod search;
pub(crate) mod turns;
pub mod user_tokens;
pub mod webhooks;

pub use applications::{Caller, CreatedApplication, Credential};
pub use changes::{Change, ChangeOptions};
pub use chats::{ChatEdit, NewChat};
pub use find::{FoundMessage, SearchInput, SearchPage};
pub use messages::{MessageEdit, MessageStatus, NewMessage, Status};

use crate::error::{Error, Result};
use crate::model::{Number, Scope};
use crate::ports::{
    ApplicationRecords, Applications, ChangeLog, ChangeNotifier, GlobalReader, Lookup, Members,
    Numbers, Publisher, Reader, Search, Sequences, Webhooks,
};
use applications::KnownApplications;
use cpu::CpuLimiter;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// The ports that `Ops` uses.
#[derive(Clone)]
pub struct Ports {
    pub applications: Arc<dyn Applications>,
    pub application_records: Arc<dyn ApplicationRecords>,
    pub members: Arc<dyn Members>,
    pub reader: Arc<dyn Reader>,
    pub global_reader: Arc<dyn GlobalReader>,
    pub sequences: Arc<dyn Sequences>,
    pub numbers: Arc<dyn Numbers>,
    pub publisher: Arc<dyn Publisher>,
    pub search: Arc<dyn Search>,
    pub change_log: Arc<dyn ChangeLog>,
    pub notifier: Arc<dyn ChangeNotifier>,
    pub webhooks: Arc<dyn Webhooks>,
}

/// The operations behind the API, as methods that its handlers call. Cheap to clone.
#[derive(Clone)]
pub struct Ops {
    ports: Arc<Ports>,
    known: Arc<KnownApplications>,
    cpu: Arc<CpuLimiter>,
    hub: Arc<live::Hub>,
}

/// Whether an accepted object is stored already.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MaybeStored<T> {
    Stored(T),
    Processing,
}

/// The first and the longest pause between two checks whether an object is stored.
const POLL_INTERVAL: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(200));
/// How many requests may wait for objects at the same time, far fewer than requests can be processed. Others are answered
/// at once. Otherwise, while workers are stopped, waiting requests would keep all others out.
static WAITING: Semaphore = Semaphore::const_new(128);
/// How long an edit or delete waits for an object that was accepted but is not stored yet.
const MAX_STORE_WAIT: Duration = Duration::from_secs(2);

impl<T> MaybeStored<T> {
    /// Calls `read` until the object is stored or `timeout` has passed.
    async fn wait_until_stored<F>(timeout: Duration, read: impl Fn() -> F) -> Result<Self>
    where
        F: Future<Output = Result<Self>>,
    {
        Self::wait_among(&WAITING, timeout, read).await
    }

    /// Like `wait_until_stored`, but takes one of these `places` instead of those for all requests.
    async fn wait_among<F>(
        places: &Semaphore,
        timeout: Duration,
        read: impl Fn() -> F,
    ) -> Result<Self>
    where
        F: Future<Output = Result<Self>>,
    {
        let deadline = Instant::now() + timeout;
        let (mut pause, longest_pause) = POLL_INTERVAL;
        let mut object = read().await?;
        // Only now: most objects are stored already, and reading them must not keep others from waiting.
        let Ok(_place) = places.try_acquire() else {
            return Ok(object);
        };
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            if matches!(object, Self::Stored(_)) || left.is_zero() {
                return Ok(object);
            }
            tokio::time::sleep(pause.min(left)).await;
            pause = longest_pause.min(pause * 2);
            object = read().await?;
        }
    }

    /// `Processing`, unless the stored object meets the condition.
    fn filter(self, condition: impl Fn(&T) -> bool) -> Self {
        match self {
            Self::Stored(object) if condition(&object) => Self::Stored(object),
            Self::Stored(_) | Self::Processing => Self::Processing,
        }
    }

    /// The stored object, for operations that need it; otherwise `NotYetStored`.
    fn stored(self) -> Result<T> {
        match self {
            Self::Stored(object) => Ok(object),
            Self::Processing => Err(Error::NotYetStored),
        }
    }
}

impl Ops {
    /// What a request learns about the object with this number, given what the store has found.
    async fn maybe_stored<T>(
        &self,
        found: Lookup<T>,
        scope: Scope,
        number: Number,
    ) -> Result<MaybeStored<T>> {
        match found {
            Lookup::Live(object) => Ok(MaybeStored::Stored(object)),
            Lookup::Deleted => Err(Error::Gone),
            Lookup::NeverStored(cause) => Err(Error::NeverStored { cause }),
            Lookup::Absent => match self.was_assigned(scope, number).await? {
                true => Ok(MaybeStored::Processing),
                false => Err(Error::NotFound),
            },
        }
    }

    /// The readiness of a program that contains all backends itself, such as `chat-standalone`.
    pub fn health(&self) -> health::Health {
        health::Health::of_all(&self.ports)
    }

    pub fn new(ports: Ports) -> Self {
        Self {
            hub: live::Hub::new(ports.change_log.clone(), ports.notifier.clone()),
            ports: Arc::new(ports),
            known: Arc::default(),
            cpu: Arc::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::poll;
    use std::future::{pending, ready};
    use std::pin::pin;

    const TIMEOUT: Duration = Duration::from_secs(10);

    #[tokio::test]
    async fn requests_that_read_an_object_do_not_keep_others_from_waiting() {
        let read = || Box::pin(MaybeStored::<()>::wait_until_stored(TIMEOUT, pending));
        let mut reading: Vec<_> = (0..200).map(|_| read()).collect();
        for request in &mut reading {
            assert!(poll!(request).is_pending());
        }
        let not_stored = || ready(Ok(MaybeStored::<()>::Processing));
        let waiting = pin!(MaybeStored::wait_until_stored(TIMEOUT, not_stored));
        assert!(poll!(waiting).is_pending());
    }
}

//! What edits and deletes have in common: conditions, and waiting until a worker has applied them.
//!
//! A worker checks the condition when it applies the command (`persist::plan`), and stores whether
//! it held. The request learns the result from there, whatever happens to the command, the worker
//! or the object meanwhile.

use crate::Ops;
use crate::accept::outcome_unknown;
use crate::maybe_stored::MaybeStored;
use crate::requests::{Modification, ObjectChange, Target};
use crate::take_number::NumberRequest;
use model::command::Origin;
use model::error::{Error, Result};
use model::{Accepted, IfMatch, Number, Rev, TenantId};
use std::time::Duration;
use tokio::time::Instant;

/// How long a request waits until its condition is checked.
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);

/// How an edit or delete is carried out.
#[derive(Clone, Debug, Default)]
pub struct ChangeOptions {
    /// The change is applied only if this holds.
    pub if_match: Option<IfMatch>,
    /// How long the caller waits for the result; `None` if it does not. With `if_match` it always
    /// waits up to 10 seconds.
    pub wait: Option<Duration>,
    pub origin: Origin,
}

/// An accepted edit or delete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change<T> {
    pub accepted: Accepted,
    /// The object after an edit, nothing after a delete. `None` if the caller did not wait, or not
    /// long enough.
    pub result: Option<T>,
}

/// An edit or delete that has begun.
pub(crate) struct BegunChange {
    pub(crate) if_match: Option<IfMatch>,
    origin: Origin,
    /// Until when the caller waits for the result; `None` if it does not.
    until: Option<Instant>,
}

impl ChangeOptions {
    /// Called first, because the waiting time includes the time until the command is accepted.
    pub(crate) fn begin(self) -> BegunChange {
        let Self {
            if_match,
            wait,
            origin,
        } = self;
        let wait = if_match.as_ref().map_or(wait, |_| Some(CHECK_TIMEOUT));
        let until = wait.map(|wait| Instant::now() + wait);
        let until = until.map(|until| origin.deadline.map_or(until, |end| until.min(end)));
        BegunChange {
            if_match,
            origin,
            until,
        }
    }
}

impl Ops {
    /// Accepts an edit or delete, and waits until a worker has applied it. `read` gets its
    /// revision, and returns the result as soon as there is one. If there is none in time, the
    /// change remains accepted, unless it has a condition: then its outcome is unknown.
    pub(crate) async fn change<T, F>(
        &self,
        begun: BegunChange,
        request: NumberRequest,
        target: Target,
        modification: Modification,
        read: impl Fn(Rev) -> F,
    ) -> Result<Change<T>>
    where
        F: Future<Output = Result<MaybeStored<T>>>,
    {
        let is_conditional = begun.if_match.is_some();
        let change = ObjectChange {
            target,
            modification,
            if_match: begun.if_match,
        };
        let accepted = self.accept_change(request, change, begun.origin).await?;
        let Some(until) = begun.until else {
            let result = None;
            return Ok(Change { accepted, result });
        };
        if is_conditional {
            let chat = target.chat.number;
            self.wait_for_check(request.tenant, chat, accepted, until)
                .await?;
        }
        let read = || read(accepted.rev);
        let result = match self.waiters.wait(time_left(until), read).await {
            Ok(MaybeStored::Stored(result)) => Some(result),
            // The object was deleted after its edit was accepted.
            Err(Error::Gone) => return Err(Error::Gone),
            Ok(MaybeStored::Processing) | Err(_) => None,
        };
        Ok(Change { accepted, result })
    }

    /// Waits until a worker has checked the condition of an accepted change. Fails if it did not
    /// hold.
    async fn wait_for_check(
        &self,
        tenant: TenantId,
        chat: Number,
        accepted: Accepted,
        until: Instant,
    ) -> Result<()> {
        let store = &self.ports.store;
        let read = || async {
            let held = store.precondition(tenant, chat, accepted.rev).await;
            held.map(|held| held.map_or(MaybeStored::Processing, MaybeStored::Stored))
        };
        match self.waiters.wait(time_left(until), read).await {
            Ok(MaybeStored::Stored(true)) => Ok(()),
            Ok(MaybeStored::Stored(false)) => Err(Error::PreconditionFailed),
            Ok(MaybeStored::Processing) | Err(_) => Err(outcome_unknown(accepted)),
        }
    }
}

fn time_left(until: Instant) -> Duration {
    until.saturating_duration_since(Instant::now())
}

/// The result of a delete, given the current state of its object.
pub(crate) fn deleted<T>(current: Result<MaybeStored<T>>) -> Result<MaybeStored<()>> {
    match current {
        Ok(_) => Ok(MaybeStored::Processing),
        Err(Error::Gone) => Ok(MaybeStored::Stored(())),
        Err(error) => Err(error),
    }
}

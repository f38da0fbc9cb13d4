//! What edits and deletes have in common: conditions, and waiting until a worker has applied them.
//!
//! A worker checks the condition when it applies the command (`persist::plan`), and stores whether it held. The
//! request learns the result from there, whatever happens to the command, the worker or the object meanwhile.

use crate::accept::outcome_unknown;
use crate::{MaybeStored, Ops};
use model::command::Origin;
use model::error::{Error, Result};
use model::{Accepted, FieldRevs, IfMatch, Number, Rev, TenantId};
use std::time::Duration;
use tokio::time::Instant;

/// How long a request waits until its condition is checked.
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);

/// How an edit or delete is carried out.
#[derive(Clone, Debug, Default)]
pub struct ChangeOptions {
    /// The change is applied only if this holds.
    pub if_match: Option<IfMatch>,
    /// How long the caller waits for the result; `None` if it does not. With `if_match` it always waits up to 10 seconds.
    pub wait: Option<Duration>,
    pub origin: Origin,
}

/// An accepted edit or delete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change<T> {
    pub accepted: Accepted,
    /// The object after an edit, nothing after a delete. `None` if the caller did not wait, or not long enough.
    pub result: Option<T>,
}

/// What the caller of an edit or delete waits for.
pub(crate) struct Waiting {
    until: Option<Instant>,
    is_conditional: bool,
}

impl ChangeOptions {
    /// Called when the request begins, because its waiting time includes the time until the command is accepted.
    pub(crate) fn waiting(&self) -> Waiting {
        let is_conditional = self.if_match.is_some();
        let wait = match is_conditional {
            true => Some(CHECK_TIMEOUT),
            false => self.wait,
        };
        let until = wait.map(|wait| Instant::now() + wait);
        Waiting {
            until: until.map(|until| self.origin.deadline.map_or(until, |end| until.min(end))),
            is_conditional,
        }
    }
}

impl Ops {
    /// Waits until a worker has applied an accepted change of a chat or of a message in it. `read` returns the result as
    /// soon as there is one. If there is none in time, the change remains accepted, unless it has a condition: then its
    /// outcome is unknown.
    pub(crate) async fn wait_for_result<T, F>(
        &self,
        tenant: TenantId,
        chat: Number,
        accepted: Accepted,
        waiting: Waiting,
        read: impl Fn() -> F,
    ) -> Result<Change<T>>
    where
        F: Future<Output = Result<MaybeStored<T>>>,
    {
        let Some(until) = waiting.until else {
            let result = None;
            return Ok(Change { accepted, result });
        };
        if waiting.is_conditional {
            self.wait_for_check(tenant, chat, accepted, until).await?;
        }
        let result = match MaybeStored::wait_until_stored(time_left(until), read).await {
            Ok(MaybeStored::Stored(result)) => Some(result),
            // The object was deleted after its edit was accepted.
            Err(Error::Gone) => return Err(Error::Gone),
            Ok(MaybeStored::Processing) | Err(_) => None,
        };
        Ok(Change { accepted, result })
    }

    /// Waits until a worker has checked the condition of an accepted change. Fails if it did not hold.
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
        match MaybeStored::wait_until_stored(time_left(until), read).await {
            Ok(MaybeStored::Stored(true)) => Ok(()),
            Ok(MaybeStored::Stored(false)) => Err(Error::PreconditionFailed),
            Ok(MaybeStored::Processing) | Err(_) => Err(outcome_unknown(accepted)),
        }
    }
}

fn time_left(until: Instant) -> Duration {
    until.saturating_duration_since(Instant::now())
}

/// The revisions that an object has at least, once an edit of these fields is applied to it.
pub(crate) fn edited_revs(rev: Rev, edits_text: bool, edits_metadata: bool) -> FieldRevs {
    let rev_if = |is_edited| if is_edited { rev } else { Rev::CREATED };
    FieldRevs {
        text: rev_if(edits_text),
        metadata: rev_if(edits_metadata),
    }
}

/// The result of a delete, given the current state of its object.
pub(crate) fn deleted<T>(current: Result<MaybeStored<T>>) -> Result<MaybeStored<()>> {
    match current {
        Ok(_) => Ok(MaybeStored::Processing),
        Err(Error::Gone) => Ok(MaybeStored::Stored(())),
        Err(error) => Err(error),
    }
}

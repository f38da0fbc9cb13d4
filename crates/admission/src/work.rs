//! For whom the current task works.

use crate::requester::Requester;
use model::error::{Error, Result};
use parking_lot::Mutex;
use std::sync::Arc;

tokio::task_local! {
    static CURRENT: Work;
}

/// All that is done for one request, stream or webhook. Clones share it. A task that runs no `Work`
/// works for `Requester::SYSTEM`, so pass it on to a task that is spawned for a caller.
#[derive(Clone, Debug)]
pub struct Work(Arc<Mutex<State>>);

#[derive(Debug)]
struct State {
    requester: Requester,
    has_access: bool,
}

impl Work {
    pub fn of(requester: Requester) -> Self {
        Self(Arc::new(Mutex::new(State {
            requester,
            has_access: true,
        })))
    }

    pub fn current() -> Self {
        let current = CURRENT.try_with(Self::clone);
        current.unwrap_or_else(|_| Self::of(Requester::SYSTEM))
    }

    /// What `task` takes from pools counts for the requester of this work.
    pub fn run<F: Future>(self, task: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, task)
    }

    pub fn requester(&self) -> Requester {
        self.0.lock().requester
    }

    /// The caller is known now.
    pub fn set_requester(&self, requester: Requester) {
        self.0.lock().requester = requester;
    }

    /// From now on, `acquire` and `try_acquire` fail for this work. Its permits stay valid.
    pub fn end_access(&self) {
        self.0.lock().has_access = false;
    }
}

/// For whom the current task works. `Unauthenticated` after `end_access`.
pub(crate) fn current_requester() -> Result<Requester> {
    let current = CURRENT.try_with(|work| {
        let state = work.0.lock();
        state.has_access.then_some(state.requester)
    });
    let current = current.unwrap_or(Some(Requester::SYSTEM));
    current.ok_or(Error::Unauthenticated)
}

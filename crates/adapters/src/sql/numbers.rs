//! `Numbers` with one transaction per number (`CHAT_NUMBERING=mysql`): needs no Redis and leaves no
//! unused blocks, but each number costs a commit instead of a call to Redis.
//!
//! Whether a chat exists is read from its row, so all processes agree. Only between the confirm of
//! a new chat and the commit of its row does this process rely on a mark in its memory; other
//! processes answer "not stored yet" during that time. Claims are also kept only in this process.
//! That is safe, because the stored row decides what an idempotency key means: if two processes
//! take a number for the same uid at the same time, the result is one row and an alias.

use super::SqlStore;
use super::sequences::next_number;
use crate::memory::numbers::claims::{Claims, grant};
use async_trait::async_trait;
use model::error::{Error, Result};
use model::{ChatKey, Number, Scope, State, Uid};
use parking_lot::Mutex;
use ports::retry::retry;
use ports::{IdempotencyClaim, NumberGrant, Numbers, Sequences};
use std::collections::HashMap;
use telemetry::metrics;

pub struct SqlNumbers {
    store: SqlStore,
    /// Chats whose row is not stored yet, and deleted chats whose row is still live.
    marks: Mutex<HashMap<ChatKey, State>>,
    claims: Mutex<Claims>,
}

impl SqlNumbers {
    pub fn new(store: SqlStore) -> Self {
        Self {
            store,
            marks: Mutex::default(),
            claims: Mutex::default(),
        }
    }

    async fn existence(&self, scope: Scope) -> Result<Option<State>> {
        let chat = match scope {
            // The request was authenticated just before, so its application is live.
            Scope::Chats(_) => return Ok(Some(State::Live)),
            Scope::Messages(chat) | Scope::Revs(chat) => chat,
        };
        let stored = self.store.chat_state(chat).await?;
        let mut marks = self.marks.lock();
        let marked = marks.get(&chat).copied();
        if stored.is_some() && stored == marked {
            marks.remove(&chat);
        }
        Ok(match (stored, marked) {
            (Some(State::Deleted), _) | (_, Some(State::Deleted)) => Some(State::Deleted),
            (stored, marked) => stored.or(marked),
        })
    }

    async fn next(&self, scope: Scope) -> Result<Number> {
        let taken = self
            .store
            .write(async |tx| next_number(tx, scope).await)
            .await;
        match taken {
            // If the number was taken, it becomes a gap. Taking another one is correct in any case.
            Err(Error::OutcomeUnknown { .. }) => Err(Error::Busy(
                "it is unknown whether a number was taken".into(),
            )),
            result => result,
        }
    }
}

#[async_trait]
impl Numbers for SqlNumbers {
    async fn take(&self, scope: Scope, claim: Option<IdempotencyClaim>) -> Result<NumberGrant> {
        let Some(existence) = self.existence(scope).await? else {
            return Ok(NumberGrant::UnknownChat);
        };
        let next = async {
            let number = retry(|| self.next(scope)).await?;
            metrics::number_assigned(scope);
            Ok(number)
        };
        grant(&self.claims, scope.app(), claim, existence, next).await
    }

    fn settle(&self, _scope: Scope, uid: Uid, number: Number) {
        self.claims.lock().settled(uid, number);
    }

    async fn release(&self, _scope: Scope, uid: Uid, number: Number) {
        self.claims.lock().released(uid, number);
    }

    async fn is_claimed(&self, _scope: Scope, uid: Uid) -> Result<bool> {
        Ok(self.claims.lock().has_number(uid))
    }

    async fn mark(&self, chat: ChatKey, state: State) {
        let mut marks = self.marks.lock();
        let known = marks.entry(chat).or_insert(state);
        if state == State::Deleted {
            *known = State::Deleted;
        }
    }

    /// Removes the mark of a live chat: from now on only its row decides, which is read for each
    /// number.
    async fn begin_deletion(&self, chat: ChatKey) -> Result<()> {
        let mut marks = self.marks.lock();
        if marks.get(&chat) == Some(&State::Live) {
            marks.remove(&chat);
        }
        Ok(())
    }

    async fn last_assigned(&self, scope: Scope) -> Result<u64> {
        self.store.high(scope).await
    }

    /// Every number that was reserved was also assigned.
    async fn last_assigned_in(&self, scopes: &[Scope]) -> Result<Vec<Option<u64>>> {
        Ok(vec![None; scopes.len()])
    }

    /// Does nothing: numbers are not reserved in blocks, so there are none to return.
    async fn close(&self) -> Result<()> {
        Ok(())
    }
}

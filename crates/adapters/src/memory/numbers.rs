//! `Numbers` of a single process, from blocks that are reserved in SQL.
//!
//! A block is reserved before its first number is used, and the position within the block is only
//! in memory. After a crash the next block starts above every number that was ever taken, so no
//! number is given twice, and the rest of the old block is a gap. `close` returns unused numbers,
//! so a clean stop leaves no gap.

pub(crate) mod claims;

use crate::reserver::Reserver;
use async_trait::async_trait;
use claims::{Claims, grant};
use model::error::{Error, Result};
use model::{ChatKey, Number, Scope, State, Uid};
use parking_lot::Mutex;
use ports::{BlockRequest, IdempotencyClaim, NumberGrant, Numbers, Sequences, UnusedNumbers};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use telemetry::metrics;

pub struct MemoryNumbers {
    sequences: Arc<dyn Sequences>,
    reserver: Reserver,
    block: u32,
    scopes: Mutex<HashMap<Scope, Arc<Cell>>>,
    chats: Mutex<HashMap<ChatKey, Known>>,
    claims: Mutex<Claims>,
}

/// What `mark` and `begin_deletion` have said about a chat.
#[derive(Clone, Copy)]
enum Known {
    Live,
    /// About to be deleted: it counts as live until this time.
    LiveUntil(Instant),
    Deleted,
}

/// The current block of one scope. The lock is held while the next block is reserved, and other
/// callers wait for it.
type Cell = tokio::sync::Mutex<Option<Open>>;

#[derive(Clone, Copy)]
struct Open {
    last: u64,
    hi: u64,
}

impl MemoryNumbers {
    /// `block`: how many numbers are reserved at a time.
    pub fn new(sequences: Arc<dyn Sequences>, block: u32) -> Self {
        Self {
            reserver: Reserver::new(sequences.clone()),
            sequences,
            block,
            scopes: Mutex::default(),
            chats: Mutex::default(),
            claims: Mutex::default(),
        }
    }

    fn cell(&self, scope: Scope) -> Arc<Cell> {
        self.scopes.lock().entry(scope).or_default().clone()
    }

    fn existence(&self, scope: Scope) -> Option<State> {
        match scope {
            // The request was authenticated just before, so its application is live.
            Scope::Chats(_) => Some(State::Live),
            Scope::Messages(chat) | Scope::Revs(chat) => match self.chats.lock().get(&chat)? {
                Known::Live => Some(State::Live),
                Known::LiveUntil(end) => (Instant::now() < *end).then_some(State::Live),
                Known::Deleted => Some(State::Deleted),
            },
        }
    }

    async fn next(&self, scope: Scope) -> Result<Number> {
        let cell = self.cell(scope);
        let mut open = cell.lock().await;
        let block = match *open {
            Some(block) if block.last < block.hi => block,
            used_up => {
                let expected_lo = used_up.map(|block| block.hi);
                let block = self
                    .reserver
                    .reserve(BlockRequest {
                        scope,
                        size: self.block,
                        expected_lo,
                        at_least: 0,
                    })
                    .await?;
                metrics::number_block_reserved(scope);
                Open {
                    last: block.lo,
                    hi: block.hi,
                }
            }
        };
        let last = block.last + 1;
        *open = Some(Open { last, hi: block.hi });
        metrics::number_assigned(scope);
        Number::new(last).ok_or_else(|| Error::internal("a block beyond 2^53-1 was reserved"))
    }
}

#[async_trait]
impl Numbers for MemoryNumbers {
    async fn take(&self, scope: Scope, claim: Option<IdempotencyClaim>) -> Result<NumberGrant> {
        let Some(existence) = self.existence(scope) else {
            return Ok(NumberGrant::UnknownChat);
        };
        grant(
            &self.claims,
            scope.app(),
            claim,
            existence,
            self.next(scope),
        )
        .await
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
        let mut chats = self.chats.lock();
        let known = chats.entry(chat).or_insert(Known::Live);
        match (state, &known) {
            (State::Deleted, _) => *known = Known::Deleted,
            (State::Live, Known::LiveUntil(_)) => {
                *known = Known::LiveUntil(Instant::now() + Duration::from_secs(1));
            }
            (State::Live, Known::Live | Known::Deleted) => {}
        }
    }

    async fn begin_deletion(&self, chat: ChatKey) -> Result<()> {
        let mut chats = self.chats.lock();
        let known = chats.entry(chat).or_insert(Known::Live);
        if !matches!(known, Known::Deleted) {
            *known = Known::LiveUntil(Instant::now());
        }
        Ok(())
    }

    async fn last_assigned(&self, scope: Scope) -> Result<u64> {
        let cell = self.scopes.lock().get(&scope).cloned();
        if let Some(cell) = cell
            && let Some(open) = *cell.lock().await
        {
            return Ok(open.last);
        }
        self.sequences.high(scope).await
    }

    async fn close(&self) -> Result<()> {
        let cells: Vec<(Scope, Arc<Cell>)> = self.scopes.lock().drain().collect();
        let mut remainders = Vec::new();
        for (scope, cell) in cells {
            // The block is removed, so a late `take` has to reserve another one.
            if let Some(Open { last, hi }) = cell.lock().await.take()
                && last < hi
            {
                remainders.push(UnusedNumbers {
                    scope,
                    last,
                    block_end: hi,
                });
            }
        }
        self.sequences.give_back(&remainders).await
    }
}

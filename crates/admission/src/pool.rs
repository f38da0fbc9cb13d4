//! A semaphore that gives each requester a share.

use crate::fair_queue::FairQueue;
use crate::requester::{Group, Member, Requester};
use crate::share::{Taken, room, room_of_group};
use crate::work::current_requester;
use foldhash::HashMap;
use model::PoolKind;
use model::error::{Error, Result};
use parking_lot::Mutex;
use std::collections::hash_map::Entry;
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;
use telemetry::metrics::{self, PoolLimit};
use tokio::sync::oneshot;

/// Clones share the pool. Methods act for the requester of the current `Work`, unless they take
/// one. They fail with `ShareExceeded` if the requester or its group has too much already, with
/// `Busy` if others have, and with `Unauthenticated` if the access of the work has ended.
#[derive(Clone)]
pub struct Pool(Arc<Mutex<State>>);

struct State {
    accounts: Accounts,
    /// None of them has room.
    waiting: FairQueue<oneshot::Sender<Permit>>,
}

struct Accounts {
    kind: PoolKind,
    capacity: usize,
    max_per_user: usize,
    all: usize,
    /// Without those that have nothing.
    groups: HashMap<Group, usize>,
    members: HashMap<Requester, usize>,
}

/// A part of a pool. It is returned when it is dropped.
#[must_use]
pub struct Permit {
    pool: Pool,
    requester: Requester,
    amount: usize,
}

impl Pool {
    pub fn new(kind: PoolKind, capacity: usize) -> Self {
        Self(Arc::new(Mutex::new(State {
            accounts: Accounts {
                kind,
                capacity,
                max_per_user: usize::MAX,
                all: 0,
                groups: HashMap::default(),
                members: HashMap::default(),
            },
            waiting: FairQueue::default(),
        })))
    }

    /// No user gets more than this, however much is free.
    #[must_use]
    pub fn with_max_per_user(self, amount: usize) -> Self {
        self.0.lock().accounts.max_per_user = amount;
        self
    }

    /// Does not wait.
    pub fn try_acquire(&self, amount: usize) -> Result<Permit> {
        self.try_acquire_for(current_requester()?, amount)
    }

    pub fn try_acquire_for(&self, requester: Requester, amount: usize) -> Result<Permit> {
        let accounts = &mut self.0.lock().accounts;
        if accounts.room(requester) < amount {
            return Err(accounts.refuse(requester, amount));
        }
        Ok(self.grant(accounts, requester, amount))
    }

    /// Waits for the requester's turn and for room for one, but not longer than `timeout`.
    pub async fn acquire(&self, timeout: Duration) -> Result<Permit> {
        let requester = current_requester()?;
        let granted = {
            let mut state = self.0.lock();
            if state.accounts.room(requester) > 0 {
                return Ok(self.grant(&mut state.accounts, requester, 1));
            }
            let (sender, granted) = oneshot::channel();
            state.waiting.push(requester, sender);
            granted
        };
        match tokio::time::timeout(timeout, granted).await {
            // The access may have ended meanwhile.
            Ok(Ok(permit)) => current_requester().map(|_| permit),
            Ok(Err(_)) | Err(_) => Err(self.0.lock().accounts.refuse(requester, 1)),
        }
    }

    /// Counts what exists already and cannot be refused, even beyond the capacity.
    pub fn overdraw(&self, requester: Requester, amount: usize) -> Permit {
        self.grant(&mut self.0.lock().accounts, requester, amount)
    }

    pub fn has_room_for(&self, requester: Requester) -> bool {
        self.0.lock().accounts.room(requester) > 0
    }

    /// How much all requesters have taken.
    pub fn in_use(&self) -> usize {
        self.0.lock().accounts.all
    }

    fn grant(&self, accounts: &mut Accounts, requester: Requester, amount: usize) -> Permit {
        accounts.add(requester, amount);
        Permit {
            pool: self.clone(),
            requester,
            amount,
        }
    }
}

impl Permit {
    /// Takes more, without waiting.
    pub fn grow(&mut self, amount: usize) -> Result<()> {
        let accounts = &mut self.pool.0.lock().accounts;
        if accounts.room(self.requester) < amount {
            return Err(accounts.refuse(self.requester, amount));
        }
        accounts.add(self.requester, amount);
        self.amount += amount;
        Ok(())
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut granted = Vec::new();
        {
            let State { accounts, waiting } = &mut *self.pool.0.lock();
            accounts.remove(self.requester, self.amount);
            let mut returned_by = Some(self.requester.group).filter(|_| self.amount > 0);
            while accounts.all < accounts.capacity
                && let Some((requester, waiter)) = waiting.pop_if(|next| {
                    accounts.room(next) > 0
                        || returned_by.is_some_and(|group| accounts.may_take_over(next, group))
                })
            {
                if !waiter.is_closed() {
                    returned_by = None;
                    granted.push((waiter, self.pool.grant(accounts, requester, 1)));
                }
            }
        }
        // Without the lock: if a waiter has just given up, its permit is dropped here.
        for (waiter, permit) in granted {
            let _ = waiter.send(permit);
        }
    }
}

impl Accounts {
    fn room(&self, requester: Requester) -> usize {
        if requester.group == Group::System {
            return self.capacity.saturating_sub(self.all);
        }
        let taken = self.taken(requester);
        room(taken, self.capacity).min(self.below_maximum(requester, taken))
    }

    /// Whether the requester gets what a group that has more has just returned, although it has no
    /// room. Otherwise the many members of that group would take it again, each as its first.
    fn may_take_over(&self, requester: Requester, from: Group) -> bool {
        let taken = self.taken(requester);
        self.groups.get(&from) > Some(&taken.group) && self.below_maximum(requester, taken) > 0
    }

    fn below_maximum(&self, requester: Requester, taken: Taken) -> usize {
        match requester.member {
            Member::User(_) => self.max_per_user.saturating_sub(taken.member),
            Member::Owner | Member::Address(_) => usize::MAX,
        }
    }

    fn taken(&self, requester: Requester) -> Taken {
        Taken {
            all: self.all,
            group: self.groups.get(&requester.group).map_or(0, |held| *held),
            member: self.members.get(&requester).map_or(0, |held| *held),
        }
    }

    fn refuse(&self, requester: Requester, amount: usize) -> Error {
        let taken = self.taken(requester);
        let limit = if taken.group == 0 || self.all + amount > self.capacity {
            PoolLimit::Pool
        } else if room_of_group(taken, self.capacity) < amount {
            PoolLimit::Application
        } else {
            match requester.member {
                Member::User(_) => PoolLimit::User,
                Member::Address(_) => PoolLimit::Address,
                Member::Owner => PoolLimit::Application,
            }
        };
        metrics::admission_refused(self.kind, limit);
        match limit {
            PoolLimit::Pool => Error::Busy(format!("the pool '{}' is full", self.kind.as_str())),
            _ => Error::ShareExceeded(self.kind),
        }
    }

    fn add(&mut self, requester: Requester, amount: usize) {
        if amount > 0 {
            self.all += amount;
            *self.groups.entry(requester.group).or_default() += amount;
            *self.members.entry(requester).or_default() += amount;
        }
    }

    fn remove(&mut self, requester: Requester, amount: usize) {
        self.all -= amount;
        subtract(&mut self.groups, requester.group, amount);
        subtract(&mut self.members, requester, amount);
    }
}

fn subtract<K: Eq + Hash>(amounts: &mut HashMap<K, usize>, key: K, amount: usize) {
    if let Entry::Occupied(mut held) = amounts.entry(key) {
        *held.get_mut() -= amount;
        if *held.get() == 0 {
            held.remove();
        }
    }
}

#[cfg(test)]
mod tests;

//! Callers with the same key take turns, first come, first served. Otherwise a caller could be
//! overtaken forever.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, Weak};
use tokio::sync::OwnedMutexGuard;

/// How many locks are kept before the unused ones are removed.
const MANY: usize = 1_024;

pub struct Turns<K>(Mutex<HashMap<K, Weak<Lock>>>);

type Lock = tokio::sync::Mutex<()>;

impl<K> Default for Turns<K> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: Eq + Hash> Turns<K> {
    /// Waits for the caller's turn. The turn ends when the returned guard is dropped.
    pub async fn wait(&self, key: K) -> OwnedMutexGuard<()> {
        self.lock_of(key).lock_owned().await
    }

    fn lock_of(&self, key: K) -> Arc<Lock> {
        let mut locks = self.0.lock();
        if let Some(lock) = locks.get(&key).and_then(Weak::upgrade) {
            return lock;
        }
        if locks.len() >= MANY {
            locks.retain(|_, lock| lock.strong_count() > 0);
        }
        let lock = Arc::new(Lock::default());
        locks.insert(key, Arc::downgrade(&lock));
        lock
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn unused_locks_are_removed() {
        let turns = Turns::default();
        let mine = turns.wait(0).await;
        for key in 1..10_000 {
            turns.wait(key).await;
        }
        assert!(turns.0.lock().len() <= MANY + 1);
        let mut waiting = Box::pin(turns.wait(0));
        assert!(futures::poll!(&mut waiting).is_pending());
        drop(mine);
        waiting.await;
    }
}

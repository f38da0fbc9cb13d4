//! A cache for the 10,000 keys that were used last.

use lru::LruCache;
use parking_lot::Mutex;
use std::hash::{BuildHasher, Hash, RandomState};
use std::num::NonZero;

const MAX_KEYS: NonZero<usize> = NonZero::new(10_000).unwrap();

/// Keeps only a hash of each key, so a key can be a secret, or long.
pub(crate) struct Recent<V> {
    values: Mutex<LruCache<u64, V>>,
    hasher: RandomState,
}

impl<V> Default for Recent<V> {
    fn default() -> Self {
        Self {
            values: Mutex::new(LruCache::sparse(MAX_KEYS)),
            hasher: RandomState::new(),
        }
    }
}

impl<V: Clone> Recent<V> {
    pub(crate) fn get(&self, key: impl Hash) -> Option<V> {
        let key = self.hasher.hash_one(key);
        self.values.lock().get(&key).cloned()
    }

    /// Reads and changes the value of `key` in one step.
    pub(crate) fn update<T>(&self, key: impl Hash, change: impl FnOnce(&mut Option<V>) -> T) -> T {
        let key = self.hasher.hash_one(key);
        let mut values = self.values.lock();
        let mut value = values.pop(&key);
        let result = change(&mut value);
        if let Some(value) = value {
            values.put(key, value);
        }
        result
    }

    pub(crate) fn set(&self, key: impl Hash, value: Option<V>) {
        self.update(key, |old| *old = value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_new_keys_do_not_replace_one_that_is_in_use() {
        let recent = Recent::default();
        recent.set("used", Some(1));
        for key in 0..3 * MAX_KEYS.get() {
            recent.set(key, Some(0));
            assert_eq!(recent.get("used"), Some(1));
        }
        assert_eq!(recent.get(0_usize), None);
    }
}

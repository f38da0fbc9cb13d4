//! The applications of keys that were valid lately.
//!
//! Until it is authenticated, a request with such a key counts for that application. So anonymous
//! clients, however many they are, cannot keep it out. This grants no access.

use model::AppId;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

const MAX_KEYS: usize = 10_000;

#[derive(Default)]
pub(crate) struct KnownKeys {
    /// The id and the token of the application, by the hash of the key.
    applications: Mutex<HashMap<u64, (AppId, Arc<str>)>>,
    hasher: RandomState,
}

impl KnownKeys {
    pub(crate) fn get(&self, key: &str) -> Option<(AppId, Arc<str>)> {
        let key = self.hasher.hash_one(key);
        self.applications.lock().get(&key).cloned()
    }

    pub(crate) fn insert(&self, key: &str, app: AppId, token: &str) {
        let mut applications = self.applications.lock();
        if applications.len() >= MAX_KEYS {
            applications.clear();
        }
        applications.insert(self.hasher.hash_one(key), (app, token.into()));
    }

    pub(crate) fn remove(&self, key: &str) {
        self.applications.lock().remove(&self.hasher.hash_one(key));
    }
}

//! The applications of keys that were valid in requests that name their application in the body.
//!
//! Until its body has arrived, such a request counts for that application. So anonymous clients,
//! however many they are, cannot keep it out. This grants no access.

use model::AppId;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};

const MAX_KEYS: usize = 10_000;

#[derive(Default)]
pub(crate) struct KnownKeys {
    /// By the hash of the key.
    apps: Mutex<HashMap<u64, AppId>>,
    hasher: RandomState,
}

impl KnownKeys {
    pub(crate) fn get(&self, key: &str) -> Option<AppId> {
        self.apps.lock().get(&self.hasher.hash_one(key)).copied()
    }

    /// `None`: the key was refused.
    pub(crate) fn set(&self, key: &str, app: Option<AppId>) {
        let (mut apps, key) = (self.apps.lock(), self.hasher.hash_one(key));
        if apps.len() >= MAX_KEYS {
            apps.clear();
        }
        match app {
            Some(app) => apps.insert(key, app),
            None => apps.remove(&key),
        };
    }
}

//! The last look-up of each credential. The thousands of streams of an application share it when
//! they check their access.

use crate::error::HttpProblem;
use model::TenantId;
use ops::Credential;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OnceCell;
use tokio::time::Instant;

const MAX_KEYS: usize = 10_000;

#[derive(Default)]
pub(crate) struct RecentLookUps {
    /// With the time at which it began, by the hash of application and credential.
    look_ups: Mutex<HashMap<u64, (Instant, LookUp)>>,
    hasher: RandomState,
}

type LookUp = Arc<OnceCell<Result<TenantId, HttpProblem>>>;

impl RecentLookUps {
    /// A look-up that has begun within `max_age`, or else an empty one.
    pub(crate) fn get(&self, token: &str, credential: Credential<'_>, max_age: Duration) -> LookUp {
        let key = self.hasher.hash_one((token, credential));
        let mut look_ups = self.look_ups.lock();
        if let Some((_, recent)) = look_ups.get(&key).filter(|(at, _)| at.elapsed() < max_age) {
            return recent.clone();
        }
        if look_ups.len() >= MAX_KEYS {
            look_ups.clear();
        }
        let new = LookUp::default();
        look_ups.insert(key, (Instant::now(), new.clone()));
        new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_checks_of_the_same_credential_at_nearly_the_same_time_share_a_look_up() {
        let (recent, second) = (RecentLookUps::default(), Duration::from_secs(1));
        let first = recent.get("a", Credential::Key("k"), second);
        let is_shared =
            |token, key| Arc::ptr_eq(&first, &recent.get(token, Credential::Key(key), second));
        assert!(is_shared("a", "k") && !is_shared("b", "k") && !is_shared("a", "other"));
        tokio::time::advance(second).await;
        assert!(!is_shared("a", "k"));
    }
}

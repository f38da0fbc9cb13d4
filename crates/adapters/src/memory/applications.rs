//! A cache of applications in memory, for a process that is the only user of its store. Entries are
//! kept for ten seconds, because what an application uses of its quota changes without
//! `invalidate`.

use async_trait::async_trait;
use model::Token;
use model::error::Result;
use parking_lot::Mutex;
use ports::{ApplicationRecord, ApplicationRecords};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const MAX_ENTRIES: usize = 10_000;
const ENTRY_TTL: Duration = Duration::from_secs(10);

pub struct MemoryApplications {
    inner: Arc<dyn ApplicationRecords>,
    cache: Mutex<Cache>,
}

#[derive(Default)]
struct Cache {
    /// The applications, and until when they are valid.
    entries: HashMap<Token, (Instant, ApplicationRecord)>,
    /// The number of calls of `invalidate`. A result that was read before such a call is not cached
    /// after it.
    invalidations: u64,
}

impl MemoryApplications {
    pub fn new(inner: Arc<dyn ApplicationRecords>) -> Self {
        Self {
            inner,
            cache: Mutex::default(),
        }
    }
}

#[async_trait]
impl ApplicationRecords for MemoryApplications {
    async fn find(&self, token: Token) -> Result<Option<ApplicationRecord>> {
        let asked_at = Instant::now();
        let invalidations = {
            let cache = self.cache.lock();
            if let Some((valid_until, application)) = cache.entries.get(&token)
                && asked_at < *valid_until
            {
                return Ok(Some(application.clone()));
            }
            cache.invalidations
        };
        let found = self.inner.find(token).await?;
        let mut cache = self.cache.lock();
        if let Some(application) = &found
            && cache.invalidations == invalidations
        {
            if cache.entries.len() >= MAX_ENTRIES {
                cache.entries.clear();
            }
            let entry = (asked_at + ENTRY_TTL, application.clone());
            cache.entries.insert(token, entry);
        }
        Ok(found)
    }

    async fn invalidate(&self, token: Token) -> Result<()> {
        let mut cache = self.cache.lock();
        cache.invalidations += 1;
        cache.entries.remove(&token);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::rates::Rates;
    use model::{AppId, Quota, Usage};
    use std::sync::atomic::{AtomicU64, Ordering};

    /// An application that stores one message more each time it is read.
    #[derive(Default)]
    struct GrowingApplication(AtomicU64);

    #[async_trait]
    impl ApplicationRecords for GrowingApplication {
        async fn find(&self, token: Token) -> Result<Option<ApplicationRecord>> {
            let messages = self.0.fetch_add(1, Ordering::SeqCst);
            Ok(Some(ApplicationRecord {
                erased_at: model::Millis::new(0),
                app: AppId::from_stored(1),
                token,
                idem_salt: [0; 32],
                keys: Vec::new(),
                quota: Quota::default(),
                rate_limit: Rates::OFF,
                used: Usage {
                    messages,
                    ..Usage::default()
                },
            }))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn what_an_application_uses_is_read_again_after_ten_seconds() {
        let cache = MemoryApplications::new(Arc::new(GrowingApplication::default()));
        let mut used = Vec::new();
        for seconds_later in [0, 9, 1, 9, 1] {
            tokio::time::advance(Duration::from_secs(seconds_later)).await;
            let found = cache.find(Token::from_random([5; 16])).await.unwrap();
            used.push(found.unwrap().used.messages);
        }
        assert_eq!(used, [0, 0, 1, 1, 2]);
    }
}

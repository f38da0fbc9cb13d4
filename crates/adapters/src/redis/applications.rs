//! A cache of applications in Redis. Entries are kept for a minute.
//!
//! An entry must not outlive a change of its application, even if any process crashes at any time.
//! So a change first removes the entry and blocks caching, and fails if it cannot. The block lasts
//! longer than the change and every read of the store that began before it. If Redis restarts with
//! an older copy of its data, the entries in it are not trusted, like the records of numbers.
//!
//! Each process relies for 50 ms on what it was sent, so that a busy one rarely asks. A change
//! begins only after this time, when no process has an older copy any more.
//!
//! The entries do not grant access: they contain hashes of random keys, and the salt. The salt
//! turns idempotency keys into uids and needs no protection: with it, one can at most check whether
//! a guessed idempotency key belongs to a uid. Tokens can be secrets, so the Redis key contains
//! only a hash of the token. Anyone with write access to this Redis can grant themselves access,
//! just as they can break numbering, so only the system itself may have accounts on it.

mod cached_application;

use super::RedisServer;
use super::script::Script;
use super::tags::{Tag, TagBatcher};
use crate::batcher::group;
use async_trait::async_trait;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use model::Token;
use model::error::Result;
use parking_lot::Mutex;
use ports::{ApplicationRecord, ApplicationRecords};
use sha2::{Digest, Sha256};
use std::collections::HashMap;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long a process relies on an entry, counted from before it asked for it.
const COPY_TTL: Duration = Duration::from_millis(50);
const MAX_COPIES: usize = 10_000;
/// How long an entry is kept. Also how long a revoked key may work in a process that still reaches
/// the old primary after a failover.
const ENTRY_TTL_MS: u32 = 60 * 1_000;
/// An application that was read from the store is cached only if reading it took no longer than
/// this.
const MAX_READ_MS: u32 = 5_000;
/// How long caching is blocked from the beginning of a change, and again from its end: longer than
/// a change and a read of the store take together.
const INVALIDATION_MS: u32 = 120_000;

static FIND: LazyLock<Script> =
    LazyLock::new(|| Script::fenced(include_str!("applications/find.lua")));
static PUT: LazyLock<Script> =
    LazyLock::new(|| Script::fenced(include_str!("applications/put.lua")));
static INVALIDATE: LazyLock<Script> =
    LazyLock::new(|| Script::new(include_str!("applications/invalidate.lua")));

/// `ApplicationRecords` that rarely reads the store. While Redis is unavailable, `find` always
/// reads the store, and `invalidate` fails with `Unavailable`, so that keys cannot be changed.
pub struct CachedApplications {
    server: RedisServer,
    /// Looks applications up in Redis. The result is `None` if Redis is unavailable.
    lookups: TagBatcher<Token, Option<CacheResponse>>,
    /// The entries that Redis has returned, and until when they are valid.
    copies: Mutex<HashMap<Token, (Instant, ApplicationRecord)>>,
    inner: Arc<dyn ApplicationRecords>,
}

/// The response of `find.lua`.
#[derive(Clone)]
struct CacheResponse {
    /// The fencing token and the time of the Redis process.
    fencing_token: String,
    time_ms: u64,
    cached: Option<ApplicationRecord>,
}

impl CachedApplications {
    pub fn new(server: RedisServer, inner: Arc<dyn ApplicationRecords>) -> Self {
        let connection = server.clone();
        Self {
            lookups: TagBatcher::new(server.clone(), move |tokens| {
                look_up(connection.clone(), tokens)
            }),
            server,
            copies: Mutex::default(),
            inner,
        }
    }
}

fn key(server: &RedisServer, token: Token) -> String {
    server.application_key(&name(token))
}

fn name(token: Token) -> String {
    URL_SAFE_NO_PAD.encode(&Sha256::digest(token.as_str())[..16])
}

/// Looks up all applications in one call. Returns a response for each, in their order.
async fn look_up(server: RedisServer, tokens: Vec<Token>) -> Vec<Option<CacheResponse>> {
    let (distinct, index_of) = group(tokens);
    let keys = distinct.iter().map(|(token, _)| key(&server, *token));
    let call = keys.fold(FIND.call(), |call, key| call.key(&key));
    let found: Option<(String, u64, Vec<String>)> = call.try_run(&server).await;
    let Some((fencing_token, time_ms, values)) = found else {
        return vec![None; index_of.len()];
    };
    let cached = distinct.iter().zip(values);
    let cached: Vec<_> = cached
        .map(|((token, _), value)| cached_application::decode(&value, *token))
        .collect();
    let response = |index: usize| CacheResponse {
        fencing_token: fencing_token.clone(),
        time_ms,
        cached: cached.get(index).cloned().flatten(),
    };
    index_of
        .into_iter()
        .map(|index| Some(response(index)))
        .collect()
}

#[async_trait]
impl ApplicationRecords for CachedApplications {
    async fn find(&self, token: Token) -> Result<Option<ApplicationRecord>> {
        let asked_at = Instant::now();
        if let Some((valid_until, copy)) = self.copies.lock().get(&token)
            && asked_at < *valid_until
        {
            return Ok(Some(copy.clone()));
        }
        let tag = Tag::of_name(&name(token));
        let Some(response) = self.lookups.submit(tag, token).await.flatten() else {
            return self.inner.find(token).await;
        };
        let CacheResponse {
            fencing_token,
            time_ms,
            cached,
        } = response;
        if let Some(tenant) = cached {
            let mut copies = self.copies.lock();
            if copies.len() >= MAX_COPIES {
                copies.clear();
            }
            copies.insert(token, (asked_at + COPY_TTL, tenant.clone()));
            return Ok(Some(tenant));
        }
        let found = self.inner.find(token).await?;
        if let Some(tenant) = &found {
            let key = key(&self.server, token);
            let put = PUT
                .call()
                .key(&key)
                .arg(cached_application::encode(tenant)?);
            let put = put
                .arg(fencing_token)
                .arg(time_ms)
                .arg(MAX_READ_MS)
                .arg(ENTRY_TTL_MS);
            put.try_run::<()>(&self.server).await;
        }
        Ok(found)
    }

    async fn invalidate(&self, token: Token) -> Result<()> {
        let key = key(&self.server, token);
        let call = INVALIDATE.call().key(&key).arg(INVALIDATION_MS);
        call.run::<()>(&self.server).await?;
        sleep(COPY_TTL).await;
        Ok(())
    }
}

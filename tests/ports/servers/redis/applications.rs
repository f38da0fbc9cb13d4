//! Conformance tests of `CachedApplications`.

use super::private_redis::PrivateRedis;
use super::takers::sqlite;
use super::{Shared, endpoint};
use crate::conformance::{self, Store};
use adapters::redis::{CachedApplications, RedisServer};
use ports::ApplicationRecords;
use std::sync::Arc;

type Wrap = Box<dyn Fn(Arc<dyn ApplicationRecords>) -> Arc<dyn ApplicationRecords> + Send + Sync>;

fn wrap(server: RedisServer) -> Wrap {
    Box::new(move |inner| Arc::new(CachedApplications::new(server.clone(), inner)))
}

macro_rules! promises {
    ($($promise:ident),* $(,)?) => {
        $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
        async fn $promise() {
            let Some(shared) = Shared::new() else { return };
            let (sqlite, _dir) = sqlite().await;
            let store = Store::of(sqlite.clone());
            conformance::application_cache::$promise(store, wrap(shared.open())).await;
            sqlite.close().await;
        })*
    };
}

promises!(
    a_tenant_that_was_found_is_cached,
    every_process_sees_a_change_immediately,
    a_new_quota_applies_to_the_next_request_in_every_process,
    a_read_that_began_before_a_change_is_not_cached_after_it,
    a_change_whose_caller_disconnected_is_seen,
);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_older_copy_of_the_cache_restores_no_revoked_key() {
    let Some(redis) = PrivateRedis::start().await else {
        return;
    };
    let (sqlite, _dir) = sqlite().await;
    let server = redis.open();
    let redis = tokio::sync::Mutex::new(redis);
    conformance::application_cache::an_older_copy_of_the_cache_restores_no_revoked_key(
        Store::of(sqlite.clone()),
        wrap(server),
        async || {
            redis.lock().await.command(&["SAVE"]).unwrap();
        },
        async || {
            let mut redis = redis.lock().await;
            redis.kill();
            redis.start_again().await;
        },
    )
    .await;
    sqlite.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_the_cache_reads_succeed_and_keys_cannot_be_revoked() {
    let (sqlite, _dir) = sqlite().await;
    let server = RedisServer::open(&endpoint("redis://127.0.0.1:1"), "test").unwrap();
    let promise =
        conformance::application_cache::without_the_cache_reads_succeed_and_keys_cannot_be_revoked;
    promise(Store::of(sqlite.clone()), wrap(server)).await;
    sqlite.close().await;
}

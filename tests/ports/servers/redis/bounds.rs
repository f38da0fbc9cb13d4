//! What one application can store in Redis.

use super::private_redis::PrivateRedis;
use super::requirements::use_everything;
use super::takers::{new_claim, sqlite};
use adapters::redis::RedisNumbers;
use futures::future::try_join_all;
use model::{AppId, Scope};
use ports::Numbers;
use redis::FromRedisValue;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_kind_of_key_is_documented_with_its_bound() {
    const DOCUMENT: &str = include_str!("../../../../docs/limits.md");
    let Some(redis) = PrivateRedis::start().await else {
        return;
    };
    use_everything(&redis.open()).await;
    let keys = redis.command(&["KEYS", "*"]).unwrap();
    let keys = Vec::<String>::from_redis_value(keys).unwrap();
    let stored: BTreeSet<&str> = keys
        .iter()
        .filter_map(|key| key.split(':').nth(1))
        .collect();
    let rows = DOCUMENT.lines().filter_map(|line| line.strip_prefix("| `"));
    let documented = rows.filter_map(|row| Some(row.split_once(":*` |")?.0));
    assert_eq!(stored, documented.collect());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_application_with_too_many_claims_loses_its_oldest_ones() {
    let Some(redis) = PrivateRedis::start().await else {
        return;
    };
    let (store, _dir) = sqlite().await;
    let sequences = Arc::new(store.clone());
    let numbers = RedisNumbers::new(redis.open(), sequences, 100_000, Duration::ZERO);
    let [busy, other] = [1, 2].map(|id| Scope::Chats(AppId::from_stored(id)));
    let first = [
        (other, new_claim()),
        (busy, new_claim()),
        (busy, new_claim()),
    ];
    for (scope, claim) in first {
        numbers.take(scope, Some(claim)).await.unwrap();
    }
    let further: Vec<_> = (1..RedisNumbers::MAX_CLAIMS).map(|_| new_claim()).collect();
    for claims in further.chunks(500) {
        let taking = claims.iter().map(|claim| numbers.take(busy, Some(*claim)));
        try_join_all(taking).await.unwrap();
    }
    let asking = first.map(|(scope, claim)| numbers.is_claimed(scope, claim.uid));
    assert_eq!(try_join_all(asking).await.unwrap(), [true, false, true]);
    numbers.close().await.unwrap();
    store.close().await;
}

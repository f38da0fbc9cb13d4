//! The adapters on Redis in cluster mode, with the documented account.

use super::endpoint;
use super::requirements::{create_documented_account, use_everything};
use super::server::not_ready;
use super::takers::{APPLICATIONS, Takers, new_claim, numbers, open, scope, sqlite};
use crate::conformance::{self, Store};
use adapters::redis::{CachedApplications, RedisLimiter, RedisNumbers, RedisServer};
use futures::future::join_all;
use model::rates::Rate;
use model::{AppId, Millis, Scope, Token};
use ports::{ApplicationRecords, Limiter, NumberGrant, Numbers};
use std::sync::Arc;
use testkit::replicated::redis::{RedisCluster, run, send};
use testkit::servers::{self, REDIS, REDIS_TLS};

/// A cluster, and the URL of one of its replicas.
async fn start() -> Option<(RedisCluster, String)> {
    let cluster = RedisCluster::start().await?;
    create_documented_account(&cluster.nodes, "chat").await;
    let url = cluster.nodes[5]
        .address(REDIS)
        .replace("://", "://chat:secret@");
    Some((cluster, url))
}

async fn take(numbers: &RedisNumbers, scope: Scope) -> u64 {
    match numbers.take(scope, None).await {
        Ok(NumberGrant::Given(number)) => number.get(),
        other => panic!("expected a number, got {other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_promise_holds_in_cluster_mode() {
    let Some((_cluster, url)) = start().await else {
        return;
    };
    let server = |promise| RedisServer::open(&endpoint(&url), &format!("chat:{promise}")).unwrap();
    macro_rules! of_numbers {
        ($($promise:ident),* $(,)?) => {$({
            let (server, (store, _dir)) = (server(stringify!($promise)), sqlite().await);
            let sequences = store.clone();
            let open = move || -> Arc<dyn Numbers> { Arc::new(numbers(&server, &sequences)) };
            Box::pin(conformance::numbers::$promise(Box::new(open))).await;
            store.close().await;
        })*};
    }
    macro_rules! of_limiter {
        ($($promise:ident),* $(,)?) => {$({
            let limiter = RedisLimiter::new(server(stringify!($promise)), 1).with_callers_clock();
            Box::pin(conformance::limiter::$promise(Arc::new(limiter))).await;
        })*};
    }
    crate::promises_of_numbers!(of_numbers);
    crate::promises_of_limiter!(of_limiter);
    use_everything(&open(&url)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_requests_of_many_applications_reach_their_shards() {
    let Some((cluster, url)) = start().await else {
        return;
    };
    let (server, (store, _dir)) = (open(&url), sqlite().await);
    let (taking, claim) = (numbers(&server, &store), new_claim());
    let scopes: Vec<_> = (0..200)
        .map(|id| Scope::Chats(AppId::from_stored(id)))
        .collect();
    let take_all = async || {
        let taken = join_all(scopes.iter().map(|scope| taking.take(*scope, Some(claim)))).await;
        taken.into_iter().map(Result::unwrap).collect::<Vec<_>>()
    };
    let first = model::Number::new(1).unwrap();
    assert_eq!(take_all().await, vec![NumberGrant::Given(first); 200]);
    for scope in &scopes {
        taking.settle(*scope, claim.uid, first);
    }
    taking.close().await.unwrap();
    assert_eq!(take_all().await, vec![NumberGrant::Replay(first); 200]);

    // Without Redis, each of these 100 processes would have a much lower limit.
    let (limiter, rate) = (
        RedisLimiter::new(server.clone(), 100),
        Rate::per_second(10).unwrap(),
    );
    let keys: Vec<_> = (0..200).map(|key| format!("key {key}")).collect();
    let verdicts = join_all(
        keys.iter()
            .map(|key| limiter.take(key, rate, Millis::new(0))),
    )
    .await;
    assert!(
        verdicts.iter().all(|verdict| verdict.limit == 20),
        "{verdicts:?}"
    );

    let records = Store::of(store.clone());
    let cache = CachedApplications::new(server.clone(), Arc::new(store.clone()));
    let mut tokens: Vec<Token> = Vec::new();
    for _ in 0..20 {
        tokens.push(records.new_token().await);
    }
    for found in join_all(tokens.iter().map(|token| cache.find(*token))).await {
        assert!(found.unwrap().is_some());
    }
    let keys = async |pattern| {
        let mut all = Vec::new();
        for node in &cluster.nodes[..3] {
            all.extend(send::<Vec<String>>(node, &["KEYS", pattern]).await.unwrap());
        }
        all
    };
    assert_eq!(keys("*:application:*").await.len(), 20);

    run(&cluster.nodes[2], &["SET", "foo", "of another prefix"]).await;
    server.delete_keys().await.unwrap();
    assert_eq!(keys("*").await, ["foo"]);
    store.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_is_ready_only_if_every_primary_is() {
    let Some((cluster, url)) = start().await else {
        return;
    };
    let ca_file = servers::address(servers::CA_FILE).unwrap();
    let mut encrypted = endpoint(&cluster.nodes[0].address(REDIS_TLS));
    encrypted.trust.ca_pem = Some(std::fs::read(ca_file).unwrap());
    RedisServer::open(&encrypted, "chat")
        .unwrap()
        .ready()
        .await
        .unwrap();
    let server = open(&url);
    for primary in &cluster.nodes[..3] {
        server.ready().await.unwrap();
        run(
            primary,
            &["CONFIG", "SET", "maxmemory-policy", "volatile-lru"],
        )
        .await;
        let why = not_ready(server.clone()).await;
        assert!(
            why.contains("noeviction") && why.contains(&primary.address(REDIS)),
            "{why}"
        );
        run(
            primary,
            &["CONFIG", "SET", "maxmemory-policy", "noeviction"],
        )
        .await;
    }
    let why = not_ready(open(&format!("{url}/1"))).await;
    assert!(why.contains("remove the number of the database"), "{why}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_shard_that_hangs_does_not_delay_the_others() {
    let Some((cluster, url)) = start().await else {
        return;
    };
    let takers = Takers::start(&url).await;
    let shard = [&cluster.nodes[0], &cluster.nodes[3]];
    shard.iter().for_each(|node| node.pause());
    // This would take minutes if each batch waited for the timeout of the first shard.
    for _ in 0..3 {
        takers.wait_for_more(&[1, 2]).await;
    }
    shard.iter().for_each(|node| node.resume());
    takers.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn numbers_rise_while_their_slot_moves_to_another_node_and_back() {
    let Some((cluster, url)) = start().await else {
        return;
    };
    let (store, _dir) = sqlite().await;
    let numbers = numbers(&open(&url), &store);
    let ((_, slot), scope) = (APPLICATIONS[0], scope(0));
    let mut given = vec![take(&numbers, scope).await];
    for (from, to) in [(0, 1), (1, 0)] {
        cluster.begin_move(slot, from, to).await;
        given.push(take(&numbers, scope).await);
        cluster.move_keys(slot, from, to).await;
        // `ASK`. The other node does not trust the record, so a block is installed there.
        given.push(take(&numbers, scope).await);
        // `TRYAGAIN`, because the claim does not exist yet.
        let refused = numbers.take(scope, Some(new_claim())).await.unwrap_err();
        assert!(
            refused.to_string().contains("a slot is moving"),
            "{refused}"
        );
        cluster.end_move(slot, from, to).await;
        // `MOVED`.
        given.push(take(&numbers, scope).await);
    }
    assert!(given.is_sorted_by(|one, next| one < next), "{given:?}");
    numbers.close().await.unwrap();
    store.close().await;
}

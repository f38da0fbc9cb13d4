//! What the adapters need from a Redis server: the rights of the documented account are enough.

use super::endpoint;
use super::private_redis::PrivateRedis;
use crate::conformance::{Store, application_cache};
use adapters::redis::{CachedApplications, RedisLimiter, RedisNumbers, RedisServer};
use adapters::sql::open_sqlite;
use model::rates::Rate;
use model::{AppId, ChatKey, Fingerprint, Millis, Number, Scope, State, Uid};
use ports::{ApplicationRecords, IdempotencyClaim, Limiter, NumberGrant, Numbers};
use std::sync::Arc;
use std::time::Duration;
use testkit::private_server::PrivateServer;
use testkit::replicated::redis::run;

/// Repeats the call while the claim is in flight, because settling it does not wait for Redis.
async fn take(numbers: &RedisNumbers, scope: Scope, claim: IdempotencyClaim) -> NumberGrant {
    loop {
        let taken = numbers.take(scope, Some(claim)).await;
        match taken.expect("the call succeeds") {
            NumberGrant::InFlight { .. } => tokio::task::yield_now().await,
            taken => return taken,
        }
    }
}

/// Uses everything that is stored in Redis: numbers with claims, rate limits and cached
/// applications.
pub(super) async fn use_everything(server: &RedisServer) {
    let dir = tempfile::tempdir().expect("a directory");
    let store = open_sqlite(&dir.path().join("chat.db"), None)
        .await
        .expect("a new store");
    let sequences = Arc::new(store.clone());
    let numbers = RedisNumbers::new(server.clone(), sequences, 2, Duration::from_secs(2));
    let chat = ChatKey {
        app: AppId::from_random(rand::random()),
        number: Number::new(1).expect("not 0"),
    };
    numbers.mark(chat, State::Live).await;
    for scope in [
        Scope::Chats(chat.app),
        Scope::Messages(chat),
        Scope::Revs(chat),
    ] {
        let claim = IdempotencyClaim {
            uid: Uid::from_digest(rand::random()),
            fingerprint: Fingerprint::of(&[b"body"]),
            now: Millis::new(0),
        };
        for number in 1..=3 {
            let number = Number::new(number).expect("not 0");
            let claim = IdempotencyClaim {
                uid: Uid::from_digest(rand::random()),
                ..claim
            };
            let taken = take(&numbers, scope, claim).await;
            assert_eq!(taken, NumberGrant::Given(number));
            numbers.release(scope, claim.uid, number).await;
            let taken = take(&numbers, scope, claim).await;
            assert_eq!(taken, NumberGrant::Unsettled(number));
            numbers.settle(scope, claim.uid, number);
            let taken = take(&numbers, scope, claim).await;
            assert_eq!(taken, NumberGrant::Replay(number));
        }
        assert_eq!(numbers.last_assigned(scope).await.expect("last"), 3);
    }
    numbers.mark(chat, State::Deleted).await;
    let taken = numbers.take(Scope::Messages(chat), None).await;
    assert_eq!(taken.expect("the call succeeds"), NumberGrant::Gone);
    let limiter = RedisLimiter::new(server.clone(), 100);
    let rate = Rate::per_second(10).expect("in range");
    let verdict = limiter.take("bucket", rate, Millis::new(0)).await;
    assert_eq!(verdict.limit, 20, "the shared bucket is used");
    let cached = server.clone();
    let wrap = move |inner| -> Arc<dyn ApplicationRecords> {
        Arc::new(CachedApplications::new(cached.clone(), inner))
    };
    let store_ports = Store::of(store.clone());
    application_cache::a_tenant_that_was_found_is_cached(
        store_ports.clone(),
        Box::new(wrap.clone()),
    )
    .await;
    application_cache::every_process_sees_a_change_immediately(store_ports, Box::new(wrap)).await;
    numbers.close().await.expect("close");
    store.close().await;
}

/// Creates the account `name` as the documentation says, with the password `secret`.
pub(super) async fn create_documented_account(servers: &[PrivateServer], name: &str) {
    const DOCUMENT: &str = include_str!("../../../../docs/security.md");
    let start = format!("ACL SETUSER {name} ");
    let account = DOCUMENT.lines().find(|line| line.starts_with(&start));
    let account = account
        .expect("the account is documented")
        .replace("PASSWORD", "secret");
    let words: Vec<&str> = account.split(' ').collect();
    for server in servers {
        run(server, &words).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_documented_account_has_every_required_permission() {
    let Some(redis) = PrivateRedis::start().await else {
        return;
    };
    create_documented_account(std::slice::from_ref(&*redis), "chat").await;
    let url = redis.url().replace("redis://", "redis://chat:secret@");
    let server = RedisServer::open(&endpoint(&url), "chat").unwrap();
    server.ready().await.unwrap();
    use_everything(&server).await;
    let foreign = RedisServer::open(&endpoint(&url), "foreign").unwrap();
    let limiter = RedisLimiter::new(foreign, 4);
    let verdict = limiter
        .take("bucket", Rate::per_second(10).unwrap(), Millis::new(0))
        .await;
    assert_eq!(
        verdict.limit, 5,
        "the account has no access to other keys, so the local share applies"
    );
}

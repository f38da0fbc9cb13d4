//! Connecting to a Redis server, and how the server must be configured.

use super::private_redis::PrivateRedis;
use super::{Shared, endpoint};
use adapters::redis::RedisServer;
use model::endpoint::{Endpoint, Trust};
use model::error::Error;
use testkit::servers;

fn refusal(endpoint: &Endpoint) -> String {
    match RedisServer::open(endpoint, "test") {
        Err(error @ Error::Invalid { .. }) => error.to_string(),
        Err(other) => panic!("expected `Invalid`, got {other}"),
        Ok(_) => panic!("the address was accepted"),
    }
}

pub(super) async fn not_ready(server: RedisServer) -> String {
    let error = server
        .ready()
        .await
        .expect_err("the server counts as ready");
    assert!(
        matches!(
            error,
            Error::Unavailable {
                component: "redis",
                ..
            }
        ),
        "{error:?}"
    );
    error.to_string()
}

#[tokio::test]
async fn a_working_server_is_ready() {
    let Some(shared) = Shared::new() else { return };
    shared.open().ready().await.unwrap();
}

#[test]
fn plaintext_is_refused_unless_it_is_allowed() {
    let mut plain = endpoint("redis://chat:secret@127.0.0.1:6379");
    plain.trust.plaintext = false;
    let why = refusal(&plain);
    assert!(
        why.contains("redis://127.0.0.1:6379") && why.contains("CHAT_TLS_INSECURE"),
        "{why}"
    );
    assert!(!why.contains("secret"), "{why}");
}

#[test]
fn addresses_that_are_not_of_redis_are_refused() {
    for url in [
        "",
        "localhost:6379",
        "http://localhost:6379",
        "redis://",
        "redis://:secret@h:port",
        // With this fragment the driver would trust any certificate.
        "rediss://h:6379/#insecure",
        "redis://:secret@a:1,b:port",
        "redis://a:1,",
        "redis://h?sentinel_master=",
        "redis://h?sentinel_password=secret",
        "redis://h?sentinel_master=chat&password=secret",
    ] {
        let why = refusal(&endpoint(url));
        assert!(!why.contains("secret"), "{url}: {why}");
    }
}

#[test]
fn a_prefix_that_breaks_hash_tags_is_refused() {
    for prefix in ["", "a b", "{a}", "a*", "a\n"] {
        assert!(
            RedisServer::open(&endpoint("redis://h:6379"), prefix).is_err(),
            "{prefix:?}"
        );
    }
}

#[tokio::test]
async fn the_error_for_an_unreachable_server_names_it_without_its_password() {
    let url = "redis://chat:secret@127.0.0.1:1";
    let why = not_ready(RedisServer::open(&endpoint(url), "test").unwrap()).await;
    assert!(why.contains("redis://127.0.0.1:1"), "{why}");
    assert!(
        why.contains("CHAT_REDIS_URL") && !why.contains("secret"),
        "{why}"
    );
}

#[tokio::test]
async fn the_error_for_a_wrong_password_does_not_contain_it() {
    let Some(redis) = PrivateRedis::start().await else {
        return;
    };
    let url = redis.url().replace("redis://", "redis://chat:secret@");
    let server = RedisServer::open(&endpoint(&url), "test").unwrap();
    let why = not_ready(server.clone()).await;
    assert!(
        why.contains("check the user and the password") && !why.contains("secret"),
        "{why}"
    );
    // Once the account exists, the same `RedisServer` can log in without a restart.
    let account = ["ACL", "SETUSER", "chat", "on", ">secret", "~*", "+@all"];
    redis.command(&account).unwrap();
    server.ready().await.unwrap();
}

#[tokio::test]
async fn a_server_that_evicts_keys_is_not_ready() {
    let Some(redis) = PrivateRedis::start().await else {
        return;
    };
    redis
        .command(&["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"])
        .unwrap();
    let why = not_ready(redis.open()).await;
    assert!(why.contains("noeviction"), "{why}");
}

#[tokio::test]
async fn a_replica_is_not_ready() {
    let Some(redis) = PrivateRedis::start().await else {
        return;
    };
    redis.command(&["REPLICAOF", "127.0.0.1", "1"]).unwrap();
    let why = not_ready(redis.open()).await;
    assert!(why.contains("must name the primary"), "{why}");
}

#[tokio::test]
async fn a_cluster_without_slots_is_not_ready() {
    let Some(redis) = PrivateRedis::start_with(&["--cluster-enabled", "yes"]).await else {
        return;
    };
    let why = not_ready(redis.open()).await;
    assert!(why.contains("has no slots"), "{why}");
}

#[tokio::test]
async fn several_servers_that_are_no_cluster_are_not_ready() {
    let Some(redis) = PrivateRedis::start().await else {
        return;
    };
    let url = redis.url().replace("://", "://127.0.0.1:1,");
    let why = not_ready(RedisServer::open(&endpoint(&url), "test").unwrap()).await;
    assert!(why.contains("not in cluster mode"), "{why}");
}

#[tokio::test]
async fn a_server_whose_scripts_cannot_read_the_run_id_is_not_ready() {
    let Some(redis) = PrivateRedis::start().await else {
        return;
    };
    let account = [
        "ACL",
        "SETUSER",
        "chat",
        "on",
        ">secret",
        "~*",
        "+@all",
        "-info",
        "+info|memory",
    ];
    redis.command(&account).unwrap();
    let url = redis.url().replace("redis://", "redis://chat:secret@");
    let why = not_ready(RedisServer::open(&endpoint(&url), "test").unwrap()).await;
    assert!(why.contains("CHAT_NUMBERING=mysql"), "{why}");
}

#[tokio::test]
async fn only_a_certificate_of_a_trusted_authority_is_accepted() {
    let (Some(url), Some(ca_file)) = (
        servers::address(servers::REDIS_TLS),
        servers::address(servers::CA_FILE),
    ) else {
        return;
    };
    let with = |ca_pem| Endpoint {
        url: url.clone().into(),
        trust: Trust {
            ca_pem,
            plaintext: false,
        },
    };
    let own = with(Some(std::fs::read(ca_file).unwrap()));
    RedisServer::open(&own, "test")
        .unwrap()
        .ready()
        .await
        .unwrap();
    let why = not_ready(RedisServer::open(&with(None), "test").unwrap()).await;
    assert!(why.contains("ertificate"), "{why}");
}

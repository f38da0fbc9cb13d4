//! The adapters on the primary that Sentinels name.

use super::endpoint;
use super::requirements::{create_documented_account, use_everything};
use super::server::not_ready;
use super::takers::{TIMEOUT, Takers, open};
use adapters::redis::RedisServer;
use testkit::eventually::eventually;
use testkit::private_server::PrivateServer;
use testkit::replicated::redis::{RedisSentinel, run};
use testkit::servers::{self, REDIS};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sentinels_work_with_tls_and_accounts_and_a_wrong_url_is_explained() {
    let Some(group) = RedisSentinel::start_with_tls().await else {
        return;
    };
    let ca_pem = std::fs::read(servers::address(servers::CA_FILE).unwrap()).unwrap();
    let with_ca = |url: &str| {
        let mut endpoint = endpoint(url);
        endpoint.trust.ca_pem = Some(ca_pem.clone());
        RedisServer::open(&endpoint, "chat").unwrap()
    };
    let check_refusal = async |server, expected| {
        let why = not_ready(server).await;
        assert!(why.contains(expected) && !why.contains("secret"), "{why}");
    };
    create_documented_account(&group.nodes, "chat").await;
    let url = group.url().replace("://", "://chat:secret@");
    group.sentinels[0].pause();
    use_everything(&with_ca(&url)).await;
    group.sentinels[0].resume();
    check_refusal(open(&url), "certificate").await;
    check_refusal(
        with_ca(&format!("{url}-other")),
        "monitors the sentinel_master",
    )
    .await;
    check_refusal(
        open(&group.sentinels[0].address(REDIS)),
        "add ?sentinel_master",
    )
    .await;

    create_documented_account(&group.sentinels, "chat-sentinel").await;
    for node in &group.nodes {
        run(
            node,
            &[
                "ACL",
                "SETUSER",
                "chat-sentinel",
                "on",
                ">secret",
                "+@all",
                "~*",
            ],
        )
        .await;
    }
    for sentinel in &group.sentinels {
        run(sentinel, &["ACL", "SETUSER", "default", "off"]).await;
    }
    check_refusal(with_ca(&url), "sentinel_password").await;
    let same_account = group.url().replace("://", "://chat-sentinel:secret@");
    with_ca(&same_account).ready().await.unwrap();
    let own_account = format!("{url}&sentinel_username=chat-sentinel&sentinel_password=secret");
    with_ca(&own_account).ready().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_primary_that_the_sentinels_have_replaced_is_left_although_it_still_works() {
    let Some(group) = RedisSentinel::start().await else {
        return;
    };
    create_documented_account(&group.nodes, "chat").await;
    let takers = Takers::start(&group.url().replace("://", "://chat:secret@")).await;
    // Sentinels and the replica use this account, so for them the primary is down.
    run(
        &group.nodes[0],
        &["ACL", "SETUSER", "default", "-@all", "+client"],
    )
    .await;
    run(&group.nodes[0], &["CLIENT", "KILL", "TYPE", "replica"]).await;
    eventually(TIMEOUT, || group.primary(), |primary| *primary == 1).await;
    takers.wait_for_node(&group.nodes[1], 0, TIMEOUT).await;
    takers.finish().await;

    // A Sentinel that has missed the failover does not count, although it is named first.
    let outdated = PrivateServer::start_with(REDIS, &["--sentinel"])
        .await
        .unwrap();
    let monitor = [
        "SENTINEL",
        "MONITOR",
        RedisSentinel::NAME,
        "127.0.0.1",
        "1",
        "2",
    ];
    run(&outdated, &monitor).await;
    let url = group
        .url()
        .replace("redis://", &format!("{},", outdated.address(REDIS)));
    open(&url).ready().await.unwrap();
}

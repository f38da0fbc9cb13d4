//! The programs on Redis in cluster mode.

use futures::future::join_all;
use reqwest::Method;
use serde_json::json;
use testkit::client::Client;
use testkit::cluster::{Cluster, Size};
use testkit::replicated::redis::RedisCluster;
use testkit::servers::REDIS;

const MESSAGES_PER_CHAT: u64 = 4;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_creates_in_many_chats_succeed_with_the_url_of_one_node() {
    let Some(redis) = RedisCluster::start().await else {
        return;
    };
    let url = redis.nodes[0].address(REDIS);
    let size = Size {
        apis: 1,
        workers: 1,
    };
    let Some(cluster) =
        Cluster::start_replacing(|servers| servers.redis = url, size, &[], &[]).await
    else {
        return;
    };
    let client = Client::new(&cluster.addresses()).await;
    let mut applications = Vec::new();
    for _ in 0..12 {
        applications.push(client.create_application().await);
    }
    let thrice = applications.iter().flat_map(|application| [application; 3]);
    let chats = join_all(thrice.map(|application| client.create_chat_in(application))).await;
    let write = async |chat: &String| {
        let mut message = String::new();
        for number in 1..=MESSAGES_PER_CHAT {
            let create = client.call(Method::POST, &format!("{chat}/messages"));
            let create = create.idempotency_key(&format!("message-{number}"));
            let created = create.json(json!({ "content": "hello" })).send().await;
            message = created.expect(201).location();
            assert_eq!(message, format!("{chat}/messages/{number}"));
        }
        client.read_when_stored(&message).await;
    };
    join_all(chats.iter().map(write)).await;
    cluster.stop().await;
}

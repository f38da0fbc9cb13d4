//! The steps of docs/growing.md: from one process to a cluster, and to more partitions.

use crate::recovery::{ClusterUnderLoad, ONE_OF_EACH};
use reqwest::Method;
use serde_json::json;
use testkit::client::{Client, application_of};
use testkit::cluster::{Cluster, Database, Role};
use testkit::program::Program;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_continues_with_the_keys_numbers_and_members_of_a_single_process() {
    let Some(cluster) = Cluster::start_with_keys(Database::Mysql, ONE_OF_EACH).await else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start_with_keys(&dir.path().join("data")).await;
    let admin = Client::new(&program.addresses).await;
    let created = admin
        .post("/api/v1/applications", json!({ "name": "grown" }))
        .await
        .expect(201);
    let client = admin.with_key(created.body["api_key"].as_str().unwrap());
    let chat = client.create_chat_in(&created.location()).await;
    let (messages, members) = (format!("{chat}/messages"), format!("{chat}/members"));
    client
        .call(Method::PUT, &format!("{members}/Zoë"))
        .send()
        .await
        .expect(204);
    let send = async |client: &Client, key: &str| {
        let call = client.call(Method::POST, &messages).idempotency_key(key);
        let body = json!({ "content": format!("{key} 🎉"), "metadata": { "a": 1 } });
        call.json(body).send().await.expect(201)
    };
    let first = send(&client, "first").await.location();
    let (with_file, _) = client
        .send_file(
            &client.create_chat_in(&created.location()).await,
            "a",
            "bytes",
        )
        .await;
    let read = async |client: &Client| {
        let mut bodies = Vec::new();
        for path in [
            &chat,
            &messages,
            &members,
            &format!("{}/keys", application_of(&chat)),
        ] {
            bodies.push(client.read(path).await.expect(200).body);
        }
        bodies
    };
    let before = read(&client).await;

    let file = dir.path().join("data/chat.db");
    let copy = ["copy", file.to_str().unwrap()];
    let (code, _, log) = cluster.exit_code_of(&copy, &[]).await;
    assert!(code != Some(0) && log.contains("that is stopped"), "{log}");
    program.stop().await;
    // As if an earlier copy had been interrupted.
    let stale = "INSERT INTO feeds (app_id, last) VALUES (1, 1)";
    cluster.change_database(stale).await;
    let output = cluster.run(&copy).await;
    assert!(output.contains("1 applications and 2 messages"), "{output}");
    let (code, _, log) = cluster.exit_code_of(&copy, &[]).await;
    assert!(
        code != Some(0) && log.contains("has applications already"),
        "{log}"
    );

    let client = client.at(&cluster.addresses());
    assert_eq!(read(&client).await, before);
    assert_eq!(client.download_from(&with_file).await, b"bytes");
    assert_eq!(send(&client, "first").await.number(), 1);
    assert_eq!(send(&client, "second").await.number(), 2);
    let layout = [("CHAT_INDEX_SHARDS", "3"), ("CHAT_INDEX_REPLICAS", "2")];
    assert_eq!(cluster.exit_code_of(&["reindex"], &layout).await.0, Some(0));
    client.wait_until_searchable(&first).await;
    let (search, prefix) = (
        cluster.setting("CHAT_ELASTICSEARCH_URL"),
        cluster.settings().1,
    );
    let settings = testkit::http::http().get(format!("{search}/{prefix}-*-messages/_settings"));
    let settings = settings.send().await.unwrap().text().await.unwrap();
    for expected in [
        r#""number_of_shards":"3""#,
        r#""auto_expand_replicas":"0-2""#,
    ] {
        assert!(settings.contains(expected), "{settings}");
    }
    cluster.run(&["audit"]).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn raising_the_number_of_partitions_under_load_breaks_no_promise() {
    let Some(mut system) = ClusterUnderLoad::start(|_| {}).await else {
        return;
    };
    let cluster = &mut system.cluster;
    let [worker, api] = [Role::Messages, Role::Api].map(|role| cluster.members(&[role])[0]);
    // Commands pile up in the old queues, and then in the new ones beside them.
    cluster.stop_members(&[worker]).await;
    // If this raised the number, `topology` would refuse the lower one.
    cluster
        .exit_code_of(&["dlq", "ls"], &[("CHAT_PARTITIONS", "16")])
        .await;
    cluster.set_for_commands("CHAT_PARTITIONS", "8");
    cluster.run(&["topology"]).await;
    for member in [api, worker] {
        system.wait_for_more_creates().await;
        system.cluster.set(member, "CHAT_PARTITIONS", "8");
        if member == api {
            system.cluster.kill(api);
        }
        system.cluster.start_again(&[member]).await;
        system.update_clients();
    }
    system.wait_for_more_creates().await;
    system.finish().await;
}

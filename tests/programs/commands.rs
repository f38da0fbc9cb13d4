//! Runs the commands of `chat-worker` on a running cluster.

use futures::future::join_all;
use serde_json::{Value, json};
use std::time::Duration;
use testkit::client::Client;
use testkit::cluster::{Cluster, Database, Size};
use testkit::eventually::eventually;
use testkit::proxy::{Hold, Proxy, host_and_port};

const ONE_OF_EACH: Size = Size {
    apis: 1,
    workers: 1,
};
const TIMEOUT: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_commands_of_chat_worker_do_what_their_help_says() {
    let Some(cluster) = Cluster::start(Database::Mariadb, ONE_OF_EACH).await else {
        return;
    };
    let client = Client::new(&cluster.addresses()).await;
    let chat = a_chat_with_messages(&client, 30).await;

    concurrent_commands_do_no_harm(&cluster).await;
    // Rebuilding the index and a slow Elasticsearch take long, but hardly any CPU time.
    let audit_and_rebuild = async {
        an_audit_finds_and_repairs_a_wrong_count(&cluster).await;
        a_rebuilt_index_finds_the_same_messages(&cluster, &client, &chat).await;
    };
    let others = async {
        topology_retries_while_elasticsearch_is_slow(&cluster).await;
        an_unreadable_dead_letter_is_listed_and_dropped_but_not_redriven(&cluster).await;
        errors_do_not_contain_the_password(&cluster).await;
    };
    tokio::join!(audit_and_rebuild, others);
    a_newer_schema_is_refused(&cluster).await;
    cluster.stop().await;
}

/// Returns the path of the chat once all messages are stored and can be found.
async fn a_chat_with_messages(client: &Client, count: u64) -> String {
    let chat = client.create_chat().await;
    for number in 1..=count {
        let body = json!({ "content": format!("commanded {number}") });
        let sent = client.post(&format!("{chat}/messages"), body).await;
        assert_eq!(sent.expect(201).number(), number);
    }
    let search = format!("{chat}/messages/search?query=commanded");
    let total = async || client.get(&search).await.body["total"].as_u64();
    eventually(TIMEOUT, total, |total| *total == Some(count)).await;
    chat
}

/// Creating an index can take longer than the timeout of a request.
async fn topology_retries_while_elasticsearch_is_slow(cluster: &Cluster) {
    let url = cluster.setting("CHAT_ELASTICSEARCH_URL");
    let proxy = Proxy::before(host_and_port(url)).await;
    let through = proxy.instead_of(url);
    let through = [("CHAT_ELASTICSEARCH_URL", through.as_str())];
    proxy.hold(Hold::ToServer);
    let respond_to_the_second_request = async {
        proxy.wait_until_held(b"HTTP/1.1", TIMEOUT).await;
        proxy.hold(Hold::ToServer);
        proxy.wait_until_held(b"HTTP/1.1", TIMEOUT).await;
        proxy.release();
    };
    let declared = cluster.exit_code_of(&["topology"], &through);
    let ((code, output, log), ()) = tokio::join!(declared, respond_to_the_second_request);
    assert_eq!(code, Some(0), "{output}\n{log}");
}

async fn concurrent_commands_do_no_harm(cluster: &Cluster) {
    for task in ["migrate", "topology", "reconcile"] {
        join_all((0..3).map(async |_| cluster.run(&[task]).await)).await;
    }
    cluster.run(&["audit"]).await;
}

async fn an_audit_finds_and_repairs_a_wrong_count(cluster: &Cluster) {
    cluster
        .change_database("UPDATE counts SET n = n + 7 WHERE kind = 1")
        .await;
    let (code, output, _) = cluster.exit_code_of(&["audit", "--json"], &[]).await;
    let found: Value = serde_json::from_str(&output).expect("it is JSON");
    assert_eq!(
        (
            code,
            &found["counts"]["differing"][0]["counted"],
            &found["counts"]["differing"][0]["rows"]
        ),
        (Some(1), &json!(37), &json!(30)),
        "{output}"
    );
    let (code, output, _) = cluster.exit_code_of(&["audit", "--repair"], &[]).await;
    assert_eq!(code, Some(1), "{output}");
    assert!(
        output.contains("the stored count is 37, the correct one is 30"),
        "{output}"
    );
    cluster.run(&["audit"]).await;
}

async fn a_rebuilt_index_finds_the_same_messages(cluster: &Cluster, client: &Client, chat: &str) {
    let search = format!("{chat}/messages/search?query=commanded");
    assert_eq!(client.read(&search).await.body["total"], 30);
    let output = cluster.run(&["reindex"]).await;
    assert!(output.contains("30"), "{output}");
    let total = async || client.get(&search).await.body["total"].as_u64();
    eventually(TIMEOUT, total, |total| *total == Some(30)).await;
    cluster.run(&["audit"]).await;
}

async fn an_unreadable_dead_letter_is_listed_and_dropped_but_not_redriven(cluster: &Cluster) {
    let output = cluster.run(&["dlq", "ls"]).await;
    assert_eq!(output, "There are no dead letters.\n");
    cluster.publish("chat.messages.0", "not a command").await;
    let listed = async || {
        let output = cluster.run(&["dlq", "ls", "--json"]).await;
        let letters: Vec<Value> = serde_json::from_str(&output).expect("it is JSON");
        letters
    };
    let letters = eventually(TIMEOUT, listed, |letters| letters.len() == 1).await;
    assert_eq!(letters[0]["reason"], "decode", "{letters:?}");
    assert_eq!(letters[0]["source"], "chat.messages.0", "{letters:?}");
    let id = letters[0]["id"].as_str().expect("it has an id").to_owned();
    let shown = cluster.run(&["dlq", "show", &id]).await;
    assert!(shown.contains("\"reason\": \"decode\""), "{shown}");
    let table = cluster.run(&["dlq", "ls"]).await;
    assert!(table.contains(&id), "{table}");

    // A command that no worker can read cannot be sent again: it would only come back.
    let (code, _, log) = cluster.exit_code_of(&["dlq", "redrive", &id], &[]).await;
    assert_eq!(code, Some(1), "{log}");
    assert!(log.contains("is not a readable command"), "{log}");
    let output = cluster.run(&["dlq", "drop", &id]).await;
    assert!(output.starts_with("1 dead letters"), "{output}");
    eventually(TIMEOUT, listed, Vec::is_empty).await;

    let (code, _, log) = cluster.exit_code_of(&["dlq", "show", "unknown"], &[]).await;
    assert_eq!(code, Some(1));
    assert!(log.contains("dead letter unknown does not exist"), "{log}");
}

async fn errors_do_not_contain_the_password(cluster: &Cluster) {
    let url = "mysql://nobody:guessed-it@127.0.0.1:1/chat";
    let wrong = [("CHAT_MYSQL_URL", url)];
    let (code, output, log) = cluster.exit_code_of(&["reconcile"], &wrong).await;
    assert_eq!(code, Some(1), "{output}\n{log}");
    assert!(log.contains("127.0.0.1:1"), "{log}");
    assert!(!log.contains("guessed-it"), "{log}");
    let wrong = [("CHAT_MYSQL_URL", "127.0.0.1:3306")];
    let (code, _, log) = cluster.exit_code_of(&["reconcile"], &wrong).await;
    assert_eq!(code, Some(2), "{log}");
    assert!(log.contains("CHAT_MYSQL_URL"), "{log}");
    assert!(log.contains("mysql://"), "it shows an example: {log}");
}

/// Runs last, because programs of this version cannot use the database until the schema is changed
/// back.
async fn a_newer_schema_is_refused(cluster: &Cluster) {
    let shift = |by: i64| {
        format!(
            "UPDATE schema_info SET version = version + {by}, readable_from = readable_from + {by}"
        )
    };
    cluster.change_database(&shift(1000)).await;
    let (code, _, log) = cluster.exit_code_of(&["migrate"], &[]).await;
    assert_eq!(code, Some(3), "{log}");
    cluster.change_database(&shift(-1000)).await;
}

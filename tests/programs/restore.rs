//! Follows *Restoring the database* in docs/cluster.md step by step: the database is replaced by an
//! earlier copy, with the journal and without it.

use model::clock;
use reqwest::Method;
use serde_json::{Value, json};
use std::time::Duration;
use testkit::client::Client;
use testkit::cluster::{Cluster, Database, Role, Size};
use testkit::eventually::eventually;
use testkit::metrics::Metrics;
use testkit::queues::JOURNAL;

const ONE_OF_EACH: Size = Size {
    apis: 1,
    workers: 1,
};
const TIMEOUT: Duration = Duration::from_secs(60);
/// With small blocks, numbers assigned after the copy are outside all blocks that the copy
/// contains.
const SMALL_BLOCKS: [(&str, &str); 1] = [("CHAT_NUMBER_BLOCK", "8")];

/// Returns the number of the chat, which is the same each time.
async fn create_chat_with_key(client: &Client, chats: &str) -> u64 {
    let call = client.call(Method::POST, chats).idempotency_key("drill");
    call.json(json!({})).send().await.expect(201).number()
}

async fn send(client: &Client, messages: &str, count: usize) -> u64 {
    let mut last = 0;
    for _ in 0..count {
        let sent = client.post(messages, json!({ "content": "drilled" }));
        last = sent.await.expect(201).number();
    }
    last
}

/// Returns once a chat or message that was accepted is stored.
async fn wait_until_stored(client: &Client, path: &str) {
    client.get_until(path, |read| read.status == 200).await;
}

/// Returns once this many messages of the chat are stored and can be found.
async fn wait_until_found(client: &Client, chat: &str, count: u64) {
    let search = format!("{chat}/messages/search?query=drilled");
    let found = async || client.get(&search).await.body["total"].as_u64();
    eventually(TIMEOUT, found, |total| *total == Some(count)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_the_journal_no_number_is_reused_and_queued_messages_are_stored() {
    let off = [("CHAT_JOURNAL", "off")];
    let started = Cluster::start_replacing(|_| {}, ONE_OF_EACH, &off, &SMALL_BLOCKS).await;
    let Some(mut cluster) = started else { return };
    let client = Client::new(&cluster.addresses()).await;
    let application = client.create_application().await;
    let chats = format!("{application}/chats");
    let chat = client.post(&chats, json!({})).await.expect(201).location();
    let messages = format!("{chat}/messages");

    // Three groups of messages: some are in the copy, some are stored after it and will be lost,
    // and some are accepted while no worker runs, so they are only in a queue.
    let copied = send(&client, &messages, 12).await;
    wait_until_stored(&client, &chat).await;
    wait_until_found(&client, &chat, copied).await;
    // It would change tables while they are copied.
    let upkeep = cluster.members(&[Role::Upkeep]);
    cluster.stop_members(&upkeep).await;
    cluster.copy_database().await;
    let lost = send(&client, &messages, 20).await;
    let events = format!("{application}/events");
    let late_chat = client.post(&chats, json!({})).await.expect(201).number();
    wait_until_stored(&client, &format!("{chats}/{late_chat}")).await;
    wait_until_found(&client, &chat, lost).await;
    let position = client.get(&events).await.expect(200).body["next"].clone();
    let workers = cluster.members(&Role::WORKERS);
    cluster.stop_members(&workers).await;
    let queued = send(&client, &messages, 5).await;
    let queued_chat = create_chat_with_key(&client, &chats).await;
    let in_queued_chat = format!("{chats}/{queued_chat}/messages");
    let queued_there = send(&client, &in_queued_chat, 2).await;
    let apis = cluster.members(&[Role::Api]);
    cluster.stop_members(&apis).await;

    cluster.restore_database().await;
    // The worst case: Redis has lost the numbers, too.
    cluster.wipe_redis().await;
    cluster.run(&["migrate", "--after-restore"]).await;
    cluster.start_again(&[workers, upkeep].concat()).await;
    cluster.run(&["reindex"]).await;
    cluster.start_again(&apis).await;
    let client = client.at(&cluster.addresses());

    // A client that has seen lost changes has to read the lists again.
    let position = position.as_str().unwrap_or_default();
    let continued = client.get(&format!("{events}?after={position}")).await;
    assert_eq!(continued.expect(200).body["reset"], true);

    // No number is reused.
    let next = send(&client, &messages, 1).await;
    assert!(next > queued, "{next} is not above {queued}");
    let next_chat = client.post(&chats, json!({})).await.expect(201).number();
    assert!(
        next_chat > late_chat,
        "{next_chat} is not above {late_chat}"
    );
    for chat in [next_chat, queued_chat] {
        wait_until_stored(&client, &format!("{chats}/{chat}")).await;
    }
    let repeated = create_chat_with_key(&client, &chats).await;
    assert_eq!(repeated, queued_chat);
    let next_there = send(&client, &in_queued_chat, 1).await;
    assert!(
        next_there > queued_there,
        "{next_there} is not above {queued_there}"
    );
    wait_until_stored(&client, &format!("{in_queued_chat}/{next_there}")).await;

    // The list contains the messages of the copy, those of the queue and the new one, and not those
    // stored after the copy.
    let expected: Vec<_> = (1..=copied)
        .chain(lost + 1..=queued)
        .chain([next])
        .collect();
    wait_until_found(&client, &chat, expected.len() as u64).await;
    let listed = client.list(&format!("{messages}?limit=200")).await;
    let listed: Vec<_> = listed
        .iter()
        .filter_map(|row| row["number"].as_u64())
        .collect();
    assert_eq!(listed, expected);

    // Every lost number is in a gap.
    cluster.explain_numbers().await;
    let gaps = client.list(&format!("{chat}/gaps")).await;
    let explained = |number: u64| {
        gaps.iter()
            .any(|gap| gap["from"].as_u64() <= Some(number) && gap["to"].as_u64() >= Some(number))
    };
    let unexplained: Vec<u64> = (1..next)
        .filter(|number| !expected.contains(number) && !explained(*number))
        .take(10)
        .collect();
    assert!(
        unexplained.is_empty(),
        "{unexplained:?} are not in {gaps:?}"
    );
    cluster.run(&["audit"]).await;
    cluster.stop().await;
}

const ALL_ROLES: [Role; 5] = [
    Role::Api,
    Role::Chats,
    Role::Messages,
    Role::Indexing,
    Role::Upkeep,
];

/// Stops all programs, restores the copy, runs `command` if there is one, and starts them again.
/// Returns once the journal was replayed.
pub(crate) async fn restore(cluster: &mut Cluster, client: &Client, command: &[&str]) -> Client {
    let all = cluster.members(&ALL_ROLES);
    cluster.stop_members(&all).await;
    cluster.restore_database().await;
    if command.is_empty() {
        cluster.wipe_redis().await;
    } else {
        let output = cluster.run(command).await;
        assert!(output.contains("revoke and remove them again"), "{output}");
    }
    let restored_at = clock::now().get() / 1_000;
    cluster.start_again(&all).await;
    let client = client.at(&cluster.addresses());
    let times = async || {
        let metrics = Metrics::of(&client).await;
        ["chat_journal_checked", "chat_database_went_back"]
            .map(|name| metrics.sum(&format!("{name}_timestamp_seconds")))
    };
    let is_replayed = |[checked, went_back]: &[f64; 2]| {
        *went_back > 0.0 && checked > went_back && *checked > restored_at as f64
    };
    eventually(TIMEOUT, times, is_replayed).await;
    client
}

/// These applications with their chats and messages, apart from when they were stored and what is
/// folded.
async fn contents(client: &Client, applications: &[String]) -> Vec<Value> {
    let mut objects = Vec::new();
    for application in applications {
        let read = client.get(application).await;
        objects.push(json!(read.status));
        if read.status == 200 {
            objects.push(read.body);
            for chat in client.list(&format!("{application}/chats")).await {
                let messages = format!("{application}/chats/{}/messages", chat["number"]);
                objects.push(chat);
                objects.extend(client.list(&messages).await);
            }
        }
    }
    for object in objects.iter_mut().filter_map(Value::as_object_mut) {
        object.retain(|field, _| !matches!(field.as_str(), "stored_at" | "used" | "usage"));
    }
    objects
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_the_journal_everything_comes_back_by_itself_or_up_to_a_chosen_time() {
    let started = Cluster::start_with(Database::Mysql, ONE_OF_EACH, &SMALL_BLOCKS).await;
    let Some(mut cluster) = started else { return };
    let client = Client::new(&cluster.addresses()).await;
    let (old, deleted) = (
        client.create_application().await,
        client.create_application().await,
    );
    let chat = client.create_chat_in(&old).await;
    let messages = format!("{chat}/messages");
    send(&client, &messages, 3).await;
    wait_until_found(&client, &chat, 3).await;
    let all = cluster.members(&ALL_ROLES);
    cluster.stop_members(&all).await;
    cluster.copy_database().await;
    cluster.start_again(&all).await;
    let client = client.at(&cluster.addresses());

    let new = client.create_application().await;
    let keyed_chat = create_chat_with_key(&client, &format!("{new}/chats")).await;
    let new_chat = format!("{new}/chats/{keyed_chat}");
    let last_in_new = send(&client, &format!("{new_chat}/messages"), 20).await;
    let last = send(&client, &messages, 20).await;
    client
        .patch(&old, json!({ "name": "renamed" }))
        .await
        .expect(200);
    assert!(client.delete(&deleted).await.status < 300);
    let edit = client.call(Method::PATCH, &format!("{messages}/1"));
    let edit = edit
        .header("If-Match", "*")
        .json(json!({ "content": "corrected" }));
    edit.wait(10).send().await.expect(200);
    client.delete(&format!("{messages}/2")).await;
    client.wait_until_deleted(&format!("{messages}/2")).await;
    wait_until_found(&client, &chat, 21).await;
    wait_until_found(&client, &new_chat, 20).await;
    let applications = [old.clone(), deleted, new.clone()];
    let before = contents(&client, &applications).await;
    let position = client.get(&format!("{old}/events")).await.expect(200);

    let client = restore(&mut cluster, &client, &[]).await;
    assert_eq!(contents(&client, &applications).await, before);
    let log = cluster.log(Role::Messages);
    assert!(
        log.contains("revoked keys and removed members are back"),
        "{log}"
    );
    let events = format!("{old}/events?after={}", position.string("next"));
    assert_eq!(client.get(&events).await.expect(200).body["reset"], true);
    assert_eq!(
        create_chat_with_key(&client, &format!("{new}/chats")).await,
        keyed_chat
    );
    assert!(send(&client, &format!("{new_chat}/messages"), 1).await > last_in_new);
    let newest = send(&client, &messages, 1).await;
    assert!(newest > last);
    wait_until_found(&client, &chat, 22).await;
    wait_until_found(&client, &new_chat, 21).await;
    let before = contents(&client, &applications).await;

    // A mistake, and a restore that stops before it.
    let until = clock::now();
    eventually(TIMEOUT, async || clock::now(), |now| *now > until).await;
    client.delete(&chat).await;
    client.wait_until_deleted(&chat).await;
    let until = until.to_rfc3339();
    let command = ["migrate", "--after-restore", "--replay-until", &until];
    let (code, _, log) = cluster.exit_code_of(&command, &[]).await;
    assert!(
        code == Some(1) && log.contains("workers are running"),
        "{log}"
    );
    let client = restore(&mut cluster, &client, &command).await;
    assert_eq!(contents(&client, &applications).await, before);
    assert!(send(&client, &messages, 1).await > newest);
    wait_until_found(&client, &chat, 23).await;

    // A journal that is lost is declared again, reported, and checked again.
    let queues = cluster.addresses().queues.expect("a cluster has queues");
    queues.delete(JOURNAL).await;
    let too_short = async || {
        let metrics = Metrics::of(&client).await;
        metrics.sum("chat_journal_too_short_timestamp_seconds")
    };
    eventually(TIMEOUT, too_short, |at| *at > 0.0).await;
    cluster.run(&["audit"]).await;
    cluster.stop().await;
}

//! Commands that are delivered repeatedly and in any order, that the database refuses, that have a
//! newer version, or that crash every worker. All other commands are stored meanwhile, and the dead
//! letters are stored once they are redriven.

use crate::cluster::{ClusterUnderLoad, check_cluster};
use crate::under_load::{CLIENTS, PAUSE};
use futures::future::join_all;
use futures::{StreamExt, stream};
use rand::RngExt;
use rand::seq::SliceRandom;
use reqwest::Method;
use serde_json::{Value, json};
use std::cell::Cell;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use testkit::checker::{Invocation, Operation, OperationResult};
use testkit::client::Client;
use testkit::cluster::{Cluster, Database, Role, Size};
use testkit::eventually::eventually;
use testkit::gate::{Gate, Gates, POISON};
use testkit::load::Load;
use testkit::queues::{LAG, Message, Queues};
use testkit::response::Response;
use testkit::seed::Seed;

const ONE_OF_EACH: Size = Size {
    apis: 1,
    workers: 1,
};
/// On a busy machine, RabbitMQ's statistics can be more than a minute old.
const TIMEOUT: Duration = Duration::from_secs(300);

async fn start_cluster() -> Option<Cluster> {
    let settings = [("CHAT_NUMBER_BLOCK", "64")];
    Cluster::start_with(Database::Mysql, ONE_OF_EACH, &settings).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_delivered_repeatedly_and_in_any_order_are_applied_once() {
    let seed = Seed::of_this_run();
    let mut rng = seed.rng(u64::from(CLIENTS));
    let Some(cluster) = start_cluster().await else {
        return;
    };
    let mut system = ClusterUnderLoad::on(cluster, seed, Load::new(u64::MAX)).await;
    system.writers.wait_for_creates(100).await;
    let editor = Client::new(&system.cluster.addresses()).await;
    let chat = editor.create_chat().await;
    let edited = editor.create_message(&chat, "as created").await;
    eventually(TIMEOUT, || editor.get(&edited), |read| read.status == 200).await;
    let workers = system.cluster.members(&Role::WORKERS);
    let [_, messages, indexing] = workers[..] else {
        panic!("one of each role");
    };
    system.cluster.stop_members(&workers).await;
    let load = async {
        system.writers.wait_for_creates(600).await;
        system.writers.load.end();
    };
    let (edits, ()) = tokio::join!(edit_same_state(&editor, &edited, 1), load);
    for response in edits {
        response.expect_problem(503, "outcome-unknown");
    }
    let (mut cluster, client, history) = system.finish().await;
    let queues = cluster.addresses().queues.expect("a cluster has queues");

    let mut redelivered = Vec::new();
    for kind in ["chat.chats", "chat.messages"] {
        let mut taken = Vec::new();
        for queue in queues
            .names()
            .await
            .iter()
            .filter(|it| it.starts_with(kind))
        {
            taken.extend(queues.take_all(queue).await);
        }
        assert!(!taken.is_empty(), "{kind} is empty");
        redelivered.extend(repeated(taken, &mut rng));
    }
    redelivered.shuffle(&mut rng);
    // An additional command, whose version is too new for these workers.
    let newer_command = with_newer_version(redelivered.last().expect("there are commands"));
    queues.put(&newer_command).await;
    put_all(&queues, &redelivered).await;
    cluster.start_again(&workers[..2]).await;
    let only_the_newer = |depths: &Vec<u64>| *depths == [0, 1];
    eventually(
        TIMEOUT,
        || depths(&client, ["chat.chats", "chat.messages"]),
        only_the_newer,
    )
    .await;
    cluster.stop_members(&[messages]).await;
    let remaining = queues.take_all("chat.messages.0").await;
    // The worker puts a copy back before it acknowledges the command, so a stop in between leaves
    // both.
    assert!(!remaining.is_empty(), "the newer command was lost");
    for remaining in remaining {
        assert_eq!(remaining.payload, newer_command.payload);
    }
    cluster.start_again(&[messages]).await;

    // The repeated requests learn the outcome of the first ones.
    let (applied, refused): (Vec<Response>, Vec<Response>) = edit_same_state(&editor, &edited, 10)
        .await
        .into_iter()
        .partition(|response| response.status == 200);
    assert_eq!(applied.len(), 1, "{applied:?}, {refused:?}");
    for response in refused {
        response.expect_problem(412, "precondition-failed");
    }
    assert_eq!(editor.get(&edited).await.body, applied[0].body);

    let taken = queues.take_all("chat.indexing").await;
    assert!(!taken.is_empty(), "no index command was published");
    let mut redelivered = repeated(taken, &mut rng);
    redelivered.shuffle(&mut rng);
    put_all(&queues, &redelivered).await;
    cluster.start_again(&[indexing]).await;
    let client = client.at(&cluster.addresses());
    check_cluster(&cluster, &client, &history, seed).await;
    cluster.stop().await;
}

/// `None` unless the API accepted the message and the trigger below refuses it.
fn accepted_content_that_the_trigger_refuses(op: &Operation) -> Option<&str> {
    match (&op.invocation, &op.result) {
        (Invocation::Create { content, .. }, OperationResult::Ok { .. }) => {
            let is_refused = content.starts_with("u5x") && content.ends_with("5 writer5");
            is_refused.then_some(content)
        }
        _ => None,
    }
}

/// A trigger refuses about one in 160 messages, so most batches contain some.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_refused_by_the_database_become_dead_letters_and_are_stored_once_redriven() {
    let seed = Seed::of_this_run();
    let Some(cluster) = start_cluster().await else {
        return;
    };
    let mut gates = Gates::build(cluster.setting("CHAT_MYSQL_URL")).await;
    gates
        .execute(
            "CREATE TRIGGER refuse BEFORE INSERT ON messages FOR EACH ROW \
             IF NEW.content LIKE 'u5x%5 writer5' THEN \
             SIGNAL SQLSTATE '22001' SET MYSQL_ERRNO = 1406, MESSAGE_TEXT = 'Data too long'; END IF",
        )
        .await;
    let system = ClusterUnderLoad::on(cluster, seed, Load::new(1_000)).await;
    // Only these chats count: the ones that clients create may be deleted before a message is
    // inserted into them.
    let chats = system.writers.load.chats.clone();
    let (mut cluster, client, history) = system.finish().await;
    let in_chats = history.iter().filter(|op| chats.contains(&op.scope));
    let refused: BTreeSet<_> = in_chats
        .filter_map(accepted_content_that_the_trigger_refuses)
        .collect();
    assert!(!refused.is_empty(), "the trigger refused no message");
    let all = |letters: &Vec<Value>| letters.len() >= refused.len();
    let letters = eventually(TIMEOUT, || dead_letters(&cluster), all).await;
    for letter in &letters {
        assert_eq!(letter["reason"], "refused", "{letter}");
        assert!(letter["accepted_at_ms"].is_u64(), "{letter}");
    }

    gates.execute("DROP TRIGGER refuse").await;
    let client = redrive_dead_letters(&mut cluster, &client).await;
    check_cluster(&cluster, &client, &history, seed).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_that_kills_every_worker_becomes_the_only_dead_letter() {
    let seed = Seed::of_this_run();
    let Some(cluster) = start_cluster().await else {
        return;
    };
    let mut gates = Gates::build(cluster.setting("CHAT_MYSQL_URL")).await;
    let load = Load::new(u64::MAX).with_pause(PAUSE);
    let mut system = ClusterUnderLoad::on(cluster, seed, load).await;
    system.writers.wait_for_creates(100).await;
    gates.close(Gate::InsertingPoison).await;
    let client = Client::new(&system.cluster.addresses()).await;
    let chat = client.create_chat().await;
    let location = client.create_message(&chat, POISON).await;

    let worker = system.cluster.members(&[Role::Messages])[0];
    // Ten times beside other messages, once alone with the other commands of its message if it has
    // any, and three times alone.
    let expected = 13..=14;
    let mut kills = 0;
    while kills < *expected.start() || dead_letters(&system.cluster).await.is_empty() {
        assert!(kills < 20, "it never became a dead letter");
        if kills < *expected.start() {
            gates.wait(Gate::InsertingPoison, TIMEOUT).await;
        }
        if gates.is_reached(Gate::InsertingPoison).await {
            system.cluster.kill(worker);
            gates.kill_waiting_connections(Gate::InsertingPoison).await;
            system.cluster.start_again(&[worker]).await;
            kills += 1;
        }
    }
    let letters = dead_letters(&system.cluster).await;
    assert_eq!(letters.len(), 1, "{letters:?}");
    assert_eq!(letters[0]["reason"], "crash", "{letters:?}");
    assert!(expected.contains(&kills), "{kills} kills");
    system.writers.wait_for_more_creates(100).await;
    system.writers.load.end();
    let (mut cluster, client, history) = system.finish().await;

    gates.open().await;
    let client = redrive_dead_letters(&mut cluster, &client).await;
    eventually(TIMEOUT, || client.get(&location), |read| read.status == 200).await;
    check_cluster(&cluster, &client, &history, seed).await;
    cluster.stop().await;
}

/// Sends five edits, each of them for the state after the create and with its own idempotency key.
/// Each waits up to `wait_s` seconds for its outcome.
async fn edit_same_state(client: &Client, message: &str, wait_s: u8) -> Vec<Response> {
    let edits = (1..=5).map(|n| {
        let text = format!("edit {n}");
        let edit = client.call(Method::PATCH, message).idempotency_key(&text);
        let edit = edit.header("If-Match", "\"0-0\"").wait(wait_s);
        edit.json(json!({ "content": text })).send()
    });
    join_all(edits).await
}

/// Contains each message one to three times.
fn repeated(messages: Vec<Message>, rng: &mut rand::rngs::SmallRng) -> Vec<Message> {
    let times = |message| std::iter::repeat_n(message, rng.random_range(1..=3));
    messages.into_iter().flat_map(times).collect()
}

async fn put_all(queues: &Queues, messages: &[Message]) {
    stream::iter(messages)
        .for_each_concurrent(16, async |message| queues.put(message).await)
        .await;
}

/// The first command of the message, as a later release might write it.
fn with_newer_version(message: &Message) -> Message {
    const CURRENT: &str = "\"version\":1,";
    let command = message.payload.lines().next().unwrap_or_default();
    assert!(command.contains(CURRENT), "{message:?}");
    Message {
        routing_key: "chat.messages.0".to_owned(),
        payload: command.replacen(CURRENT, "\"version\":2,", 1),
        ..message.clone()
    }
}

/// Returns once these queues have been empty for `LAG`.
pub(crate) async fn wait_until_empty(client: &Client, queues: &[&str]) {
    let since = Cell::new(Instant::now());
    let empty_for = async || {
        let all = client.depths().await.unwrap_or_default();
        if !queues.iter().all(|queue| all.get(*queue) == Some(&0)) {
            since.set(Instant::now());
        }
        since.get().elapsed()
    };
    eventually(TIMEOUT, empty_for, |time| *time >= LAG).await;
}

/// Each is the sum of the queues whose names begin like this.
async fn depths<const N: usize>(client: &Client, queues: [&str; N]) -> Vec<u64> {
    let all = client.depths().await.unwrap_or_default();
    let depth = |start: &&str| {
        let named = all.iter().filter(|(name, _)| name.starts_with(start));
        named
            .map(|(_, depth)| *depth)
            .reduce(|sum, depth| sum + depth)
    };
    queues.iter().filter_map(depth).collect()
}

async fn dead_letters(cluster: &Cluster) -> Vec<Value> {
    let output = cluster.run(&["dlq", "ls", "--json"]).await;
    let letters: Value = serde_json::from_str(&output).expect("it is JSON");
    letters.as_array().cloned().expect("it is a list")
}

/// Sends all dead letters again, while the worker is stopped and can add none. Its restart also
/// resets its metric of dead letters, because `wait_until_idle` panics unless it is 0.
async fn redrive_dead_letters(cluster: &mut Cluster, client: &Client) -> Client {
    let worker = cluster.members(&[Role::Messages]);
    cluster.stop_members(&worker).await;
    cluster.run(&["dlq", "redrive", "--all"]).await;
    cluster.start_again(&worker).await;
    client.at(&cluster.addresses())
}

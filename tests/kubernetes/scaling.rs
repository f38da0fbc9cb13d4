//! The operator scales the workers with the number of waiting messages.

use crate::load_test::LoadTest;
use futures::StreamExt;
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use testkit::client::Client;
use testkit::eventually::eventually;
use testkit::kubernetes::{SOON, System};
use testkit::load::path_of;
use testkit::metrics::wait_for_empty_queues;

const WORKERS: &str = "acme-worker-messages";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn workers_scale_with_the_backlog_and_nothing_is_redelivered() {
    let run = LoadTest::start().await;
    let redelivered = run.client.redelivered().await;
    assert!(redelivered.is_some(), "RabbitMQ does not answer");
    run.scale_up_workers().await;
    run.writers.load.end();
    set_autoscaling(&run.system, json!({ "scaleDownStabilizationSeconds": 5 }));
    run.system.wait_for_replicas(WORKERS, "1").await;
    run.print_progress("the workers are scaled down to one");
    wait_for_empty_queues(&run.client, SOON).await;
    assert_eq!(run.client.redelivered().await, redelivered);
}

/// Workers wait for the database, not for the processor, so more of them help even on two cores.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn added_workers_drain_a_backlog_of_many_tenants_faster_than_one() {
    const BACKLOG: usize = 24_000;
    // The mark is new in each transaction, and its log is the last thing before its commit.
    const DELAY_COMMITS: &str = "CREATE TRIGGER slow BEFORE INSERT ON changes FOR EACH ROW \
        SET @mark = IF(@mark <=> NEW.mark, NEW.mark, NEW.mark + SLEEP(0.5))";
    const END_DELAY: &str = "DROP TRIGGER IF EXISTS slow";
    let system = System::installed().await;
    system.sql(END_DELAY);
    set_autoscaling(&system, json!({ "minReplicas": 1, "maxReplicas": 1 }));
    system.wait_for_replicas(WORKERS, "1").await;
    let client = Client::new(system.addresses()).await.checking_only_errors();
    let mut chats = Vec::new();
    for _ in 0..40 {
        chats.push(format!("{}/messages", client.create_chat().await));
    }
    let stored = || {
        let output = system.sql("SELECT COUNT(*) FROM messages");
        let count = output.lines().last().and_then(|count| count.parse().ok());
        count.unwrap_or(0_usize)
    };
    let stored_per_second = async || {
        let (before, started) = (stored(), Instant::now());
        let after = eventually(SOON, async || stored(), |now| *now >= before + BACKLOG / 6).await;
        (after - before) * 1_000 / usize::try_from(started.elapsed().as_millis()).unwrap()
    };
    system.sql(DELAY_COMMITS);
    let mut accepted = stored();
    while accepted < stored() + BACKLOG {
        let create = async |nth: usize| {
            let message = json!({ "content": "one of many" });
            client
                .post(&chats[nth % chats.len()], message)
                .await
                .expect(201);
        };
        futures::stream::iter(0..4_000)
            .for_each_concurrent(32, create)
            .await;
        accepted += 4_000;
    }
    let of_one = stored_per_second().await;
    set_autoscaling(&system, json!({ "maxReplicas": 4 }));
    system.wait_for_replicas(WORKERS, "4").await;
    let of_four = stored_per_second().await;
    system.sql(END_DELAY);
    println!("found: one worker stored {of_one} messages a second, four stored {of_four}");
    assert!(of_four > of_one, "{of_four} and {of_one} a second");
    wait_for_empty_queues(&client, SOON).await;
    assert_eq!(stored(), accepted);
}

/// Idle workers are removed within 20 s, unless the length of the queue is unknown.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn workers_stay_while_the_length_of_the_queue_is_unknown() {
    let system = System::installed().await;
    let two = json!({ "minReplicas": 2, "scaleDownStabilizationSeconds": 5 });
    set_autoscaling(&system, two);
    system.wait_for_replicas(WORKERS, "2").await;
    let management_api = |command: &str| {
        let eval = format!("application:{command}(rabbitmq_management).");
        let exec = ["exec", "chat-rabbitmq-0", "--", "rabbitmqctl", "eval"];
        system.kubectl(&[&exec[..], &[&eval]].concat());
    };
    let wait_for_metrics = |status: &str| {
        let condition = format!("--for=condition=QueueMetricsAvailable={status}");
        let wait = ["wait", "chatsystem/acme", "--timeout=120s"];
        system.kubectl(&[&wait[..], &[&condition]].concat());
    };
    management_api("stop");
    wait_for_metrics("False");
    set_autoscaling(&system, json!({ "minReplicas": 1 }));
    system.wait_until_ready().await;
    let started = Instant::now();
    let replicas = [
        "get",
        "deployment",
        WORKERS,
        "--output=jsonpath={.spec.replicas}",
    ];
    let current = async || system.kubectl(&replicas);
    let is_unchanged_for_long = |now: &String| {
        assert_eq!(*now, "2", "the number of workers changed");
        started.elapsed() > Duration::from_secs(25)
    };
    eventually(SOON, current, is_unchanged_for_long).await;
    management_api("start");
    wait_for_metrics("True");
    system.wait_for_replicas(WORKERS, "1").await;
}

fn set_autoscaling(system: &System, autoscaling: Value) {
    let workers = json!({ "messages": { "autoscaling": autoscaling } });
    system.patch(&json!({ "spec": { "workers": workers } }).to_string());
}

impl LoadTest {
    /// Creates messages faster than one worker stores them, until another worker is ready.
    pub(crate) async fn scale_up_workers(&self) {
        let messages = path_of(&self.writers.load.chats[0], None);
        let create = async |_| {
            let message = json!({ "content": "one of many" });
            self.client.post(&messages, message).await.expect(201);
        };
        let create_burst = async || {
            let burst = futures::stream::iter(0..500);
            burst.for_each_concurrent(32, create).await;
            self.system.ready_replicas(WORKERS)
        };
        let ready = eventually(SOON, create_burst, |ready| matches!(ready, Ok(2..))).await;
        self.print_progress(&format!("{ready:?} workers store messages"));
    }
}

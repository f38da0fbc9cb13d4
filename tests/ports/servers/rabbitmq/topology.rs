//! Exchanges and queues that are missing, declared with other arguments, deleted, or full.

use super::commands::{
    TIMEOUT, ack_until, consume, index_rows, message, new_chat, next_delivery, publish,
    publish_until_confirmed,
};
use super::virtual_host::{VirtualHost, in_virtual_host, wait_until_ready};
use adapters::rabbitmq::{RabbitQueue, RabbitSettings};
use futures::future::join_all;
use model::command::Queue;
use model::error::Error;
use ports::Publisher;
use reqwest::Method;
use serde_json::json;
use std::time::{Duration, Instant};

const EXCHANGES: [&str; 3] = ["chat.cmd", "chat.unrouted", "chat.dlx"];
const QUEUES: [&str; 8] = [
    "chat.chats",
    "chat.messages.0",
    "chat.messages.0.bulk",
    "chat.indexing",
    "chat.indexing.bulk",
    "chat.suspect",
    "chat.unrouted",
    "chat.dead",
];

/// The queue as the API opens it, which declares no exchanges or queues.
fn api(host: &VirtualHost) -> RabbitQueue {
    RabbitQueue::open(RabbitSettings {
        declares: false,
        ..host.settings()
    })
    .unwrap()
}

/// Waits until the worker has declared everything again. A test that deletes queues must not end
/// earlier: RabbitMQ 4.0 can start no more queues, in any virtual host, after one was deleted while
/// it was being declared.
async fn wait_until_declared(worker: &RabbitQueue) {
    let deadline = Instant::now() + TIMEOUT;
    while let Err(missing) = worker.check().await {
        assert!(Instant::now() < deadline, "{missing}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

async fn delete(host: &VirtualHost, what: &str, name: &str) {
    let path = format!("{what}/{}/{name}", host.vhost);
    host.call(Method::DELETE, &path, None).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_api_is_ready_only_after_a_worker_has_declared_the_queues() {
    in_virtual_host(|host| async move {
        let api = api(&host);
        let deadline = Instant::now() + TIMEOUT;
        let refused = loop {
            let refused = api.ready().await.unwrap_err().to_string();
            if refused.contains("chat.") {
                break refused;
            }
            assert!(Instant::now() < deadline, "{refused}");
            tokio::time::sleep(Duration::from_millis(10)).await;
        };
        assert!(refused.contains("does not exist"), "{refused}");
        assert!(!refused.contains("development"), "{refused}");
        assert!(api.check().await.is_err());
        assert!(matches!(api.slot().await, Err(Error::Unroutable)));
        host.ready().await;
        wait_until_ready(&api).await;
        api.check().await.unwrap();
        publish(&api, message(1)).await.unwrap();
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_error_names_a_queue_that_was_declared_with_other_arguments() {
    in_virtual_host(|host| async move {
        let path = format!("queues/{}/chat.messages.0", host.vhost);
        host.call(Method::PUT, &path, Some(json!({"durable": true})))
            .await;
        let queue = RabbitQueue::open(host.settings()).unwrap();
        let refused = queue.declare().await.unwrap_err().to_string();
        assert!(
            refused.contains("chat.messages.0") && refused.contains("other arguments"),
            "{refused}"
        );
        assert!(queue.ready().await.is_err());
        delete(&host, "queues", "chat.messages.0").await;
        wait_until_ready(&queue).await;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_queue_is_declared_again_and_consumed() {
    in_virtual_host(|host| async move {
        let worker = host.ready().await;
        let api = api(&host);
        wait_until_ready(&api).await;
        let mut deliveries = consume(&worker, Queue::Messages).await;
        publish(&api, message(1)).await.unwrap();
        ack_until(&mut *deliveries, [1].into()).await;
        delete(&host, "queues", "chat.messages.0").await;
        publish_until_confirmed(&api, message(2)).await;
        ack_until(&mut *deliveries, [2].into()).await;
        // Message 2 may have been in `chat.unrouted`, but the next one is in the queue that was
        // declared again.
        wait_until_declared(&worker).await;
        publish_until_confirmed(&api, message(3)).await;
        ack_until(&mut *deliveries, [3].into()).await;
        wait_until_ready(&api).await;
    })
    .await;
}

/// `chat-worker reconcile --every` consumes nothing, so only its own checks can notice this.
#[tokio::test(flavor = "multi_thread")]
async fn a_queue_that_is_missing_in_a_check_is_declared_again() {
    in_virtual_host(|host| async move {
        let worker = host.ready().await;
        delete(&host, "queues", "chat.dead").await;
        wait_until_declared(&worker).await;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_without_its_queue_is_kept_and_delivered() {
    in_virtual_host(|host| async move {
        let worker = host.ready().await;
        drop(worker);
        let api = api(&host);
        wait_until_ready(&api).await;
        delete(&host, "queues", "chat.messages.0").await;
        publish(&api, message(1)).await.unwrap();
        let worker = host.ready().await;
        let mut deliveries = consume(&worker, Queue::Messages).await;
        ack_until(&mut *deliveries, [1].into()).await;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unrouted_index_command_is_delivered_to_its_own_queue() {
    in_virtual_host(|host| async move {
        drop(host.ready().await);
        let api = api(&host);
        wait_until_ready(&api).await;
        delete(&host, "queues", "chat.indexing").await;
        publish(&api, index_rows(7)).await.unwrap();
        let worker = host.ready().await;
        let _messages = consume(&worker, Queue::Messages).await;
        let mut indexing = consume(&worker, Queue::Indexing).await;
        let delivery = next_delivery(&mut *indexing).await;
        assert_eq!(delivery.envelope, Ok(index_rows(7)));
        delivery.settlement.ack().await;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_exchanges_and_queues_are_declared_again() {
    in_virtual_host(|host| async move {
        let worker = host.ready().await;
        let api = api(&host);
        wait_until_ready(&api).await;
        let mut deliveries = consume(&worker, Queue::Messages).await;
        publish(&api, message(1)).await.unwrap();
        ack_until(&mut *deliveries, [1].into()).await;
        for exchange in EXCHANGES {
            delete(&host, "exchanges", exchange).await;
        }
        for queue in QUEUES {
            delete(&host, "queues", queue).await;
        }
        for n in 2..50 {
            publish_until_confirmed(&api, message(n)).await;
        }
        ack_until(&mut *deliveries, (2..50).collect()).await;
        wait_until_declared(&worker).await;
        wait_until_ready(&api).await;
    })
    .await;
}

/// The client library attributes a returned message to another publish.
#[tokio::test(flavor = "multi_thread")]
async fn returned_commands_are_distinguished_from_confirmed_ones_under_load() {
    in_virtual_host(|host| async move {
        drop(host.ready().await);
        let api = api(&host);
        wait_until_ready(&api).await;
        delete(&host, "exchanges", "chat.unrouted").await;
        delete(&host, "queues", "chat.chats").await;
        // Reserve all slots first: after the first returned message, `slot` fails until a check
        // finds every queue again.
        let mut slots = Vec::new();
        for _ in 0..500 {
            slots.push(api.slot().await.unwrap());
        }
        let published = (1..).zip(slots).map(|(n, slot)| async move {
            let is_routable = n % 10 != 0;
            let envelope = if is_routable { message(n) } else { new_chat(n) };
            (
                is_routable,
                tokio::spawn(slot.publish(envelope)).await.unwrap(),
            )
        });
        for (is_routable, outcome) in join_all(published).await {
            match (is_routable, outcome) {
                (true, Ok(())) | (false, Err(Error::Unroutable)) => {}
                (is_routable, other) => panic!("routable: {is_routable}, yet {other:?}"),
            }
        }
        assert!(api.ready().await.is_err());
        let worker = host.ready().await;
        wait_until_ready(&api).await;
        let mut deliveries = consume(&worker, Queue::Messages).await;
        ack_until(
            &mut *deliveries,
            (1..=500).filter(|n| n % 10 != 0).collect(),
        )
        .await;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_queue_is_busy_until_it_is_consumed() {
    in_virtual_host(|host| async move {
        let queue = RabbitQueue::open(RabbitSettings {
            max_queue_bytes: 20_000,
            ..host.settings()
        })
        .unwrap();
        wait_until_ready(&queue).await;
        let mut confirmed = 0;
        let refused = loop {
            match publish(&queue, message(confirmed + 1)).await {
                Ok(()) => confirmed += 1,
                Err(error) => break error,
            }
            assert!(confirmed < 10_000, "the queue accepts more than its limit");
        };
        assert!(matches!(refused, Error::Busy(_)), "{refused}");
        let mut deliveries = consume(&queue, Queue::Messages).await;
        ack_until(&mut *deliveries, (1..=confirmed).collect()).await;
        publish_until_confirmed(&queue, message(confirmed + 1)).await;
    })
    .await;
}

//! The queues of partitions and of bulk work, and how far their consumers have come.

use super::commands::{TIMEOUT, consume, message, next_delivery, number_of, publish};
use super::virtual_host::{VirtualHost, in_virtual_host, wait_until_ready};
use adapters::rabbitmq::{RabbitQueue, RabbitSettings};
use futures::future::try_join_all;
use model::command::{Command, DeadLetterReason, Envelope, Queue, encode};
use model::{AppId, Millis, Partitions};
use ports::{Backlog, Subscriber};
use reqwest::Method;
use serde_json::json;
use std::time::Duration;
use testkit::eventually::eventually;

fn open(host: &VirtualHost, partitions: u32) -> RabbitQueue {
    let settings = RabbitSettings {
        partitions: Partitions::new(partitions).expect("a power of two"),
        ..host.settings()
    };
    RabbitQueue::open(settings).expect("the settings are valid")
}

/// A command for message `n` of this application, accepted at the time `n`.
fn message_of(app: i64, n: u32) -> Envelope {
    let mut envelope = message(n.into());
    if let Command::DeleteMessage(delete) = &mut envelope.command {
        delete.key.chat.app = AppId::from_stored(app);
        delete.accepted_at = Millis::new(n.into());
    }
    envelope
}

#[tokio::test(flavor = "multi_thread")]
async fn each_partition_delivers_its_applications_and_their_number_cannot_be_lowered() {
    in_virtual_host(|host| async move {
        let queue = open(&host, 4);
        wait_until_ready(&queue).await;
        for (app, n) in [(5, 1), (4, 2)] {
            publish(&queue, message_of(app, n)).await.unwrap();
        }
        for (partition, n) in [(0, 2), (1, 1)] {
            let mut deliveries = queue.consume(Queue::Messages, partition);
            assert_eq!(number_of(&next_delivery(&mut *deliveries).await), n);
        }
        let refused = open(&host, 1).declare().await.unwrap_err().to_string();
        assert!(refused.contains("set it to 4"), "{refused}");
        let unknown = open(&host, 2).backlog().await.unwrap_err().to_string();
        assert!(unknown.contains("set it to 4"), "{unknown}");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flood_waits_behind_itself() {
    const FLOOD: u32 = 10_000;
    in_virtual_host(|host| async move {
        let queue = host.ready().await;
        for first in (1..=FLOOD).step_by(500) {
            let burst = (first..first + 500).map(|n| publish(&queue, message_of(1, n)));
            try_join_all(burst).await.unwrap();
        }
        publish(&queue, message_of(2, FLOOD + 1)).await.unwrap();
        let mut deliveries = consume(&queue, Queue::Messages).await;
        let mut delivered = Vec::new();
        while delivered.len() <= FLOOD as usize {
            let delivery = next_delivery(&mut *deliveries).await;
            delivered.push(number_of(&delivery));
            delivery.settlement.ack().await;
        }
        let place = delivered.iter().position(|n| *n > FLOOD.into());
        assert!(place < Some(delivered.len() - 500), "{place:?}");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_partition_delivers_while_a_suspect_is_processed() {
    in_virtual_host(|host| async move {
        let queue = open(&host, 2);
        wait_until_ready(&queue).await;
        let payload = String::from_utf8(encode(&message(1))).unwrap();
        let suspect = json!({ "routing_key": "chat.suspect", "properties": {}, "payload": payload, "payload_encoding": "string" });
        let path = format!("exchanges/{}/amq.default/publish", host.vhost);
        host.call(Method::POST, &path, Some(suspect)).await;
        let [mut first, mut second] = [0, 1].map(|partition| queue.consume(Queue::Messages, partition));
        let suspect = next_delivery(&mut *first).await;
        publish(&queue, message_of(1, 2)).await.unwrap();
        let beside = tokio::time::timeout(Duration::from_millis(300), second.next());
        assert!(beside.await.is_err(), "a command was delivered beside the suspect");
        suspect.settlement.ack().await;
        tokio::select! {
            _ = first.next() => panic!("the first partition is empty"),
            delivery = next_delivery(&mut *second) => assert_eq!(number_of(&delivery), 2),
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_backlog_follows_the_consumers_of_a_queue_that_is_never_empty() {
    in_virtual_host(|host| async move {
        let queue = host.ready().await;
        for n in 1..=40 {
            publish(&queue, message_of(7, n)).await.unwrap();
        }
        let backlog = async || queue.backlog().await.unwrap();
        assert_eq!(
            backlog().await.oldest_accepted_at,
            Some(Millis::new(0)),
            "without workers it is not known"
        );
        let mut deliveries = consume(&queue, Queue::Messages).await;
        let [first, second] = [
            next_delivery(&mut *deliveries).await,
            next_delivery(&mut *deliveries).await,
        ];
        first.settlement.ack().await;
        let dead = second
            .settlement
            .dead_letter(DeadLetterReason::Failed, String::new());
        dead.await.unwrap();
        // The consumer holds the 32 messages after these two.
        let expected = Backlog {
            oldest_accepted_at: Some(Millis::new(35)),
            apps_with_dead_letters: [AppId::from_stored(7)].into(),
        };
        eventually(TIMEOUT, backlog, |backlog| *backlog == expected).await;
    })
    .await;
}

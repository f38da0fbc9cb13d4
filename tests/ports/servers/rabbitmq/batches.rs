//! Messages with several commands, as `RabbitQueue` publishes them under load.

use super::commands::{ack_until, consume, message, next_delivery, number_of};
use super::virtual_host::{VirtualHost, in_virtual_host};
use model::command::{DeadLetterReason, Queue, encode};
use model::error::Error;
use ports::Deliveries;
use serde_json::json;

/// Publishes these commands as one message.
async fn publish_as_one<const N: usize>(host: &VirtualHost, numbers: [u64; N]) {
    let commands = numbers.map(|n| String::from_utf8(encode(&message(n))).unwrap());
    let body = json!({
        "properties": { "delivery_mode": 2 },
        "routing_key": "chat.messages.0",
        "payload": commands.join("\n"),
        "payload_encoding": "string",
    });
    let path = format!("exchanges/{}/chat.cmd/publish", host.vhost);
    let published = host.call(reqwest::Method::POST, &path, Some(body)).await;
    assert_eq!(published["routed"], true);
}

/// Acknowledges everything until no command is left, and returns the numbers and counts of earlier
/// deliveries.
async fn ack_the_rest(deliveries: &mut dyn Deliveries) -> Vec<(u64, u32)> {
    deliveries.cancel().await;
    let mut rest = Vec::new();
    while let Some(delivery) = deliveries.next().await {
        rest.push((number_of(&delivery), delivery.attempts));
        delivery.settlement.ack().await;
    }
    rest
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_is_acknowledged_once_all_its_commands_are_settled() {
    in_virtual_host(|host| async move {
        let queue = host.ready().await;
        publish_as_one(&host, [1, 2]).await;
        let mut deliveries = consume(&queue, Queue::Messages).await;
        let first = next_delivery(&mut *deliveries).await;
        let second = next_delivery(&mut *deliveries).await;
        first.settlement.ack().await;
        // A crash of the worker has the same effect.
        drop(second);
        for n in [1, 2] {
            let delivery = next_delivery(&mut *deliveries).await;
            assert_eq!((number_of(&delivery), delivery.attempts), (n, 1));
            delivery.settlement.ack().await;
        }
        assert_eq!(ack_the_rest(&mut *deliveries).await, []);
        drop(deliveries);
        let mut others = consume(&queue, Queue::Messages).await;
        publish_as_one(&host, [3]).await;
        assert_eq!(number_of(&next_delivery(&mut *others).await), 3);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_nacked_command_of_a_message_is_delivered_again() {
    in_virtual_host(|host| async move {
        let queue = host.ready().await;
        publish_as_one(&host, [1, 2, 3]).await;
        let mut deliveries = consume(&queue, Queue::Messages).await;
        for n in [1, 2, 3] {
            let delivery = next_delivery(&mut *deliveries).await;
            assert_eq!(number_of(&delivery), n);
            match n {
                2 => {
                    delivery
                        .settlement
                        .nack(Error::Busy("not now".into()))
                        .await
                }
                _ => delivery.settlement.ack().await,
            }
        }
        let again = next_delivery(&mut *deliveries).await;
        assert_eq!((number_of(&again), again.attempts), (2, 0));
        again.settlement.ack().await;
        assert_eq!(ack_the_rest(&mut *deliveries).await, []);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_refused_command_of_a_message_becomes_a_dead_letter() {
    in_virtual_host(|host| async move {
        let queue = host.ready().await;
        publish_as_one(&host, [1, 2]).await;
        let mut deliveries = consume(&queue, Queue::Messages).await;
        let refused = next_delivery(&mut *deliveries).await;
        let reason = DeadLetterReason::Refused;
        refused
            .settlement
            .dead_letter(reason, "too long".into())
            .await
            .unwrap();
        ack_until(&mut *deliveries, [2].into()).await;
        let letters = queue.dead_letters(10).await.unwrap();
        let letters: Vec<_> = letters.iter().map(|letter| &letter.envelope).collect();
        assert_eq!(letters, [&Ok(message(1))]);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_that_crashes_workers_is_separated_from_the_others_of_its_message() {
    in_virtual_host(|host| async move {
        let queue = host.ready().await;
        publish_as_one(&host, [7, 8]).await;
        let mut deliveries = consume(&queue, Queue::Messages).await;
        let mut crashes = 0;
        // Ten times beside other messages, once alone, and three times without the other command.
        while crashes < 14 {
            let delivery = next_delivery(&mut *deliveries).await;
            match number_of(&delivery) {
                7 => crashes += 1,
                _ => delivery.settlement.ack().await,
            }
        }
        let letters = loop {
            let letters = queue.dead_letters(10).await.unwrap();
            if !letters.is_empty() {
                break letters;
            }
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        };
        assert_eq!(letters.len(), 1);
        assert_eq!(letters[0].envelope, Ok(message(7)));
        assert_eq!(letters[0].reason, "crash");
    })
    .await;
}

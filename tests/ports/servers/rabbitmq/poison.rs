//! Deliveries that are not simply acknowledged: nacked, dropped, of a newer version, or dead
//! letters.

use super::commands::{TIMEOUT, ack_until, consume, message, next_delivery, number_of, publish};
use super::virtual_host::in_virtual_host;
use adapters::rabbitmq::{DeadLetter, DeadLetterFilter, RabbitQueue};
use futures::FutureExt;
use model::command::{DeadLetterReason, DecodeError, Queue, VERSION};
use model::error::Error;
use std::time::{Duration, Instant};

/// Waits until there are `count` dead letters.
pub(super) async fn wait_for_dead_letters(queue: &RabbitQueue, count: usize) -> Vec<DeadLetter> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let letters = queue.dead_letters(100).await.unwrap();
        if letters.len() == count {
            return letters;
        }
        assert!(
            Instant::now() < deadline,
            "there are {} dead letters",
            letters.len()
        );
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_nacked_command_does_not_count_as_a_crash() {
    in_virtual_host(|host| async move {
        let queue = host.ready().await;
        publish(&queue, message(1)).await.unwrap();
        let mut deliveries = consume(&queue, Queue::Messages).await;
        for _ in 0..50 {
            let delivery = next_delivery(&mut *deliveries).await;
            assert_eq!(delivery.attempts, 0);
            delivery
                .settlement
                .nack(Error::Busy("the store is unavailable".into()))
                .await;
        }
        ack_until(&mut *deliveries, [1].into()).await;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_that_crashes_every_worker_is_tried_alone_and_then_becomes_a_dead_letter() {
    in_virtual_host(|host| async move {
        let queue = host.ready().await;
        for n in 1..=20 {
            publish(&queue, message(n)).await.unwrap();
        }
        let mut deliveries = consume(&queue, Queue::Messages).await;
        let mut dropped = Vec::new();
        let mut acked = Vec::new();
        // Message 7 is poison: every worker that takes it crashes, so its delivery is dropped.
        while dropped.len() < 13 || acked.len() < 19 {
            let delivery = next_delivery(&mut *deliveries).await;
            match number_of(&delivery) {
                7 => dropped.push(delivery.attempts),
                n => {
                    acked.push(n);
                    delivery.settlement.ack().await;
                }
            }
        }
        let attempts_in_queue = 0..10;
        let attempts_as_suspect = 0..3;
        assert_eq!(
            dropped,
            attempts_in_queue
                .chain(attempts_as_suspect)
                .collect::<Vec<u32>>()
        );
        let letters = wait_for_dead_letters(&queue, 1).await;
        assert_eq!(letters[0].reason, "crash");
        assert_eq!(letters[0].attempts, 3);
        assert_eq!(letters[0].envelope, Ok(message(7)));
        acked.sort_unstable();
        let others: Vec<u64> = (1..=20).filter(|&n| n != 7).collect();
        assert_eq!(acked, others, "every other command is acknowledged once");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_suspect_is_delivered_only_while_no_other_delivery_is_unsettled() {
    in_virtual_host(|host| async move {
        let queue = host.ready().await;
        let mut deliveries = consume(&queue, Queue::Messages).await;
        publish(&queue, message(1)).await.unwrap();
        for _ in 0..10 {
            drop(next_delivery(&mut *deliveries).await);
        }
        publish(&queue, message(2)).await.unwrap();
        let mut order = Vec::new();
        while order.len() < 2 {
            let delivery = next_delivery(&mut *deliveries).await;
            // While a suspect is being processed, no other command may be delivered.
            publish(&queue, message(3)).await.unwrap();
            let beside = tokio::time::timeout(Duration::from_millis(300), deliveries.next()).await;
            let is_suspect = number_of(&delivery) == 1;
            assert!(
                !(is_suspect && beside.is_ok()),
                "a command was delivered together with the suspect"
            );
            if let Ok(Some(beside)) = beside {
                assert_ne!(
                    number_of(&beside),
                    1,
                    "the suspect was delivered together with another command"
                );
                beside.settlement.ack().await;
            }
            order.push(number_of(&delivery));
            delivery.settlement.ack().await;
            order.retain(|&n| n == 1 || n == 2);
        }
        order.sort_unstable();
        assert_eq!(order, [1, 2]);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_of_a_newer_version_waits_for_a_newer_worker() {
    in_virtual_host(|host| async move {
        let queue = host.ready().await;
        let mut newer = message(1);
        newer.version = VERSION + 1;
        publish(&queue, newer).await.unwrap();
        let mut deliveries = consume(&queue, Queue::Messages).await;
        for _ in 0..15 {
            let delivery = next_delivery(&mut *deliveries).await;
            assert_eq!(delivery.envelope, Err(DecodeError::Newer(VERSION + 1)));
            assert_eq!(delivery.attempts, 0, "its deliveries are not counted");
            delivery
                .settlement
                .nack(Error::Busy("too new".into()))
                .await;
        }
        deliveries.cancel().await;
        drop(deliveries);
        let mut others = consume(&queue, Queue::Messages).await;
        let delivery = next_delivery(&mut *others).await;
        assert_eq!(delivery.envelope, Err(DecodeError::Newer(VERSION + 1)));
        delivery.settlement.ack().await;
        assert_eq!(queue.dead_letters(10).await.unwrap(), []);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_can_publish_as_soon_as_it_receives_a_delivery() {
    in_virtual_host(|host| async move {
        publish(&host.ready().await, message(1)).await.unwrap();
        for _ in 0..20 {
            let queue = RabbitQueue::open(host.settings()).unwrap();
            let mut deliveries = consume(&queue, Queue::Messages).await;
            let delivery = next_delivery(&mut *deliveries).await;
            publish(&queue, message(2)).await.unwrap();
            delivery.settlement.ack().await;
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_clean_stop_no_settled_command_is_redelivered() {
    in_virtual_host(|host| async move {
        let queue = host.ready().await;
        for n in 1..=300 {
            publish(&queue, message(n)).await.unwrap();
        }
        let mut deliveries = consume(&queue, Queue::Messages).await;
        let mut seen = vec![number_of(&next_delivery(&mut *deliveries).await)];
        // The first delivery was dropped, so it is redelivered. All others are processed once.
        deliveries.cancel().await;
        while let Some(delivery) = deliveries.next().await {
            seen.push(number_of(&delivery));
            delivery.settlement.ack().await;
        }
        assert!(deliveries.next().await.is_none());
        drop(deliveries);
        let first = seen.remove(0);
        let mut others = consume(&queue, Queue::Messages).await;
        while seen.len() < 300 {
            let delivery = next_delivery(&mut *others).await;
            let n = number_of(&delivery);
            assert_eq!(delivery.attempts > 0, n == first, "message {n}");
            seen.push(n);
            delivery.settlement.ack().await;
        }
        seen.sort_unstable();
        assert_eq!(seen, (1..=300).collect::<Vec<_>>());
        assert!(others.next().now_or_never().is_none(), "the queue is empty");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_may_exit_as_soon_as_its_deliveries_have_ended() {
    in_virtual_host(|host| async move {
        let queue = host.ready().await;
        publish(&queue, message(1)).await.unwrap();
        let worker = async move {
            let queue = host.ready().await;
            let mut deliveries = consume(&queue, Queue::Messages).await;
            let delivery = next_delivery(&mut *deliveries).await;
            deliveries.cancel().await;
            // Workers collect a batch before they process it.
            assert!(deliveries.next().now_or_never().flatten().is_none());
            delivery.settlement.ack().await;
            assert!(deliveries.next().await.is_none());
        };
        // With its runtime, everything that the worker has not sent yet is lost.
        let exited = tokio::task::spawn_blocking(move || {
            let mut runtime = tokio::runtime::Builder::new_current_thread();
            runtime.enable_all().build().unwrap().block_on(worker);
        });
        exited.await.unwrap();
        publish(&queue, message(2)).await.unwrap();
        let mut others = consume(&queue, Queue::Messages).await;
        let delivery = next_delivery(&mut *others).await;
        assert_eq!(number_of(&delivery), 2, "the first one is settled");
        delivery.settlement.ack().await;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dead_letters_can_be_listed_redriven_and_deleted() {
    in_virtual_host(|host| async move {
        let queue = host.ready().await;
        let mut deliveries = consume(&queue, Queue::Messages).await;
        for n in 1..=3 {
            publish(&queue, message(n)).await.unwrap();
            let delivery = next_delivery(&mut *deliveries).await;
            let detail = format!("content: too long in {n}");
            delivery
                .settlement
                .dead_letter(DeadLetterReason::Refused, detail)
                .await
                .unwrap();
        }
        let letters = wait_for_dead_letters(&queue, 3).await;
        let [first, second, _third] = &letters[..] else {
            panic!("expected three dead letters")
        };
        assert_eq!(first.envelope, Ok(message(1)));
        assert_eq!(first.reason, "refused");
        assert_eq!(first.error.as_deref(), Some("content: too long in 1"));
        assert_eq!(first.source.as_deref(), Some("chat.messages.0"));
        assert_eq!(
            first.worker_version.as_deref(),
            Some(env!("CARGO_PKG_VERSION"))
        );
        // Reading dead letters does not change them.
        assert_eq!(wait_for_dead_letters(&queue, 3).await, letters);
        let shown = queue.dead_letter(&second.id).await.unwrap();
        assert_eq!(shown.as_ref(), Some(second));
        assert_eq!(queue.dead_letter("unknown").await.unwrap(), None);

        let filter = DeadLetterFilter::Id(second.id.clone());
        assert_eq!(queue.redrive(&filter).await.unwrap(), 1);
        assert_eq!(
            queue.redrive(&filter).await.unwrap(),
            0,
            "it was redriven before"
        );
        let redriven = next_delivery(&mut *deliveries).await;
        assert_eq!((number_of(&redriven), redriven.attempts), (2, 0));
        redriven.settlement.ack().await;

        let filter = DeadLetterFilter::Id(first.id.clone());
        assert_eq!(queue.drop_dead_letters(&filter).await.unwrap(), 1);
        assert_eq!(queue.redrive(&DeadLetterFilter::All).await.unwrap(), 1);
        ack_until(&mut *deliveries, [3].into()).await;
        assert_eq!(wait_for_dead_letters(&queue, 0).await, []);
    })
    .await;
}

/// The command stays with the worker until the dead-letter queue was declared again and the broker
/// has confirmed the dead letter.
#[tokio::test(flavor = "multi_thread")]
async fn a_dead_letter_is_not_lost_while_its_queue_is_missing() {
    in_virtual_host(|host| async move {
        let queue = host.ready().await;
        let mut deliveries = consume(&queue, Queue::Messages).await;
        publish(&queue, message(1)).await.unwrap();
        let mut delivery = next_delivery(&mut *deliveries).await;
        let path = format!("queues/{}/chat.dead", host.vhost);
        host.call(reqwest::Method::DELETE, &path, None).await;
        let deadline = Instant::now() + TIMEOUT;
        let mut refused = 0;
        while let Err(error) = delivery
            .settlement
            .dead_letter(DeadLetterReason::Refused, "too long".to_owned())
            .await
        {
            assert!(matches!(error, Error::Unroutable), "{error}");
            assert!(
                Instant::now() < deadline,
                "the queue was not declared again in time"
            );
            refused += 1;
            delivery = next_delivery(&mut *deliveries).await;
        }
        assert!(refused > 0, "the queue was never missing");
        let letters = wait_for_dead_letters(&queue, 1).await;
        assert_eq!(letters[0].envelope, Ok(message(1)));
    })
    .await;
}

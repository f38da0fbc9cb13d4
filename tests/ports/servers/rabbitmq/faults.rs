//! A broker that is killed, stopped, or short of memory.

use super::commands::{
    TIMEOUT, ack_until, consume, message, next_delivery, publish, publish_until_confirmed,
};
use super::virtual_host::{VirtualHost, wait_until_ready};
use adapters::rabbitmq::RabbitQueue;
use model::command::Queue;
use model::error::Error;
use ports::Publisher;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use testkit::private_server::PrivateServer;
use testkit::servers::RABBITMQ;

/// Publishes one message after the other until `stop` is set, and records the confirmed ones.
#[derive(Clone, Default)]
struct Load {
    last: Arc<AtomicU64>,
    confirmed: Arc<Mutex<BTreeSet<u64>>>,
    stop: Arc<AtomicBool>,
}

impl Load {
    fn confirmed(&self) -> BTreeSet<u64> {
        self.confirmed.lock().unwrap().clone()
    }

    async fn run(self, queue: RabbitQueue) {
        while !self.stop.load(Ordering::Relaxed) {
            let n = self.last.fetch_add(1, Ordering::Relaxed) + 1;
            match publish(&queue, message(n)).await {
                Ok(()) => {
                    self.confirmed.lock().unwrap().insert(n);
                }
                Err(Error::Busy(_) | Error::OutcomeUnknown { .. }) => {
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
                Err(other) => panic!("unexpected error while the broker restarts: {other}"),
            }
        }
    }

    /// Waits until 500 more messages are confirmed.
    async fn wait_for_confirms(&self) {
        let before = self.confirmed().len();
        let deadline = Instant::now() + TIMEOUT;
        while self.confirmed().len() < before + 500 {
            assert!(Instant::now() < deadline, "no messages are confirmed");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

/// Nothing is published while the broker is down, so the adapter notices only that the connection
/// is lost.
#[tokio::test(flavor = "multi_thread")]
async fn after_a_restart_of_the_broker_no_publish_is_refused() {
    let Some(mut broker) = PrivateServer::start(RABBITMQ).await else {
        return;
    };
    let host = VirtualHost::of(&broker);
    host.create().await;
    let queue = host.ready().await;
    for round in 0..2 {
        // More than there are channels.
        for n in 1..=32 {
            publish(&queue, message(round * 100 + n)).await.unwrap();
        }
        if round == 0 {
            broker.kill();
            while queue.ready().await.is_ok() {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            broker.start_again().await;
            wait_until_ready(&queue).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn confirmed_commands_survive_a_killed_broker() {
    let Some(mut broker) = PrivateServer::start(RABBITMQ).await else {
        return;
    };
    let host = VirtualHost::of(&broker);
    host.create().await;
    let queue = host.ready().await;
    let mut deliveries = consume(&queue, Queue::Messages).await;
    let load = Load::default();
    let publishers: Vec<_> = (0..32)
        .map(|_| tokio::spawn(load.clone().run(queue.clone())))
        .collect();
    load.wait_for_confirms().await;
    broker.kill();
    broker.start_again().await;
    load.wait_for_confirms().await;
    load.stop.store(true, Ordering::Relaxed);
    for publisher in publishers {
        publisher.await.unwrap();
    }
    ack_until(&mut *deliveries, load.confirmed()).await;
    wait_until_ready(&queue).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn while_the_broker_is_suspended_one_outcome_is_unknown_and_further_publishes_are_refused() {
    let Some(broker) = PrivateServer::start(RABBITMQ).await else {
        return;
    };
    let host = VirtualHost::of(&broker);
    host.create().await;
    let queue = host.ready().await;
    let mut deliveries = consume(&queue, Queue::Messages).await;
    publish(&queue, message(1)).await.unwrap();
    ack_until(&mut *deliveries, [1].into()).await;
    broker.pause();
    let outcome = tokio::time::timeout(TIMEOUT, publish(&queue, message(2))).await;
    assert!(matches!(outcome, Ok(Err(Error::OutcomeUnknown { .. }))));
    // Further slots are refused, because the broker does not confirm publishes.
    assert!(matches!(queue.slot().await, Err(Error::Busy(_))));
    assert!(queue.ready().await.is_err());
    broker.resume();
    wait_until_ready(&queue).await;
    // Publishing the same command again is correct: it is delivered once or twice.
    publish_until_confirmed(&queue, message(2)).await;
    ack_until(&mut *deliveries, [2].into()).await;
    publish_until_confirmed(&queue, message(3)).await;
    ack_until(&mut *deliveries, [3].into()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_memory_alarm_stops_publishing_but_not_acknowledgements() {
    let Some(broker) = PrivateServer::start(RABBITMQ).await else {
        return;
    };
    let host = VirtualHost::of(&broker);
    host.create().await;
    let queue = host.ready().await;
    let mut deliveries = consume(&queue, Queue::Messages).await;
    for n in 1..=3 {
        publish(&queue, message(n)).await.unwrap();
    }
    let first = next_delivery(&mut *deliveries).await;
    broker.client(&["rabbitmqctl", "set_vm_memory_high_watermark", "0.0000001"]);
    // The broker reports the alarm only to connections that publish, so publish until `slot` fails.
    let deadline = Instant::now() + TIMEOUT;
    let mut n = 3;
    loop {
        n += 1;
        match queue.slot().await {
            Err(Error::Busy(why)) => {
                assert!(why.contains("memory") || why.contains("does not confirm"));
                break;
            }
            Err(other) => panic!("expected `Busy`, got {other}"),
            Ok(slot) => {
                // The publish that is blocked by the alarm would wait until its timeout.
                let published = slot.publish(message(n));
                let outcome = tokio::time::timeout(Duration::from_millis(100), published).await;
                let is_expected = matches!(
                    outcome,
                    Err(_) | Ok(Ok(()) | Err(Error::OutcomeUnknown { .. } | Error::Busy(_)))
                );
                assert!(is_expected, "{outcome:?}");
            }
        }
        assert!(
            Instant::now() < deadline,
            "the broker did not report the alarm in time"
        );
    }
    assert!(queue.ready().await.is_err());
    // Consuming still works during the alarm.
    first.settlement.ack().await;
    ack_until(&mut *deliveries, [2, 3].into()).await;
    deliveries.cancel().await;
    while let Some(delivery) = deliveries.next().await {
        delivery.settlement.ack().await;
    }
    broker.client(&["rabbitmqctl", "set_vm_memory_high_watermark", "0.6"]);
    wait_until_ready(&queue).await;
    publish_until_confirmed(&queue, message(n + 1)).await;
}

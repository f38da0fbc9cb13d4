//! Conformance tests for every `Publisher` with its `Subscriber`, one function per promise.
//!
//! A queue may confirm a command as soon as the command is safe in the queue, or only once its
//! effect is committed. After a nack it may redeliver the command, or return an error to the
//! publisher. Either way no command is lost silently. Because a confirm may have to wait for the
//! acknowledgement, the tests publish in separate tasks.

use super::fixture::{create_chat, create_message, eventually, number};
use futures::FutureExt;
use futures::future::join_all;
use model::command::{Command, DeadLetterReason, Envelope, IndexRows, Origin, Queue, VERSION};
use model::error::{Error, Result};
use model::{AppId, ChatKey, MessageKey, clock};
use ports::{Deliveries, Delivery, Publisher, Slot, Subscriber};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::task::JoinHandle;

/// Both ends of one queue.
#[derive(Clone)]
pub(crate) struct QueuePorts {
    pub(crate) publisher: Arc<dyn Publisher>,
    pub(crate) subscriber: Arc<dyn Subscriber>,
}

impl QueuePorts {
    pub(crate) fn of<Q: Publisher + Subscriber + 'static>(queue: Q) -> Self {
        let queue = Arc::new(queue);
        Self {
            publisher: queue.clone(),
            subscriber: queue,
        }
    }

    fn consume(&self, queue: Queue) -> Box<dyn Deliveries> {
        self.subscriber.consume(queue, 0)
    }

    async fn slot(&self) -> Box<dyn Slot> {
        self.publisher.slot().await.expect("slot")
    }

    async fn publish(&self, command: Command) -> JoinHandle<Result<()>> {
        tokio::spawn(self.slot().await.publish(envelope(command)))
    }
}

fn envelope(command: Command) -> Envelope {
    Envelope {
        version: VERSION,
        command,
        origin: Origin {
            request_id: Some("request".into()),
            ..Origin::default()
        },
    }
}

fn new_chat() -> ChatKey {
    AppId::from_random(rand::random()).chat(number(1))
}

fn message(chat: ChatKey, n: u64) -> Command {
    Command::CreateMessage(create_message(chat.message(number(n)), "text"))
}

fn key_of(delivery: &Delivery) -> MessageKey {
    match &delivery
        .envelope
        .as_ref()
        .expect("the envelope is valid")
        .command
    {
        Command::CreateMessage(create) => create.key,
        other => panic!("expected a message, got {other:?}"),
    }
}

async fn next_delivery(deliveries: &mut dyn Deliveries) -> Delivery {
    deliveries.next().await.expect("the consumer has not ended")
}

async fn publish_result(published: JoinHandle<Result<()>>) -> Result<()> {
    published.await.expect("publishing does not panic")
}

pub(crate) async fn a_command_arrives_unchanged_in_its_queue(queue: QueuePorts) {
    queue.publisher.ready().await.expect("ready");
    let chat = new_chat();
    let commands = [Command::CreateChat(create_chat(chat)), message(chat, 1)];
    for command in commands {
        let mut deliveries = queue.consume(command.queue());
        let published = queue.publish(command.clone()).await;
        let delivery = next_delivery(&mut *deliveries).await;
        assert_eq!(delivery.envelope, Ok(envelope(command)));
        assert_eq!(delivery.attempts, 0);
        delivery.settlement.ack().await;
        publish_result(published)
            .await
            .expect("an acked command is confirmed");
    }
}

pub(crate) async fn commands_wait_for_a_consumer(queue: QueuePorts) {
    let chat = new_chat();
    let mut published = Vec::new();
    for n in 1..=20 {
        published.push(queue.publish(message(chat, n)).await);
    }
    let mut deliveries = queue.consume(Queue::Messages);
    let mut seen = BTreeSet::new();
    for _ in 1..=20 {
        let delivery = next_delivery(&mut *deliveries).await;
        seen.insert(key_of(&delivery).number.get());
        delivery.settlement.ack().await;
    }
    assert_eq!(seen, (1..=20).collect());
    for published in join_all(published).await {
        published
            .expect("publishing does not panic")
            .expect("confirmed");
    }
}

/// Asserts that the command is redelivered, or that its publisher got an error, which is returned.
async fn expect_not_lost(
    published: JoinHandle<Result<()>>,
    deliveries: &mut dyn Deliveries,
    key: MessageKey,
) -> Option<Error> {
    let Err(error) = publish_result(published).await else {
        let redelivered = next_delivery(deliveries).await;
        assert_eq!(key_of(&redelivered), key);
        redelivered.settlement.ack().await;
        return None;
    };
    Some(error)
}

pub(crate) async fn a_nacked_command_is_redelivered_or_its_publisher_gets_the_error(
    queue: QueuePorts,
) {
    let mut deliveries = queue.consume(Queue::Messages);
    let published = queue.publish(message(new_chat(), 1)).await;
    let delivery = next_delivery(&mut *deliveries).await;
    let key = key_of(&delivery);
    delivery
        .settlement
        .nack(Error::Busy("not now".into()))
        .await;
    let error = expect_not_lost(published, &mut *deliveries, key).await;
    assert!(matches!(error, None | Some(Error::Busy(_))), "{error:?}");
}

pub(crate) async fn a_dropped_delivery_is_redelivered_or_its_publisher_gets_outcome_unknown(
    queue: QueuePorts,
) {
    let mut deliveries = queue.consume(Queue::Messages);
    let published = queue.publish(message(new_chat(), 1)).await;
    let delivery = next_delivery(&mut *deliveries).await;
    let key = key_of(&delivery);
    drop(delivery);
    let error = expect_not_lost(published, &mut *deliveries, key).await;
    assert!(
        matches!(error, None | Some(Error::OutcomeUnknown { .. })),
        "{error:?}"
    );
}

pub(crate) async fn a_dead_letter_is_not_redelivered(queue: QueuePorts) {
    let chat = new_chat();
    let mut deliveries = queue.consume(Queue::Messages);
    let reasons = [
        DeadLetterReason::Decode,
        DeadLetterReason::Refused,
        DeadLetterReason::Collision,
    ];
    for (n, reason) in (1..).zip(reasons) {
        let published = queue.publish(message(chat, n)).await;
        let delivery = next_delivery(&mut *deliveries).await;
        assert_eq!(
            key_of(&delivery).number,
            number(n),
            "no earlier command is redelivered"
        );
        delivery
            .settlement
            .dead_letter(reason, "for a test".into())
            .await
            .expect("dead_letter");
        // Either the command was confirmed earlier, or the publisher gets a definite error, but
        // never `OutcomeUnknown`.
        let result = publish_result(published).await;
        assert!(
            !matches!(result, Err(Error::OutcomeUnknown { .. })),
            "{result:?}"
        );
    }
    let published = queue.publish(message(chat, 9)).await;
    let delivery = next_delivery(&mut *deliveries).await;
    assert_eq!(key_of(&delivery).number, number(9));
    delivery.settlement.ack().await;
    publish_result(published).await.expect("confirmed");
}

pub(crate) async fn no_command_is_lost_when_deliveries_are_acked_nacked_or_dropped(
    queue: QueuePorts,
) {
    const COMMANDS: u64 = 400;
    let chat = new_chat();
    let acked: Arc<Mutex<BTreeSet<u64>>> = Arc::default();
    let consumers: Vec<JoinHandle<()>> = (0..3)
        .map(|_| {
            let (mut deliveries, acked) = (queue.consume(Queue::Messages), acked.clone());
            tokio::spawn(async move {
                while let Some(delivery) = deliveries.next().await {
                    let n = key_of(&delivery).number.get();
                    match rand::random_range(0..4) {
                        0 => {
                            delivery
                                .settlement
                                .nack(Error::Busy("not now".into()))
                                .await
                        }
                        1 => drop(delivery),
                        _ => {
                            acked.lock().expect("no panic under this lock").insert(n);
                            delivery.settlement.ack().await;
                        }
                    }
                }
            })
        })
        .collect();
    let mut published = Vec::new();
    for n in 1..=COMMANDS {
        published.push((n, queue.publish(message(chat, n)).await));
    }
    let is_acked = |n: u64| acked.lock().expect("no panic under this lock").contains(&n);
    for (n, published) in published {
        match publish_result(published).await {
            Ok(()) => {
                eventually("a confirmed command was executed", || async { is_acked(n) }).await
            }
            Err(Error::OutcomeUnknown { .. }) => {}
            Err(error) => assert!(
                !is_acked(n),
                "the publisher got a definite error, but the command was executed: {error}"
            ),
        }
    }
    for consumer in consumers {
        consumer.abort();
    }
}

pub(crate) async fn consumers_share_a_queue(queue: QueuePorts) {
    let chat = new_chat();
    let mut first = queue.consume(Queue::Messages);
    let mut second = queue.consume(Queue::Messages);
    let mut published = Vec::new();
    for n in 1..=40 {
        published.push(queue.publish(message(chat, n)).await);
    }
    let mut seen = Vec::new();
    for _ in 0..40 {
        let delivery = tokio::select! {
            delivery = first.next() => delivery,
            delivery = second.next() => delivery,
        };
        let delivery = delivery.expect("the consumer has not ended");
        seen.push(key_of(&delivery).number.get());
        delivery.settlement.ack().await;
    }
    seen.sort_unstable();
    assert_eq!(seen, (1..=40).collect::<Vec<_>>());
    for published in published {
        publish_result(published).await.expect("confirmed");
    }
}

pub(crate) async fn a_cancelled_consumer_returns_its_prefetched_deliveries_and_leaves_the_rest(
    queue: QueuePorts,
) {
    let chat = new_chat();
    let mut published = Vec::new();
    for n in 1..=30 {
        published.push(queue.publish(message(chat, n)).await);
    }
    let mut deliveries = queue.consume(Queue::Messages);
    let delivery = next_delivery(&mut *deliveries).await;
    let mut seen = vec![key_of(&delivery).number.get()];
    delivery.settlement.ack().await;
    deliveries.cancel().await;
    while let Some(delivery) = deliveries.next().await {
        seen.push(key_of(&delivery).number.get());
        delivery.settlement.ack().await;
    }
    published.push(queue.publish(message(chat, 31)).await);
    for _ in 0..20 {
        assert!(deliveries.next().await.is_none(), "the consumer has ended");
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let mut others = queue.consume(Queue::Messages);
    while seen.len() < 31 {
        let delivery = next_delivery(&mut *others).await;
        seen.push(key_of(&delivery).number.get());
        delivery.settlement.ack().await;
    }
    seen.sort_unstable();
    assert_eq!(seen, (1..=31).collect::<Vec<_>>());
    for published in published {
        publish_result(published).await.expect("confirmed");
    }
}

pub(crate) async fn an_aborted_wait_for_a_delivery_loses_none(queue: QueuePorts) {
    let chat = new_chat();
    let mut deliveries = queue.consume(Queue::Messages);
    let publishing = tokio::spawn({
        let queue = queue.clone();
        async move {
            let mut published = Vec::new();
            for n in 1..=50 {
                published.push(queue.publish(message(chat, n)).await);
                tokio::task::yield_now().await;
            }
            for published in published {
                publish_result(published).await.expect("confirmed");
            }
        }
    });
    let mut seen = Vec::new();
    while seen.len() < 50 {
        let waited = tokio::time::timeout(Duration::from_micros(50), deliveries.next()).await;
        let polled = match waited {
            Ok(delivery) => delivery,
            Err(_) => deliveries.next().now_or_never().flatten(),
        };
        if let Some(delivery) = polled {
            seen.push(key_of(&delivery).number.get());
            delivery.settlement.ack().await;
        }
    }
    seen.sort_unstable();
    assert_eq!(seen, (1..=50).collect::<Vec<_>>());
    publishing.await.expect("every command is confirmed");
}

pub(crate) async fn publish_slots_are_bounded_and_can_be_reused(queue: QueuePorts) {
    let mut slots = Vec::new();
    let refused = loop {
        match queue.publisher.slot().await {
            Ok(slot) => slots.push(slot),
            Err(error) => break error,
        }
        assert!(slots.len() < 100_000, "the number of slots is bounded");
    };
    assert!(matches!(refused, Error::Busy(_)), "{refused:?}");
    assert!(slots.len() >= 64, "there are enough slots: {}", slots.len());
    slots.pop();
    slots.push(queue.slot().await);
}

pub(crate) async fn a_command_that_was_delivered_is_no_backlog(queue: QueuePorts) {
    let mut deliveries = queue.consume(Queue::Messages);
    let published = queue.publish(message(new_chat(), 1)).await;
    let delivery = next_delivery(&mut *deliveries).await;
    let backlog = queue.subscriber.backlog().await.expect("backlog");
    assert_eq!(backlog, ports::Backlog::default());
    delivery.settlement.ack().await;
    publish_result(published).await.expect("confirmed");
}

/// Consumes index commands until every row in `expected` was delivered.
async fn expect_rows(deliveries: &mut dyn Deliveries, expected: &BTreeSet<MessageKey>) {
    let mut seen = BTreeSet::new();
    while !seen.is_superset(expected) {
        let delivery = next_delivery(deliveries).await;
        let Ok(Envelope {
            command: Command::IndexRows(IndexRows { rows, .. }),
            ..
        }) = &delivery.envelope
        else {
            panic!("expected an index command: {:?}", delivery.envelope);
        };
        seen.extend(rows.iter().copied());
        delivery.settlement.ack().await;
    }
}

pub(crate) async fn all_rows_for_the_index_arrive(queue: QueuePorts) {
    let chat = new_chat();
    let rows: Vec<MessageKey> = (1..=2_500).map(|n| chat.message(number(n))).collect();
    let (others, bulk) = rows.split_at(1_000);
    for (rows, is_bulk) in [(bulk, true), (others, false)] {
        for rows in rows.chunks(700) {
            let command = Command::IndexRows(IndexRows {
                rows: rows.to_vec(),
                bytes: 0,
                is_bulk,
                accepted_at: clock::now(),
            });
            // Publishing an index command never waits until the rows are indexed.
            publish_result(queue.publish(command).await)
                .await
                .expect("confirmed");
        }
    }
    for (rows, from) in [(others, Queue::Indexing), (bulk, Queue::BulkIndexing)] {
        expect_rows(&mut *queue.consume(from), &rows.iter().copied().collect()).await;
    }
}

pub(crate) async fn nacked_or_dropped_rows_for_the_index_are_redelivered(queue: QueuePorts) {
    let chat = new_chat();
    let rows: Vec<MessageKey> = (1..=10).map(|n| chat.message(number(n))).collect();
    let command = Command::IndexRows(IndexRows {
        rows: rows.clone(),
        bytes: 0,
        is_bulk: false,
        accepted_at: clock::now(),
    });
    publish_result(queue.publish(command).await)
        .await
        .expect("confirmed");
    let mut deliveries = queue.consume(Queue::Indexing);
    next_delivery(&mut *deliveries)
        .await
        .settlement
        .nack(Error::Busy("not now".into()))
        .await;
    drop(next_delivery(&mut *deliveries).await);
    expect_rows(&mut *deliveries, &rows.into_iter().collect()).await;
}

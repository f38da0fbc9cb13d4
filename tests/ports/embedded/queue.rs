//! Conformance tests of `MemoryQueue`, and tests that it holds only a limited number of commands.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use crate::conformance::queue::{self, QueuePorts};
use adapters::memory::queue::MemoryQueue;
use model::command::{Command, DeleteMessage, Envelope, Origin, Queue, VERSION};
use model::error::{Error, Result};
use model::{AppId, ChatKey, Millis, Number, Rev};
use ports::{Publisher, Subscriber};
use tokio::task::JoinHandle;

macro_rules! promises {
    ($($promise:ident),* $(,)?) => {
        $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
        async fn $promise() {
            queue::$promise(QueuePorts::of(MemoryQueue::default())).await;
        })*
    };
}

crate::promises_of_queue!(promises);

fn message(n: u64) -> Envelope {
    let chat = ChatKey {
        app: AppId::from_stored(1),
        number: Number::new(1).unwrap(),
    };
    let command = Command::DeleteMessage(DeleteMessage {
        key: chat.message(Number::new(n).unwrap()),
        rev: Rev::from_stored(1),
        accepted_at: Millis::new(0),
        if_match: None,
    });
    Envelope {
        version: VERSION,
        command,
        origin: Origin::default(),
    }
}

/// Publishes until there is no slot left, and leaves the publishers waiting.
async fn fill(queue: &MemoryQueue) -> Vec<JoinHandle<Result<()>>> {
    let mut published = Vec::new();
    loop {
        match queue.slot().await {
            Ok(slot) => {
                let envelope = message(published.len() as u64 + 1);
                published.push(tokio::spawn(slot.publish(envelope)));
            }
            Err(Error::Busy(_)) => return published,
            Err(other) => panic!("unexpected error: {other}"),
        }
    }
}

#[tokio::test]
async fn a_worker_can_publish_while_publishers_occupy_every_slot() {
    let queue = MemoryQueue::default();
    let published = fill(&queue).await;
    let worker = queue.with_own_slots();
    worker.slot().await.unwrap();
    // It is still the same queue.
    let mut deliveries = worker.consume(Queue::Messages, 0);
    for published in published {
        deliveries.next().await.unwrap().settlement.ack().await;
        published.await.unwrap().unwrap();
    }
    queue.slot().await.unwrap();
}

#[tokio::test]
async fn a_cancelled_publish_occupies_its_slot_until_its_command_is_settled() {
    let queue = MemoryQueue::default();
    for published in fill(&queue).await {
        published.abort();
        let _ = published.await;
    }
    assert!(matches!(queue.slot().await, Err(Error::Busy(_))));
    let mut deliveries = queue.consume(Queue::Messages, 0);
    deliveries.next().await.unwrap().settlement.ack().await;
    queue.slot().await.unwrap();
}

//! Helpers to publish commands and to consume deliveries.

use model::command::{
    Command, CreateChat, DeleteMessage, Envelope, IndexRows, Origin, Queue, VERSION,
};
use model::error::{Error, Result};
use model::{AppId, ChatKey, Millis, Number, Rev, Uid};
use ports::{Deliveries, Delivery, Publisher, Subscriber};
use std::collections::BTreeMap;
use std::time::Duration;

/// The maximum time until a delivery arrives.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

fn chat(number: u64) -> ChatKey {
    ChatKey {
        app: AppId::from_stored(1),
        number: Number::new(number).unwrap(),
    }
}

pub(crate) fn message(n: u64) -> Envelope {
    envelope(Command::DeleteMessage(DeleteMessage {
        key: chat(1).message(Number::new(n).unwrap()),
        rev: Rev::from_stored(1),
        accepted_at: Millis::new(0),
        if_match: None,
    }))
}

pub(crate) fn new_chat(n: u64) -> Envelope {
    envelope(Command::CreateChat(CreateChat {
        retention_days: None,
        key: chat(n),
        uid: Uid::from_digest(u128::from(n).to_be_bytes()),
        fingerprint: None,
        name: None,
        metadata: None,
        hide_members: false,
        external_key: None,
        members: BTreeMap::new(),
        accepted_at: Millis::new(0),
    }))
}

pub(crate) fn index_rows(n: u64) -> Envelope {
    let rows = vec![chat(1).message(Number::new(n).unwrap())];
    envelope(Command::IndexRows(IndexRows {
        rows,
        bytes: 0,
        is_bulk: false,
        accepted_at: Millis::new(0),
    }))
}

fn envelope(command: Command) -> Envelope {
    Envelope {
        version: VERSION,
        command,
        origin: Origin::default(),
    }
}

pub(crate) async fn publish(publisher: &dyn Publisher, envelope: Envelope) -> Result<()> {
    publisher.slot().await?.publish(envelope).await
}

/// Publishes until it is confirmed, as a client with an idempotency key would.
pub(crate) async fn publish_until_confirmed(publisher: &dyn Publisher, envelope: Envelope) {
    let attempts = async {
        while let Err(error) = publish(publisher, envelope.clone()).await {
            let is_expected = matches!(
                error,
                Error::Busy(_) | Error::Unroutable | Error::OutcomeUnknown { .. }
            );
            assert!(is_expected, "{error}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let published = tokio::time::timeout(TIMEOUT, attempts).await;
    published.expect("no publish was confirmed in time");
}

pub(crate) async fn consume(subscriber: &dyn Subscriber, queue: Queue) -> Box<dyn Deliveries> {
    subscriber.consume(queue, 0)
}

pub(crate) async fn next_delivery(deliveries: &mut dyn Deliveries) -> Delivery {
    let next = tokio::time::timeout(TIMEOUT, deliveries.next()).await;
    next.expect("no delivery arrived in time")
        .expect("the consumer has ended")
}

/// The number of the message that is to be deleted.
pub(crate) fn number_of(delivery: &Delivery) -> u64 {
    match &delivery.envelope.as_ref().unwrap().command {
        Command::DeleteMessage(delete) => delete.key.number.get(),
        other => panic!("unexpected command: {other:?}"),
    }
}

/// Acknowledges deliveries until all `wanted` messages were delivered.
pub(crate) async fn ack_until(
    deliveries: &mut dyn Deliveries,
    mut wanted: std::collections::BTreeSet<u64>,
) {
    while !wanted.is_empty() {
        let next = tokio::time::timeout(TIMEOUT, deliveries.next()).await;
        let Ok(Some(delivery)) = next else {
            panic!(
                "{} messages did not arrive, the first is {:?}",
                wanted.len(),
                wanted.first()
            );
        };
        wanted.remove(&number_of(&delivery));
        delivery.settlement.ack().await;
    }
}

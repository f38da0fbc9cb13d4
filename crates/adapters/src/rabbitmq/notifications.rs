//! `ChangeNotifier` on a fanout exchange. A process that listens has a queue of its own, which ends
//! with its connection.
//!
//! Nothing here is durable or confirmed, because readers also look for changes by themselves.

use super::RabbitQueue;
use super::connection::{Link, describe};
use super::owner;
use crate::memory::notifier::MemoryNotifier;
use async_trait::async_trait;
use futures::StreamExt;
use lapin::options::{
    BasicConsumeOptions, BasicPublishOptions, ExchangeDeclareOptions, QueueBindOptions,
    QueueDeclareOptions,
};
use lapin::types::{AMQPValue, FieldTable};
use lapin::{BasicProperties, Channel, Connection, ExchangeKind};
use model::SystemId;
use ports::{ChangeNotifier, Notification};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::time::{interval, sleep};
use tokio_util::task::AbortOnDropHandle;

const LIVE: &str = "chat.live";
/// The maximum number of notifications that wait for a process. The oldest are dropped.
const MAX_LENGTH: i64 = 1_000;
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// How often the queue is bound again, because the exchange may have been deleted.
const BIND_INTERVAL: Duration = Duration::from_secs(60);

/// Each task starts when it is first needed: workers only publish, and the API only consumes.
#[derive(Default)]
pub(super) struct Notifications {
    outgoing: Arc<MemoryNotifier>,
    incoming: Arc<MemoryNotifier>,
    publishing: OnceLock<AbortOnDropHandle<()>>,
    consuming: OnceLock<AbortOnDropHandle<()>>,
}

#[async_trait]
impl ChangeNotifier for RabbitQueue {
    fn notify(&self, notification: Notification) {
        let notifications = &self.inner.notifications;
        notifications.outgoing.notify(notification);
        notifications.publishing.get_or_init(|| {
            let (link, outgoing) = (
                self.inner.publishing.clone(),
                notifications.outgoing.clone(),
            );
            AbortOnDropHandle::new(tokio::spawn(publish(link, outgoing)))
        });
    }

    async fn notified(&self) -> Notification {
        let notifications = &self.inner.notifications;
        notifications.consuming.get_or_init(|| {
            let (link, incoming) = (self.inner.consuming(), notifications.incoming.clone());
            AbortOnDropHandle::new(tokio::spawn(consume(link, incoming)))
        });
        notifications.incoming.notified().await
    }
}

async fn publish(mut link: Link, outgoing: Arc<MemoryNotifier>) {
    loop {
        let connection = link.wait_for_connection().await;
        let system = link.identity.wait().await;
        if let Err(error) = publish_on(&connection, system, &outgoing).await {
            tracing::debug!(error = describe(&error), "notifying was interrupted");
        }
        sleep(RETRY_PAUSE).await;
    }
}

async fn publish_on(
    connection: &Connection,
    system: SystemId,
    outgoing: &MemoryNotifier,
) -> lapin::Result<()> {
    let channel = connection.create_channel().await?;
    declare(&channel).await?;
    let properties = owner::with_system(BasicProperties::default(), &system.to_string());
    loop {
        let notification = outgoing.notified().await;
        if connection.status().blocked() {
            // The broker is short of memory, and would not read this before the end of the alarm.
            continue;
        }
        let body = serde_json::to_vec(&notification).expect("a notification is JSON");
        let confirm = channel
            .basic_publish(
                LIVE.into(),
                "".into(),
                BasicPublishOptions::default(),
                &body,
                properties.clone(),
            )
            .await?;
        confirm.await?;
    }
}

async fn consume(mut link: Link, incoming: Arc<MemoryNotifier>) {
    let mut reported = String::new();
    loop {
        let connection = link.wait_for_connection().await;
        let system = link.identity.wait().await;
        let error = match consume_on(&connection, system, &incoming).await {
            Ok(()) => "the queue was deleted".to_owned(),
            Err(error) => describe(&error),
        };
        // Each reason is logged once, not once per attempt.
        if error != reported {
            tracing::warn!(
                error,
                "notifications do not arrive, so events are up to a second late; trying again"
            );
            reported = error;
        }
        sleep(RETRY_PAUSE).await;
    }
}

async fn consume_on(
    connection: &Connection,
    system: SystemId,
    incoming: &MemoryNotifier,
) -> lapin::Result<()> {
    let channel = connection.create_channel().await?;
    let options = QueueDeclareOptions {
        exclusive: true,
        auto_delete: true,
        ..QueueDeclareOptions::default()
    };
    let mut arguments = FieldTable::default();
    arguments.insert("x-max-length".into(), AMQPValue::LongLongInt(MAX_LENGTH));
    let queue = channel.queue_declare("".into(), options, arguments).await?;
    let options = BasicConsumeOptions {
        no_ack: true,
        ..BasicConsumeOptions::default()
    };
    let mut notifications = channel
        .basic_consume(
            queue.name().clone(),
            "".into(),
            options,
            FieldTable::default(),
        )
        .await?;
    let mut bind_again = interval(BIND_INTERVAL);
    loop {
        tokio::select! {
            notification = notifications.next() => match notification {
                Some(message) => {
                    let message = message?;
                    if owner::other_system(&message.properties, system).is_none() {
                        // One that this version does not understand is lost.
                        incoming.notify(serde_json::from_slice(&message.data).unwrap_or_default());
                    }
                }
                None => return Ok(()),
            },
            _ = bind_again.tick() => {
                declare(&channel).await?;
                let options = QueueBindOptions::default();
                channel
                    .queue_bind(queue.name().clone(), LIVE.into(), "".into(), options, FieldTable::default())
                    .await?;
            }
        }
    }
}

async fn declare(channel: &Channel) -> lapin::Result<()> {
    let options = ExchangeDeclareOptions {
        durable: true,
        ..ExchangeDeclareOptions::default()
    };
    channel
        .exchange_declare(
            LIVE.into(),
            ExchangeKind::Fanout,
            options,
            FieldTable::default(),
        )
        .await
}

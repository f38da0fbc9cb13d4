//! Publishes commands to the chat's queues, without the API.

use super::system::System;
use adapters::identity::Identity;
use adapters::rabbitmq::{RabbitQueue, RabbitSettings};
use adapters::sql::{MysqlSettings, open_mysql};
use anyhow::{Context, Result};
use futures::{StreamExt, TryStreamExt, stream};
use model::command::{Command, Envelope, Origin, VERSION};
use model::endpoint::{Endpoint, Trust};
use ports::Publisher;
use std::time::{Duration, Instant};

/// Commands that are published concurrently: fewer than `RabbitQueue` has slots for.
const CONCURRENCY: usize = 400;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

pub(crate) struct CommandPublisher {
    queue: RabbitQueue,
}

impl CommandPublisher {
    /// Returns once the queue is connected.
    pub(crate) async fn connect(system: &System) -> Result<Self> {
        let store = open_mysql(&MysqlSettings {
            endpoint: plaintext(system.setting("CHAT_MYSQL_URL")?),
            ca_file: None,
            connections: 1,
            partitions: model::Partitions::DEFAULT,
        })?;
        let identity = Identity::known(store.system_id().await?);
        store.close().await;
        let queue = RabbitQueue::open(RabbitSettings {
            identity,
            endpoint: plaintext(system.setting("CHAT_RABBITMQ_URL")?),
            management: None,
            declares: false,
            max_queue_bytes: RabbitSettings::MAX_QUEUE_BYTES,
            journal: None,
            partitions: model::Partitions::DEFAULT,
        })?;
        let deadline = Instant::now() + CONNECT_TIMEOUT;
        while let Err(error) = queue.ready().await {
            if Instant::now() > deadline {
                return Err(error.into());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(Self { queue })
    }

    /// Returns once the broker has confirmed all commands.
    pub(crate) async fn publish(&self, commands: impl Iterator<Item = Command>) -> Result<()> {
        let publish = |command| async move {
            let slot = self.queue.slot().await?;
            let envelope = Envelope {
                version: VERSION,
                command,
                origin: Origin::default(),
            };
            slot.publish(envelope).await?;
            anyhow::Ok(())
        };
        let publishing = stream::iter(commands).map(publish);
        publishing
            .buffer_unordered(CONCURRENCY)
            .try_for_each(|()| async { Ok(()) })
            .await
            .context("cannot publish")
    }
}

/// A server without TLS, like those of the tests.
pub(crate) fn plaintext(address: &str) -> Endpoint {
    Endpoint {
        url: address.to_owned().into(),
        trust: Trust {
            ca_pem: None,
            plaintext: true,
        },
    }
}

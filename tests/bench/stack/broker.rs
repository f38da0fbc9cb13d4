//! Direct access to RabbitMQ: declares queues of the benchmark and purges those of the chat.

use anyhow::Result;
use lapin::options::{QueueBindOptions, QueueDeclareOptions, QueuePurgeOptions};
use lapin::types::{AMQPValue, FieldTable, LongString};
use lapin::{Channel, Connection, ConnectionProperties};
use model::Partitions;
use model::command::{Queue, message_queues};

pub(crate) struct Broker {
    connection: Connection,
    channel: Channel,
}

impl Broker {
    pub(crate) async fn connect(address: &str) -> Result<Self> {
        let connection = Connection::connect(address, ConnectionProperties::default()).await?;
        let channel = connection.create_channel().await?;
        Ok(Self {
            connection,
            channel,
        })
    }

    pub(crate) async fn channel(&self) -> Result<Channel> {
        Ok(self.connection.create_channel().await?)
    }

    /// Declares a quorum queue, like those of the chat.
    pub(crate) async fn declare(&self, queue: &str) -> Result<()> {
        let options = QueueDeclareOptions {
            durable: true,
            ..QueueDeclareOptions::default()
        };
        let mut arguments = FieldTable::default();
        let quorum = AMQPValue::LongString(LongString::from("quorum"));
        arguments.insert("x-queue-type".into(), quorum);
        self.channel
            .queue_declare(queue.into(), options, arguments)
            .await?;
        Ok(())
    }

    /// Binds a queue, so that it receives a copy of each message with this routing key.
    pub(crate) async fn bind(&self, queue: &str, exchange: &str, key: &str) -> Result<()> {
        let options = QueueBindOptions::default();
        let arguments = FieldTable::default();
        self.channel
            .queue_bind(
                queue.into(),
                exchange.into(),
                key.into(),
                options,
                arguments,
            )
            .await?;
        Ok(())
    }

    pub(crate) async fn purge_messages(&self) -> Result<()> {
        for queue in Partitions::DEFAULT.all().flat_map(message_queues) {
            self.purge(queue).await?;
        }
        Ok(())
    }

    pub(crate) async fn purge_indexing(&self) -> Result<()> {
        self.purge(Queue::Indexing.name()).await?;
        self.purge(Queue::BulkIndexing.name()).await
    }

    pub(crate) async fn purge(&self, queue: &str) -> Result<()> {
        let options = QueuePurgeOptions::default();
        self.channel.queue_purge(queue.into(), options).await?;
        Ok(())
    }
}

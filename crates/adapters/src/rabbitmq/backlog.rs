//! Finds out how far workers have come, by looking at the first message of each queue.

use super::dead_letters::close;
use super::message::first_command;
use super::topology::{self, DEAD, SUSPECT};
use super::{CONNECTION_WAIT, RabbitQueue};
use lapin::Channel;
use lapin::options::{BasicGetOptions, QueueDeclareOptions};
use lapin::types::FieldTable;
use model::Millis;
use model::command::{Command, Queue};
use model::error::Result;
use ports::Backlog;
use tokio::time::timeout;

const UNKNOWN: Millis = Millis::new(0);
/// More dead letters are not read, because the broker logs each read until they are gone.
const MAX_DEAD_LETTERS: u32 = 100;

impl RabbitQueue {
    pub(super) async fn read_backlog(&self) -> Result<Backlog> {
        let channel = self.consuming_channel().await?;
        let of_index = [Queue::Indexing.name(), Queue::BulkIndexing.name()];
        let mut backlog = Backlog::default();
        let reading = async {
            for queue in topology::queues(self.inner.partitions()) {
                if !of_index.contains(&queue) {
                    add_queue(&mut backlog, &channel, queue).await?;
                }
            }
            close(&channel).await;
            lapin::Result::Ok(())
        };
        match timeout(CONNECTION_WAIT, reading).await {
            Ok(read) => read.map(|()| backlog).map_err(|error| self.failed(&error)),
            Err(_) => Err(self.inner.unavailable("no answer".into())),
        }
    }
}

async fn add_queue(backlog: &mut Backlog, channel: &Channel, name: &str) -> lapin::Result<()> {
    let passive = QueueDeclareOptions {
        passive: true,
        ..QueueDeclareOptions::default()
    };
    let queue = channel.queue_declare(name.into(), passive, FieldTable::default());
    let queue = queue.await?;
    let oldest = match (name, queue.message_count()) {
        (_, 0) => None,
        (DEAD, count @ ..=MAX_DEAD_LETTERS) => {
            for _ in 0..count {
                let app = next_command(channel, name)
                    .await?
                    .flatten()
                    .and_then(|it| it.app());
                backlog.dead_letters.extend(app);
            }
            None
        }
        // A look counts as a delivery. Suspects have few, and without workers they would add up.
        (DEAD | SUSPECT, _) => Some(UNKNOWN),
        _ if queue.consumer_count() == 0 => Some(UNKNOWN),
        _ => {
            let first = next_command(channel, name).await?;
            first.map(|first| first.as_ref().map_or(UNKNOWN, Command::accepted_at))
        }
    };
    backlog.oldest = backlog.oldest.into_iter().chain(oldest).min();
    Ok(())
}

/// `None` if no message waits, `Some(None)` if it cannot be decoded. The message stays
/// unacknowledged until the channel is closed.
async fn next_command(channel: &Channel, queue: &str) -> lapin::Result<Option<Option<Command>>> {
    let message = channel.basic_get(queue.into(), BasicGetOptions::default());
    let envelope = message.await?.map(|it| first_command(&it.data).ok());
    Ok(envelope.map(|envelope| envelope.map(|it| it.command)))
}

//! Reads the backlog from the head of each queue.

use super::dead_letters::close;
use super::message::first_command;
use super::topology::{self, DEAD, SUSPECT};
use super::{CONNECTION_WAIT, RabbitQueue};
use lapin::Channel;
use lapin::options::BasicGetOptions;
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
        // Commands would wait in queues that this process does not know.
        let checking = async {
            let connection = self.inner.publishing.clone().wait_for_connection().await;
            topology::check_no_more_partitions(&connection, self.inner.partitions()).await
        };
        let checked = timeout(CONNECTION_WAIT, checking).await;
        let checked = checked.map_err(|_| self.inner.unavailable("no answer".into()))?;
        checked.map_err(|problem| self.inner.not_set_up(&problem))?;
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
    let queue = topology::declare_passively(channel, name).await?;
    let oldest = match (name, queue.message_count()) {
        (_, 0) => None,
        (DEAD, count @ ..=MAX_DEAD_LETTERS) => {
            for _ in 0..count {
                let app = next_command(channel, name)
                    .await?
                    .flatten()
                    .and_then(|it| it.app());
                backlog.apps_with_dead_letters.extend(app);
            }
            None
        }
        // Reading the head counts as a delivery. That would use up the low delivery limit of a
        // suspect, and in time that of any message in a queue without consumers.
        (DEAD | SUSPECT, _) => Some(UNKNOWN),
        _ if queue.consumer_count() == 0 => Some(UNKNOWN),
        _ => {
            let first = next_command(channel, name).await?;
            first.map(|first| first.as_ref().map_or(UNKNOWN, Command::accepted_at))
        }
    };
    backlog.oldest_accepted_at = backlog.oldest_accepted_at.into_iter().chain(oldest).min();
    Ok(())
}

/// `None` if no message waits, `Some(None)` if it cannot be decoded. The message stays
/// unacknowledged until the channel is closed.
async fn next_command(channel: &Channel, queue: &str) -> lapin::Result<Option<Option<Command>>> {
    let message = channel.basic_get(queue.into(), BasicGetOptions::default());
    let envelope = message.await?.map(|it| first_command(&it.data).ok());
    Ok(envelope.map(|envelope| envelope.map(|it| it.command)))
}

//! Lists dead letters, and redrives or deletes them on request.
//!
//! Dead letters are fetched one by one on a separate channel and stay unacknowledged until the end
//! of the operation. Then those that were neither redriven nor deleted are requeued in their order.
//! If the channel closes earlier, the broker requeues them too, only later.

use super::dead_letter_headers::{self, DeadLetterHeaders};
use super::message::{Outgoing, first_command};
use super::owner;
use super::topology::{COMMANDS, DEAD, queues_of};
use super::{CONNECTION_WAIT, RabbitQueue};
use lapin::message::BasicGetMessage;
use lapin::options::{BasicAckOptions, BasicGetOptions, BasicNackOptions};
use lapin::{BasicProperties, Channel};
use model::command::{Command, DecodeError, Envelope};
use model::error::{Error, Result};
use ports::retry::retry;
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use tokio::time::timeout;

/// A command that no worker could process.
#[derive(Debug, PartialEq, Eq)]
pub struct DeadLetter {
    /// The uid of what the command creates, otherwise a hash of the command.
    pub id: String,
    pub reason: String,
    pub error: Option<String>,
    /// The queue it was taken from.
    pub source: Option<String>,
    /// How often it had been delivered from `source` before without being settled.
    pub attempts: u32,
    pub worker_version: Option<String>,
    pub envelope: Result<Envelope, DecodeError>,
    /// The length of the message body.
    pub bytes: usize,
}

/// Selects the dead letters to redrive or delete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeadLetterFilter {
    All,
    /// Those with this id.
    Id(String),
    Ids(BTreeSet<String>),
}

impl DeadLetterFilter {
    fn matches(&self, id: &str) -> bool {
        match self {
            Self::All => true,
            Self::Id(wanted) => wanted == id,
            Self::Ids(wanted) => wanted.contains(id),
        }
    }
}

impl RabbitQueue {
    /// The first `limit` dead letters, oldest first. They stay in their queue, but others cannot
    /// see them during this call.
    pub async fn dead_letters(&self, limit: usize) -> Result<Vec<DeadLetter>> {
        let channel = self.consuming_channel().await?;
        let mut letters = Vec::new();
        while letters.len() < limit
            && let Some(message) = self.get(&channel).await?
        {
            letters.push(read(&message.properties, &message.data));
        }
        close(&channel).await;
        Ok(letters)
    }

    /// The first dead letter with this id.
    pub async fn dead_letter(&self, id: &str) -> Result<Option<DeadLetter>> {
        let channel = self.consuming_channel().await?;
        let mut found = None;
        while found.is_none()
            && let Some(message) = self.get(&channel).await?
        {
            found = Some(read(&message.properties, &message.data)).filter(|letter| letter.id == id);
        }
        close(&channel).await;
        Ok(found)
    }

    /// Publishes dead letters to the queue of their command again, and returns how many. They keep
    /// their uid, so a worker notices if the command took effect before. Each is removed only after
    /// its publish was confirmed. Dead letters that cannot be decoded stay, and so do those of
    /// another system.
    pub async fn redrive(&self, filter: &DeadLetterFilter) -> Result<u32> {
        self.decide(filter, true).await
    }

    /// Deletes dead letters for good, and returns how many.
    pub async fn drop_dead_letters(&self, filter: &DeadLetterFilter) -> Result<u32> {
        self.decide(filter, false).await
    }

    async fn decide(&self, filter: &DeadLetterFilter, redrive: bool) -> Result<u32> {
        let channel = self.consuming_channel().await?;
        let system = self.inner.broker.identity.get()?;
        let mut decided = 0;
        // Only letters that were there at the start: those that fail again would be redriven
        // without end.
        let mut left = None;
        while left != Some(0)
            && let Some(message) = self.get(&channel).await?
        {
            left = Some(left.map_or(message.message_count, |left| left - 1));
            let body = &message.data;
            if !filter.matches(&id(body)) {
                continue;
            }
            if redrive {
                if owner::other_system(&message.properties, system).is_some() {
                    continue;
                }
                let Ok(envelope) = first_command(body) else {
                    continue;
                };
                let [queue, _] = queues_of(&envelope.command, self.inner.partitions());
                let outgoing = Outgoing::new(COMMANDS, queue, std::slice::from_ref(body));
                retry(|| self.inner.publish(&outgoing)).await?;
            }
            let ack = channel
                .basic_ack(message.delivery_tag, BasicAckOptions::default())
                .await;
            ack.map_err(|error| self.failed(&error))?;
            decided += 1;
        }
        close(&channel).await;
        Ok(decided)
    }

    async fn get(&self, channel: &Channel) -> Result<Option<BasicGetMessage>> {
        let got = channel.basic_get(DEAD.into(), BasicGetOptions::default());
        match timeout(CONNECTION_WAIT, got).await {
            Ok(got) => got.map_err(|error| self.failed(&error)),
            Err(_) => Err(self.inner.unavailable("no answer".into())),
        }
    }

    pub(super) async fn consuming_channel(&self) -> Result<Channel> {
        let connection = self.connection_of(self.inner.consuming()).await?;
        match timeout(CONNECTION_WAIT, connection.create_channel()).await {
            Ok(channel) => channel.map_err(|error| self.failed(&error)),
            Err(_) => Err(self.inner.unavailable("no answer".into())),
        }
    }

    pub(super) fn failed(&self, error: &lapin::Error) -> Error {
        self.inner.unavailable(super::connection::describe(error))
    }
}

/// Requeues the messages that are still unacknowledged, then closes the channel. Closing alone
/// would requeue them too, but only some time after the broker has answered, so the next reader
/// might miss them.
pub(super) async fn close(channel: &Channel) {
    let all = BasicNackOptions {
        multiple: true,
        requeue: true,
    };
    // A failure means that the connection has ended, which requeues the dead letters too.
    let _ = channel.basic_nack(0, all).await;
    let _ = channel.close(200, "done".into()).await;
}

fn read(properties: &BasicProperties, body: &[u8]) -> DeadLetter {
    let DeadLetterHeaders {
        reason,
        error,
        source,
        attempts,
        worker_version,
    } = dead_letter_headers::cause(properties);
    DeadLetter {
        id: id(body),
        reason,
        error,
        source,
        attempts,
        worker_version,
        envelope: first_command(body),
        bytes: body.len(),
    }
}

fn id(body: &[u8]) -> String {
    match first_command(body).map(|envelope| envelope.command) {
        Ok(Command::CreateChat(create)) => create.uid.to_string(),
        Ok(Command::CreateMessage(create)) => create.uid.to_string(),
        _ => {
            let hash = Sha256::digest(body);
            hash[..8].iter().map(|byte| format!("{byte:02x}")).collect()
        }
    }
}

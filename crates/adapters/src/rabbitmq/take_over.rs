//! Gives a virtual host to this system, after the database of its owner was lost, and checks that
//! no worker uses it.

use super::RabbitQueue;
use super::connection::describe;
use super::owner::{MARK, Owner, claim};
use super::topology;
use lapin::options::{ExchangeDeleteOptions, QueueDeclareOptions};
use lapin::types::FieldTable;
use lapin::{Connection, ErrorKind};
use model::error::{Error, Result};
use model::{InvalidValue, Partitions, SystemId};

const NOT_FOUND: u16 = 404;

impl RabbitQueue {
    /// Replaces the mark of `previous` with that of this system. Returns false if the virtual host
    /// belongs to this system already. `Invalid`: it belongs to a third system, or workers of
    /// `previous` still consume its queues.
    pub async fn take_over_from(&self, previous: SystemId) -> Result<bool> {
        let system = self.inner.broker.identity.get()?;
        let take = async |connection: &Connection| take_over(connection, previous, system).await;
        let taken = self.on_new_connection(take).await?;
        taken.map_err(|refusal| Error::invalid("virtual host", refusal))
    }

    /// Whether any worker consumes a queue of the virtual host.
    pub async fn has_consumers(&self) -> Result<bool> {
        self.on_new_connection(has_consumers).await
    }

    /// The connection does not mark the virtual host.
    async fn on_new_connection<T>(
        &self,
        work: impl AsyncFnOnce(&Connection) -> lapin::Result<T>,
    ) -> Result<T> {
        let mut broker = self.inner.broker.clone();
        let connected = broker.connect("chatsystem administering").await;
        let (connection, socket) = connected.map_err(|why| self.inner.unavailable(why))?;
        let done = work(&connection).await;
        // A failure means that the connection has ended already.
        let _ = connection.close(200, "done".into()).await;
        socket.shut();
        done.map_err(|error| self.inner.unavailable(describe(&error)))
    }
}

async fn take_over(
    connection: &Connection,
    previous: SystemId,
    system: SystemId,
) -> lapin::Result<Result<bool, InvalidValue>> {
    if claim(connection, system).await? == Owner::This {
        return Ok(Ok(false));
    }
    if claim(connection, previous).await? != Owner::This {
        let problem = format!("does not belong to the system {previous}");
        let fix = "`chat-worker topology` names its owner";
        return Ok(Err(InvalidValue::new(problem, fix)));
    }
    let in_use = || {
        let problem = format!("is in use by programs of the system {previous}");
        InvalidValue::new(problem, "use another virtual host, or stop them first")
    };
    if has_consumers(connection).await? {
        return Ok(Err(in_use()));
    }
    let channel = connection.create_channel().await?;
    let options = ExchangeDeleteOptions::default();
    channel.exchange_delete(MARK.into(), options).await?;
    Ok(match claim(connection, system).await? {
        Owner::This => Ok(true),
        Owner::Other(_) => Err(in_use()),
    })
}

async fn has_consumers(connection: &Connection) -> lapin::Result<bool> {
    let passive = QueueDeclareOptions {
        passive: true,
        ..QueueDeclareOptions::default()
    };
    // Each worker consumes the first partition, if any.
    for name in topology::queues(Partitions::ONE) {
        // A channel for each queue, because a missing one closes it.
        let channel = connection.create_channel().await?;
        let declared = channel.queue_declare(name.into(), passive, FieldTable::default());
        match declared.await {
            Ok(queue) if queue.consumer_count() > 0 => return Ok(true),
            Err(error) if !is_not_found(&error) => return Err(error),
            _ => {}
        }
    }
    Ok(false)
}

fn is_not_found(error: &lapin::Error) -> bool {
    matches!(error.kind(), ErrorKind::ProtocolError(error) if error.get_id() == NOT_FOUND)
}

//! Which system a virtual host and a message belong to.
//!
//! The names of queues are fixed, so two systems in one virtual host would take each other's
//! commands. The first system therefore leaves a mark: an unused exchange whose
//! `alternate-exchange` names the system. The broker refuses to declare it with another value, and
//! its refusal contains the current one. This needs only AMQP, and is atomic. An argument of our
//! own would not do, because the broker compares only those that it knows.

use super::message::{read_text, text};
use lapin::options::ExchangeDeclareOptions;
use lapin::types::FieldTable;
use lapin::{BasicProperties, Connection, ErrorKind, ExchangeKind};
use model::SystemId;
use model::endpoint::{TAKE_OVER, USE_OWN_VIRTUAL_HOST};
use std::time::Duration;

/// The exchange that marks a virtual host.
pub(super) const MARK: &str = "chat.owner";
/// The start of its alternate exchange, which does not exist. Access rules for `chat.` cover it.
const OWNER_PREFIX: &str = "chat.system.";
/// The header with the id of the system that has published a message.
const SYSTEM: &str = "system";
/// How often a connection checks that its virtual host was not taken over.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
const PRECONDITION_FAILED: u16 = 406;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Owner {
    This,
    /// Without an id if the broker's answer was cut off, as with a very long virtual host.
    Other(Option<SystemId>),
}

/// Marks the virtual host as that of `system`, unless it has a mark. Returns whose it is.
pub(super) async fn claim(connection: &Connection, system: SystemId) -> lapin::Result<Owner> {
    let channel = connection.create_channel().await?;
    let mut arguments = FieldTable::default();
    let name = format!("{OWNER_PREFIX}{system}");
    arguments.insert("alternate-exchange".into(), text(&name));
    let options = ExchangeDeclareOptions {
        durable: true,
        internal: true,
        ..ExchangeDeclareOptions::default()
    };
    let declared = channel.exchange_declare(MARK.into(), ExchangeKind::Fanout, options, arguments);
    let Err(error) = declared.await else {
        channel.close(200, "done".into()).await?;
        return Ok(Owner::This);
    };
    match error.kind() {
        ErrorKind::ProtocolError(refusal) if refusal.get_id() == PRECONDITION_FAILED => {
            Ok(Owner::Other(current_owner(refusal.get_message().as_str())))
        }
        _ => Err(error),
    }
}

/// Waits until another system has taken the virtual host over, and returns a text that says so.
pub(super) async fn taken_over(connection: &Connection, system: SystemId) -> String {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        // An error says nothing about the owner.
        if let Ok(Owner::Other(other)) = claim(connection, system).await {
            return belongs_to(other, system);
        }
    }
}

/// Why `system` cannot use a virtual host, and what to do.
pub(super) fn belongs_to(other: Option<SystemId>, system: SystemId) -> String {
    let other = other.map_or_else(
        || format!("named in the exchange {MARK}"),
        |id| id.to_string(),
    );
    format!(
        "the virtual host belongs to the system {other}, but the database to the system {system}: \
         {USE_OWN_VIRTUAL_HOST}, or if the other database is lost for good, run `{TAKE_OVER} {other}`"
    )
}

/// The id in `... received 'chat.system.ID' but current is 'chat.system.ID'`.
fn current_owner(refusal: &str) -> Option<SystemId> {
    let (_, current) = refusal.rsplit_once("current is")?;
    let (_, id) = current.split_once(OWNER_PREFIX)?;
    id.split('\'').next()?.parse().ok()
}

/// Adds the id of a system to a message, unless it has one.
pub(super) fn with_system(properties: BasicProperties, system: &str) -> BasicProperties {
    let mut headers = properties.headers().clone().unwrap_or_default();
    if !headers.contains_key(SYSTEM) {
        headers.insert(SYSTEM.into(), text(system));
    }
    properties.with_headers(headers)
}

/// The id in a message, if it is not that of `system`. A message without one was published by an
/// administrator, and counts as a message of the owner of the virtual host.
pub(super) fn other_system(properties: &BasicProperties, system: SystemId) -> Option<String> {
    read_text(properties, SYSTEM).filter(|id| id.parse().ok() != Some(system))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_that_was_cut_off_names_no_owner() {
        let refusal = "inequivalent arg 'alternate-exchange' for exchange 'chat.owner' in vhost '/': \
            received 'chat.system.0000000000000001' but current is 'chat.system.0000000000000002'";
        assert_eq!(current_owner(refusal), Some(SystemId::from_random(2)));
        for cut in [5, 40] {
            assert_eq!(current_owner(&refusal[..refusal.len() - cut]), None);
        }
    }
}

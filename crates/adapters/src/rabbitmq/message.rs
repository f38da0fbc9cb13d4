//! The AMQP messages that carry commands. The body has one command per line, in the format of
//! `command::encode`. Pure except for random ids.

use lapin::BasicProperties;
use lapin::types::{AMQPValue, LongString};
use model::clock;
use model::command::{DecodeError, Envelope, decode};
use uuid::Uuid;

/// The delivery mode of messages that survive a restart of the broker.
const PERSISTENT: u8 = 2;
/// Written by quorum queues: how often a message was delivered and requeued without an ack.
const DELIVERY_COUNT: &str = "x-delivery-count";

/// A message to publish.
#[derive(Clone, Debug)]
pub(super) struct Outgoing {
    pub(super) exchange: &'static str,
    pub(super) routing_key: String,
    pub(super) properties: BasicProperties,
    pub(super) body: Vec<u8>,
}

impl Outgoing {
    /// A message with these commands. Its deliveries are counted from 0.
    pub(super) fn new(exchange: &'static str, routing_key: &str, commands: &[Vec<u8>]) -> Self {
        Self {
            exchange,
            routing_key: routing_key.to_owned(),
            properties: BasicProperties::default()
                .with_delivery_mode(PERSISTENT)
                .with_content_type("application/x-ndjson".into())
                .with_message_id(random_id().into()),
            body: commands.join(&b'\n'),
        }
    }
}

fn random_id() -> String {
    Uuid::from_bytes(clock::random_bytes()).to_string()
}

/// The commands in the body of a message, each encoded.
pub(super) fn commands(body: &[u8]) -> Vec<Vec<u8>> {
    body.split(|byte| *byte == b'\n')
        .map(<[u8]>::to_vec)
        .collect()
}

/// The first command in the body of a message. All of them are for the same queue and of the same
/// version.
pub(super) fn first_command(body: &[u8]) -> Result<Envelope, DecodeError> {
    decode(body.split(|byte| *byte == b'\n').next().unwrap_or_default())
}

pub(super) fn delivery_count(properties: &BasicProperties) -> u32 {
    read_integer(properties, DELIVERY_COUNT).map_or(0, as_count)
}

pub(super) fn as_count(value: i64) -> u32 {
    u32::try_from(value).unwrap_or(if value < 0 { 0 } else { u32::MAX })
}

pub(super) fn read_text(properties: &BasicProperties, name: &str) -> Option<String> {
    match properties.headers().as_ref()?.inner().get(name)? {
        AMQPValue::LongString(text) => Some(text.to_string()),
        AMQPValue::ShortString(text) => Some(text.to_string()),
        _ => None,
    }
}

pub(super) fn read_integer(properties: &BasicProperties, name: &str) -> Option<i64> {
    match *properties.headers().as_ref()?.inner().get(name)? {
        AMQPValue::ShortShortInt(n) => Some(n.into()),
        AMQPValue::ShortShortUInt(n) => Some(n.into()),
        AMQPValue::ShortInt(n) => Some(n.into()),
        AMQPValue::ShortUInt(n) => Some(n.into()),
        AMQPValue::LongInt(n) => Some(n.into()),
        AMQPValue::LongUInt(n) => Some(n.into()),
        AMQPValue::LongLongInt(n) => Some(n),
        _ => None,
    }
}

pub(super) fn text(value: &str) -> AMQPValue {
    AMQPValue::LongString(LongString::from(value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use lapin::types::FieldTable;

    #[test]
    fn a_message_contains_its_commands_and_survives_a_restart() {
        let encoded = vec![b"{\"a\":1}".to_vec(), b"not a command".to_vec()];
        let message = Outgoing::new("chat.cmd", "chat.messages", &encoded);
        assert_eq!(commands(&message.body), encoded);
        assert_eq!(*message.properties.delivery_mode(), Some(2));
        assert!(first_command(&message.body).is_err());
    }

    #[test]
    fn deliveries_are_counted_by_the_broker() {
        let mut headers = FieldTable::default();
        headers.insert(DELIVERY_COUNT.into(), AMQPValue::LongLongInt(12));
        let properties = BasicProperties::default().with_headers(headers);
        assert_eq!(delivery_count(&properties), 12);
        assert_eq!(delivery_count(&BasicProperties::default()), 0);
    }
}

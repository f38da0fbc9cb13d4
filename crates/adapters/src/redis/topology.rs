//! Which node is the primary for a key.

use super::connection::Connection;
use super::url::Address;
use ::redis::{FromRedisValue, Value};
use std::ops::RangeInclusive;
use std::sync::Arc;

const SLOTS: u16 = 16_384;

pub(super) enum Topology {
    /// The server of the URL. After a failover, the same address leads to the new primary.
    Single(Arc<Connection>),
    /// The primary that the Sentinels have named.
    Sentinel(Arc<Connection>),
    Cluster {
        /// At least one.
        primaries: Vec<(RangeInclusive<u16>, Arc<Connection>)>,
        /// The primaries and their replicas.
        nodes: Vec<Address>,
    },
}

/// An entry of the answer to `CLUSTER SLOTS`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct SlotRange {
    pub(super) slots: RangeInclusive<u16>,
    pub(super) primary: Address,
    pub(super) replicas: Vec<Address>,
}

impl Topology {
    pub(super) fn primary_of(&self, key: &str) -> &Arc<Connection> {
        match self {
            Self::Single(primary) | Self::Sentinel(primary) => primary,
            Self::Cluster { primaries, .. } => {
                let slot = slot(key);
                let found = primaries.iter().find(|(slots, _)| slots.contains(&slot));
                // Any node can redirect the call, or say that no node has the slot.
                &found.unwrap_or(&primaries[0]).1
            }
        }
    }

    /// Each primary once, sorted by address.
    pub(super) fn primaries(&self) -> Vec<&Arc<Connection>> {
        let mut all = match self {
            Self::Single(primary) | Self::Sentinel(primary) => vec![primary],
            Self::Cluster { primaries, .. } => {
                primaries.iter().map(|(_, primary)| primary).collect()
            }
        };
        all.sort_by(|one, other| one.address.cmp(&other.address));
        all.dedup_by(|one, other| one.address == other.address);
        all
    }

    /// The addresses of all known nodes.
    pub(super) fn nodes(&self) -> &[Address] {
        match self {
            Self::Single(primary) | Self::Sentinel(primary) => {
                std::slice::from_ref(&primary.address)
            }
            Self::Cluster { nodes, .. } => nodes,
        }
    }
}

impl SlotRange {
    /// A node without a host has that of the node that was `asked`.
    pub(super) fn parse(entry: &[Value], asked: &str) -> Option<Self> {
        let number = |value: &Value| u16::from_redis_value_ref(value).ok();
        let address = |node: &Value| {
            let [host, port, ..] = node.as_sequence()? else {
                return None;
            };
            let host = Option::<String>::from_redis_value_ref(host).ok()?;
            let host = host.filter(|host| !host.is_empty());
            Some((host.unwrap_or_else(|| asked.to_owned()), number(port)?))
        };
        let [first, last, primary, replicas @ ..] = entry else {
            return None;
        };
        Some(Self {
            slots: number(first)?..=number(last)?,
            primary: address(primary)?,
            replicas: replicas.iter().filter_map(address).collect(),
        })
    }
}

/// The address in a `MOVED` or `ASK` of the node with the host `asked`.
pub(super) fn redirect_address(text: &str, asked: &str) -> Option<Address> {
    let (host, port) = text.rsplit_once(':')?;
    let host = if host.is_empty() { asked } else { host };
    Some((host.to_owned(), port.parse().ok()?))
}

/// https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#hash-tags
fn slot(key: &str) -> u16 {
    let tag = key
        .split_once('{')
        .and_then(|(_, rest)| rest.split_once('}'));
    let tag = tag.map(|(tag, _)| tag).filter(|tag| !tag.is_empty());
    checksum(tag.unwrap_or(key)) % SLOTS
}

pub(super) fn checksum(text: &str) -> u16 {
    crc16::State::<crc16::XMODEM>::calculate(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_slot_of_a_key_is_that_of_its_hash_tag() {
        assert_eq!(slot("foo"), 12_182);
        assert_eq!(slot("chat:{foo}:{bar}"), 12_182);
        assert_ne!(slot("{}{foo}"), 12_182);
    }

    #[test]
    fn a_node_without_a_host_has_that_of_the_node_that_was_asked() {
        let text = |text: &str| Value::BulkString(text.into());
        let node = |host, port| Value::Array(vec![host, Value::Int(port), text("id")]);
        let entry = [
            Value::Int(0),
            Value::Int(9),
            node(Value::Nil, 1),
            node(text(""), 2),
            node(text("b"), 3),
        ];
        let address = |host: &str, port| (host.to_owned(), port);
        let range = SlotRange {
            slots: 0..=9,
            primary: address("a", 1),
            replicas: vec![address("a", 2), address("b", 3)],
        };
        assert_eq!(SlotRange::parse(&entry, "a"), Some(range));
        assert_eq!(redirect_address(":4", "a"), Some(address("a", 4)));
        assert_eq!(redirect_address("::1:5", "a"), Some(address("::1", 5)));
    }
}

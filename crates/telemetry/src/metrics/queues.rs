//! Metrics of the queues that are inside this process, and of the members of those in RabbitMQ.

use crate::declare::{UNKNOWN_VALUES, gauges};
use crate::declare_metrics;
use model::command::Queue;
use prometheus::{IntGauge, IntGaugeVec};
use std::collections::BTreeMap;
use std::sync::LazyLock;
use strum::VariantNames;

declare_metrics!(
    static MESSAGES: IntGaugeVec = gauges(
        "chat_queue_messages",
        "Commands in a queue of this process, waiting or being processed.",
        &[
            ("queue", Queue::VARIANTS),
            ("state", &["waiting", "in_flight"]),
        ],
    );
    static MISSING_MEMBERS: IntGaugeVec = gauges(
        "chat_queue_missing_members",
        "How many more members RabbitMQ's cluster could give a queue, up to three in all.",
        &[("queue", UNKNOWN_VALUES)],
    );
);

// These are looked up once, because they change with every message.
static WAITING: LazyLock<[IntGauge; Queue::ALL.len()]> =
    LazyLock::new(|| gauge_of_each_queue("waiting"));
static IN_FLIGHT: LazyLock<[IntGauge; Queue::ALL.len()]> =
    LazyLock::new(|| gauge_of_each_queue("in_flight"));

/// A command was added to a queue of this process.
pub fn enqueued(queue: Queue) {
    WAITING[queue as usize].inc();
}

/// A worker has taken a command out of a queue of this process.
pub fn delivered(queue: Queue) {
    WAITING[queue as usize].dec();
    IN_FLIGHT[queue as usize].inc();
}

/// A worker has settled a command that it had taken.
pub fn settled(queue: Queue) {
    IN_FLIGHT[queue as usize].dec();
}

/// How many members each queue of the broker lacks. Queues that are left out no longer exist.
pub fn queue_missing_members(queues: &BTreeMap<String, usize>) {
    MISSING_MEMBERS.reset();
    for (queue, missing) in queues {
        let missing = i64::try_from(*missing).unwrap_or(i64::MAX);
        MISSING_MEMBERS.with_label_values(&[queue]).set(missing);
    }
}

pub(super) fn set_waiting(queue: Queue, commands: i64) {
    WAITING[queue as usize].set(commands);
}

fn gauge_of_each_queue(state: &str) -> [IntGauge; Queue::ALL.len()] {
    Queue::ALL.map(|queue| MESSAGES.with_label_values(&[queue.name(), state]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queue_gauges_count_waiting_and_unsettled_commands() {
        let index = Queue::Chats as usize;
        let gauges = || (WAITING[index].get(), IN_FLIGHT[index].get());
        enqueued(Queue::Chats);
        enqueued(Queue::Chats);
        delivered(Queue::Chats);
        assert_eq!(gauges(), (1, 1));
        settled(Queue::Chats);
        delivered(Queue::Chats);
        settled(Queue::Chats);
        assert_eq!(gauges(), (0, 0));
    }
}

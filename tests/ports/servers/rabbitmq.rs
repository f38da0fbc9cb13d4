//! Conformance tests of `RabbitQueue`, each in a virtual host of its own, and tests of what happens
//! when RabbitMQ fails.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

mod batches;
mod commands;
mod connect;
mod faults;
mod journal;
mod nodes;
mod notifications;
mod owner;
mod partitions;
mod poison;
mod topology;
mod virtual_host;

use crate::conformance::queue::{self, QueuePorts};
use virtual_host::in_virtual_host;

macro_rules! promises {
    ($($promise:ident),* $(,)?) => {
        $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
        async fn $promise() {
            in_virtual_host(|host| async move {
                queue::$promise(QueuePorts::of(host.ready().await)).await;
            })
            .await;
        })*
    };
}

crate::promises_of_queue!(promises);

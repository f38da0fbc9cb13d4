//! An address with several hosts, of which some do not work.

use super::commands::{ack_until, consume, message, publish, publish_until_confirmed};
use super::virtual_host::{VirtualHost, in_virtual_host};
use model::command::Queue;
use std::time::Duration;
use testkit::eventually::eventually;
use testkit::private_server::PrivateServer;
use testkit::proxy::host_and_port;
use testkit::servers::RABBITMQ;
use tokio::net::TcpListener;

/// `url` with these hosts before its own.
fn after(hosts: &str, url: &str) -> String {
    let own = host_and_port(url);
    url.replace(own, &format!("{hosts},{own}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn hosts_that_refuse_connections_or_are_silent_are_passed_over() {
    in_virtual_host(|mut host| async move {
        let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let broken = format!("127.0.0.1:1,{}", silent.local_addr().unwrap());
        host.server = after(&broken, &host.server);
        host.management = after(&broken, &host.management);
        let queue = host.ready().await;
        publish(&queue, message(1)).await.unwrap();
        let missing = async || {
            queue
                .missing_members()
                .await
                .ok()?
                .remove("chat.messages.0")
        };
        eventually(Duration::from_secs(60), missing, |it| *it == Some(0)).await;
    })
    .await;
}

/// Two single brokers stand for two nodes. The first behaves like a node that is cut off from the
/// others: it sends heartbeats, but its queue does not answer.
#[tokio::test(flavor = "multi_thread")]
async fn a_publisher_and_an_idle_consumer_leave_a_node_whose_queue_does_not_answer() {
    let Some(first) = PrivateServer::start(RABBITMQ).await else {
        return;
    };
    let mut on_first = VirtualHost::of(&first);
    in_virtual_host(|mut host| async move {
        on_first.vhost.clone_from(&host.vhost);
        on_first.create().await;
        host.server = after(host_and_port(&on_first.server), &host.server);
        let queue = host.ready().await;
        let mut deliveries = consume(&queue, Queue::Messages).await;
        publish(&queue, message(1)).await.unwrap();
        ack_until(&mut *deliveries, [1].into()).await;

        let suspend = format!("sys:suspend('{}_chat.messages.0').", host.vhost);
        first.client(&["rabbitmqctl", "eval", &suspend]);
        publish_until_confirmed(&queue, message(2)).await;
        ack_until(&mut *deliveries, [2].into()).await;
    })
    .await;
}

//! A cluster of three RabbitMQ nodes loses one, while all programs keep running.

use crate::recovery::{ClusterUnderLoad, ONE_OF_EACH};
use std::time::Duration;
use testkit::client::Client;
use testkit::cluster::{Cluster, Role, Servers};
use testkit::eventually::eventually;
use testkit::metrics::Metrics;
use testkit::replicated::rabbitmq::RabbitCluster;

const TIMEOUT: Duration = Duration::from_secs(120);

/// The first leader is also the node that all programs are connected to. The times include the
/// election.
pub(crate) async fn lose_leaders() {
    let Some(mut rabbitmq) = RabbitCluster::start().await else {
        return;
    };
    let started = ClusterUnderLoad::start(|servers| use_cluster(servers, &rabbitmq));
    let Some(mut system) = started.await else {
        return;
    };
    let vhost = system.cluster.settings().1.to_owned();
    for _ in 0..2 {
        let leader = rabbitmq.leader(&vhost, "chat.messages.0").await;
        rabbitmq.nodes[leader].pause();
        system.measure_recovery("suspended").await;
        // In the place of a node that does not come back.
        rabbitmq.nodes[leader].kill();
        rabbitmq.start_killed_nodes().await;

        let leader = rabbitmq.leader(&vhost, "chat.messages.0").await;
        rabbitmq.nodes[leader].kill();
        system.measure_recovery("killed").await;
        rabbitmq.start_killed_nodes().await;
    }
    system.finish().await;
}

pub(crate) async fn declare_queues_while_the_cluster_forms() {
    let Some(rabbitmq) = RabbitCluster::start_apart().await else {
        return;
    };
    let replace = |servers: &mut Servers| use_cluster(servers, &rabbitmq);
    let Some(cluster) = Cluster::start_replacing(replace, ONE_OF_EACH, &[], &[]).await else {
        return;
    };
    let client = Client::new(&cluster.addresses()).await;
    let missing = async || Metrics::of(&client).await.sum("chat_queue_missing_members");
    rabbitmq.join().await;
    let queues = cluster.addresses().queues.expect("a cluster has queues");
    let with_journal = queues.names().await.len() + 1;
    let two_each = 2.0 * with_journal as f64;
    eventually(TIMEOUT, missing, |missing| *missing == two_each).await;
    assert!(cluster.log(Role::Messages).contains("rabbitmq-queues grow"));

    let (first, vhost) = (&rabbitmq.nodes[0], cluster.settings().1);
    for node in [1, 2].map(RabbitCluster::node_name) {
        first.client(&["rabbitmq-queues", "grow", &node, "all"]);
        let add = ["rabbitmq-streams", "add_replica", "--vhost", vhost];
        first.client(&[&add[..], &["chat.journal", &node]].concat());
    }
    eventually(TIMEOUT, missing, |missing| *missing == 0.0).await;
    cluster.stop().await;
}

fn use_cluster(servers: &mut Servers, rabbitmq: &RabbitCluster) {
    servers.rabbitmq = rabbitmq.url();
    servers.management = rabbitmq.management_url();
}

//! Servers that can replace those of the other tests: OpenSearch and Galera.

use crate::flow::check_everything;
use crate::recovery::ONE_OF_EACH;
use sqlx::{Connection, Executor, MySqlConnection};
use testkit::client::Client;
use testkit::cluster::{Cluster, Servers};
use testkit::private_server::PrivateServer;
use testkit::servers::{ELASTICSEARCH, MARIADB};

pub(crate) async fn check_opensearch() {
    let Some(server) = PrivateServer::start_service("opensearch", ELASTICSEARCH, &[]).await else {
        return;
    };
    let replace = |servers: &mut Servers| servers.elasticsearch = server.address(ELASTICSEARCH);
    let Some(cluster) = Cluster::start_replacing(replace, ONE_OF_EACH, &[], &[]).await else {
        return;
    };
    check_everything(&cluster.addresses()).await;
    cluster.run(&["reindex"]).await;
    cluster.run(&["audit"]).await;
    cluster.stop().await;
}

pub(crate) async fn check_galera() {
    let Some(server) = PrivateServer::start_service("galera", MARIADB, &[]).await else {
        return;
    };
    let replace = |servers: &mut Servers| servers.database = server.address(MARIADB);
    let Some(cluster) = Cluster::start_replacing(replace, ONE_OF_EACH, &[], &[]).await else {
        return;
    };
    check_everything(&cluster.addresses()).await;
    cluster.run(&["reindex"]).await;

    // The node then answers like one that is cut off from its cluster.
    let client = Client::new(&cluster.addresses()).await;
    let chat = client.create_chat().await;
    client.read_when_stored(&chat).await;
    let admin = MySqlConnection::connect(&server.address(MARIADB)).await;
    let mut admin = admin.expect("the node accepts connections");
    let rejects = admin.execute("SET GLOBAL wsrep_reject_queries = ALL").await;
    rejects.expect("the node is one of Galera");
    client.get(&chat).await.expect(503);
    let accepts = admin
        .execute("SET GLOBAL wsrep_reject_queries = NONE")
        .await;
    accepts.expect("SET is not rejected");
    client.read(&chat).await.expect(200);
    cluster.run(&["audit"]).await;
    cluster.stop().await;
}

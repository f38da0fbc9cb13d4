//! Servers that can replace those of the other tests: OpenSearch, Galera and Vitess.

use crate::cluster::{TWO_OF_EACH, kill_processes_of};
use crate::flow::check_everything;
use crate::recovery::ONE_OF_EACH;
use sqlx::{Connection, Executor, MySqlConnection};
use testkit::client::Client;
use testkit::cluster::{Cluster, Servers, Size};
use testkit::private_server::PrivateServer;
use testkit::servers::{ELASTICSEARCH, MARIADB, MYSQL};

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

pub(crate) async fn check_vitess() {
    let Some((_server, cluster)) = start_on_vitess(ONE_OF_EACH).await else {
        return;
    };
    check_everything(&cluster.addresses()).await;
    cluster.run(&["reindex"]).await;
    cluster.run(&["audit"]).await;
    cluster.stop().await;
}

pub(crate) async fn kill_processes_on_vitess() {
    if let Some((_server, cluster)) = start_on_vitess(TWO_OF_EACH).await {
        kill_processes_of(cluster, 4_000, 15).await;
    }
}

async fn start_on_vitess(size: Size) -> Option<(PrivateServer, Cluster)> {
    let server = PrivateServer::start_service("vitess", MYSQL, &[]).await?;
    let replace = |servers: &mut Servers| servers.database = server.address(MYSQL);
    let blocks = [("CHAT_NUMBER_BLOCK", "16")];
    let cluster = Cluster::start_replacing(replace, size, &[], &blocks).await?;
    Some((server, cluster))
}

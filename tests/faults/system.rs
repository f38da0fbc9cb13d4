//! The system of a round: replicated servers, the programs, and the network between them.

use crate::network::Network;
use crate::probe::Probe;
use crate::redis::Redis;
use crate::schedule::Setup;
use crate::settings::Settings;
use std::path::Path;
use testkit::client::Client;
use testkit::cluster::{Cluster, Servers, Size};
use testkit::private_server::PrivateServer;
use testkit::replicated::mysql::ReplicatedMysql;
use testkit::replicated::rabbitmq::RabbitCluster;
use testkit::servers::ELASTICSEARCH;

const TWO_OF_EACH: Size = Size {
    apis: 2,
    workers: 2,
};

pub(crate) struct System {
    pub(crate) cluster: Cluster,
    pub(crate) client: Client,
    pub(crate) probe: Probe,
    pub(crate) network: Network,
    pub(crate) mysql: ReplicatedMysql,
    pub(crate) rabbitmq: RabbitCluster,
    pub(crate) redis: Redis,
    _search: PrivateServer,
    pub(crate) setup: Setup,
    pub(crate) has_journal: bool,
}

impl System {
    /// `dir` gets a link to the log of each node.
    pub(crate) async fn start(setup: Setup, settings: &Settings, dir: &Path) -> Self {
        Network::start_loopback();
        let (mysql, rabbitmq, redis, search) = tokio::join!(
            ReplicatedMysql::start(setup.replication),
            RabbitCluster::start(),
            Redis::start(setup),
            PrivateServer::start_with(ELASTICSEARCH, &["-Xms1g", "-Xmx1g"]),
        );
        let (Some(mysql), Some(rabbitmq), Some(redis), Some(search)) =
            (mysql, rabbitmq, redis, search)
        else {
            panic!("the servers cannot be started here");
        };
        let servers = [
            ("mysql", &mysql.nodes[..]),
            ("rabbitmq", &rabbitmq.nodes[..]),
            ("redis", redis.nodes()),
            ("sentinel", redis.sentinels()),
        ];
        for (name, nodes) in servers {
            link_logs(name, nodes, dir);
        }
        let network = Network::of(servers.iter().flat_map(|(_, nodes)| *nodes));
        let primary = &mysql.nodes[mysql.primary()];
        network.route_database(Some(primary));
        let servers = Servers {
            database: Network::database_url(primary),
            redis: redis.url(),
            rabbitmq: rabbitmq.url(),
            management: rabbitmq.management_url(),
            elasticsearch: search.address(ELASTICSEARCH),
            s3: None,
        };
        let shared = [
            ("CHAT_JOURNAL", settings.journal()),
            ("CHAT_LOG", "info,chat::access=off"),
        ];
        let cluster = Cluster::start_on(servers, TWO_OF_EACH, &shared, &[]).await;
        let client = Client::new(&cluster.addresses()).await;
        let client = client.checking_only_errors();
        let probe = Probe::new(&client, &cluster.addresses()).await;
        // No fault may take the schema or the applications of the probe.
        mysql.wait_for_replica().await;
        Self {
            cluster,
            client,
            probe,
            network,
            mysql,
            rabbitmq,
            redis,
            _search: search,
            setup,
            has_journal: settings.has_journal,
        }
    }
}

fn link_logs(name: &str, nodes: &[PrivateServer], dir: &Path) {
    for (index, node) in nodes.iter().enumerate() {
        let link = dir.join(format!("{name}-{index}.log"));
        let linked = std::os::unix::fs::symlink(node.dir().join("log"), link);
        linked.expect("the directory of the round can be written");
    }
}

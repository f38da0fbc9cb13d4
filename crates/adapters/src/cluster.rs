//! Opens the ports on the servers of a cluster: MySQL or MariaDB, Redis, RabbitMQ and
//! Elasticsearch.
//!
//! Opening does not wait for any server, so programs and servers may start in any order.
//! `health_of_api` and `health_of_worker` report which servers respond. The database is asked for
//! the id of the system in the background, and the other servers are used only once it is known.

use crate::elasticsearch::ElasticIndex;
use crate::identity::Identity;
use crate::memory::limiter::MemoryLimiter;
use crate::rabbitmq::{RabbitQueue, RabbitSettings};
use crate::redis::{CachedApplications, RedisLimiter, RedisNumbers, RedisServer};
use crate::s3::Bucket;
use crate::sql::{MysqlSettings, SqlNumbers, SqlStore, open_mysql};
use model::SystemId;
use model::endpoint::{Numbering, Servers};
use model::error::Result;
use ports::health::{Health, Probe, Required};
use ports::{
    ApplicationRecords, FileStore, JournalPorts, Limiter, Numbers, Ports, Publisher, Search,
    WorkerPorts,
};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

/// The time after which the publish of a request has certainly ended, counted from when the request
/// took its number. Longer than RabbitMQ's deadline for a publish, which includes the wait for a
/// slot.
const MAX_PUBLISH_DURATION: Duration = Duration::from_secs(7);
/// How often the id of the system is read until it is known, and afterwards.
const FIRST_ID_INTERVAL: Duration = Duration::from_millis(250);
const ID_INTERVAL: Duration = Duration::from_secs(2);

/// The settings of a process, apart from the addresses of the servers.
#[derive(Clone, Copy, Debug)]
pub struct ClusterSettings {
    /// Numbers reserved at a time; the same in all processes.
    pub number_block: u32,
    /// How many processes share the rate limits.
    pub replicas: u32,
    /// Whether this process declares missing exchanges and queues.
    pub declares: bool,
}

/// One process's connections to all servers. Cheap to clone.
#[derive(Clone)]
pub struct Cluster {
    pub ports: Ports,
    pub worker_ports: WorkerPorts,
    pub limiter: Arc<dyn Limiter>,
    pub store: SqlStore,
    pub queue: RabbitQueue,
    pub index: ElasticIndex,
    redis: Option<RedisServer>,
    _reads_system_id: Arc<AbortOnDropHandle<()>>,
}

/// Must be called inside a tokio runtime. Fails only if an address or a setting is not valid.
pub fn open_cluster(servers: &Servers, settings: ClusterSettings) -> Result<Cluster> {
    let store = open_mysql(&mysql_settings(servers))?;
    let identity = store.identity().clone();
    let queue = RabbitQueue::open(RabbitSettings {
        endpoint: servers.rabbitmq.clone(),
        identity: identity.clone(),
        management: servers.rabbitmq_management.clone(),
        declares: settings.declares,
        max_queue_bytes: RabbitSettings::MAX_QUEUE_BYTES,
        journal: servers.journal,
        partitions: servers.partitions,
    })?;
    let journal = queue.journal();
    let store = match &journal {
        Some(journal) => store.with_journal(journal.clone()),
        None => store,
    };
    let index = ElasticIndex::open(&servers.elasticsearch, &servers.key_prefix)?
        .with_layout(servers.index_layout)
        .of_system(identity.clone());
    let redis = servers
        .redis
        .as_ref()
        .map(|endpoint| RedisServer::open(endpoint, &servers.key_prefix))
        .transpose()?
        .map(|redis| redis.of_system(identity.clone()));
    let store_port = Arc::new(store.clone());
    let numbers: Arc<dyn Numbers> = match (servers.numbering, &redis) {
        (Numbering::Redis, Some(redis)) => Arc::new(RedisNumbers::new(
            redis.clone(),
            store_port.clone(),
            settings.number_block,
            MAX_PUBLISH_DURATION,
        )),
        _ => Arc::new(SqlNumbers::new(store.clone())),
    };
    let (records, limiter): (Arc<dyn ApplicationRecords>, Arc<dyn Limiter>) = match &redis {
        Some(redis) => (
            Arc::new(CachedApplications::new(redis.clone(), store_port.clone())),
            Arc::new(RedisLimiter::new(redis.clone(), settings.replicas)),
        ),
        None => (store_port.clone(), Arc::new(MemoryLimiter::default())),
    };
    let queue_port = Arc::new(queue.clone());
    let search = Arc::new(index.clone());
    let journal = journal.map(|journal| JournalPorts {
        journal,
        commits: store_port.clone(),
        application_records: records.clone(),
    });
    let bucket = servers
        .s3
        .as_ref()
        .map(|endpoint| Bucket::open(endpoint, identity.clone()))
        .transpose()?;
    let files = bucket.map(|bucket| Arc::new(bucket) as Arc<dyn FileStore>);
    let ports = Ports {
        store: store_port.clone(),
        application_records: records,
        numbers: numbers.clone(),
        publisher: queue_port.clone(),
        search: search.clone(),
        files: files.clone(),
        notifier: queue_port.clone(),
    };
    let worker_ports = WorkerPorts {
        store: store_port.clone(),
        writer: store_port.clone(),
        numbers,
        publisher: queue_port.clone(),
        subscriber: queue_port.clone(),
        journal,
        search,
        files,
        notifier: queue_port,
    };
    let reading = tokio::spawn(read_system_id(store.clone()));
    Ok(Cluster {
        ports,
        worker_ports,
        limiter,
        store,
        queue,
        index,
        redis,
        _reads_system_id: Arc::new(AbortOnDropHandle::new(reading)),
    })
}

/// Reads the id again and again, because a database can be replaced while its connections stay
/// open. Readiness reports the errors.
async fn read_system_id(store: SqlStore) {
    let mut has_warned = false;
    loop {
        let read = store.system_id().await;
        let is_known = store.identity().get().is_ok();
        if let (Err(error), false, false) = (read, is_known, has_warned) {
            tracing::warn!(%error, "cannot read the id of this system; no other server is used until then");
            has_warned = true;
        }
        let interval = if is_known {
            ID_INTERVAL
        } else {
            FIRST_ID_INTERVAL
        };
        tokio::time::sleep(interval).await;
    }
}

/// The database settings alone, for programs that migrate the schema.
pub fn mysql_settings(servers: &Servers) -> MysqlSettings {
    MysqlSettings {
        endpoint: servers.mysql.clone(),
        ca_file: servers.mysql_ca_file.as_ref().map(PathBuf::from),
        connections: servers.mysql_connections,
        partitions: servers.partitions,
    }
}

impl Cluster {
    /// The API needs MySQL, RabbitMQ and Redis to become ready. Afterwards it stays ready without
    /// them, and only the requests that need a missing server fail with 503. Otherwise the loss of
    /// one server would make every process unready, and a load balancer would also stop the
    /// requests that still work.
    pub fn health_of_api(&self) -> Health {
        self.health(Required::AtStart, Required::Never)
    }

    /// A worker needs MySQL, RabbitMQ and Redis at all times, and Elasticsearch if it indexes.
    pub fn health_of_worker(&self, indexes: bool) -> Health {
        let index = if indexes {
            Required::Always
        } else {
            Required::Never
        };
        self.health(Required::Always, index)
    }

    fn health(&self, servers: Required, elasticsearch: Required) -> Health {
        let (store, queue, index) = (self.store.clone(), self.queue.clone(), self.index.clone());
        let mut probes = vec![
            Probe::new("mysql", servers, move || {
                let store = store.clone();
                async move {
                    store.check_writable().await?;
                    store.schema_ready().await?;
                    store.system_id().await.map(drop)
                }
            }),
            Probe::new("rabbitmq", servers, move || {
                let queue = queue.clone();
                async move { queue.ready().await }
            }),
            Probe::new("elasticsearch", elasticsearch, move || {
                let index = index.clone();
                async move { index.ready().await }
            }),
        ];
        if let Some(redis) = self.redis.clone() {
            probes.push(Probe::new("redis", servers, move || {
                let redis = redis.clone();
                async move { redis.ready().await }
            }));
        }
        Health::new(probes)
    }

    /// Deletes this system's keys in Redis and its search index. Both follow from the database.
    pub async fn discard_derived_data(&self) -> Result<()> {
        self.discard_derived_data_of(self.identity().get()?).await
    }

    /// The same for any system with this prefix.
    pub async fn discard_derived_data_of(&self, system: SystemId) -> Result<()> {
        let identity = Identity::known(system);
        if let Some(redis) = self.redis.clone() {
            redis.of_system(identity.clone()).delete_keys().await?;
        }
        self.index.clone().of_system(identity).delete_all().await
    }

    pub fn identity(&self) -> &Identity {
        self.store.identity()
    }

    /// Waits until `stop` is cancelled. Cancels it if the database is replaced by that of another
    /// system: `Identity::check_unchanged` then returns the error to end with.
    pub async fn stopped(&self, stop: &CancellationToken) {
        stop.run_until_cancelled(self.identity().changed()).await;
        stop.cancel();
    }

    /// Waits until Redis knows which requests with an idempotency key were confirmed, and for
    /// running reservations of numbers. Then closes the database connections. No other work may be
    /// in progress.
    pub async fn close(&self) -> Result<()> {
        let closed = self.worker_ports.numbers.close().await;
        self.store.close().await;
        closed
    }
}

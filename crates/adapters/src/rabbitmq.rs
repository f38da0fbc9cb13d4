//! `Publisher` (in `publish`) and `Subscriber` on RabbitMQ quorum queues, and `Journal` on a
//! stream.
//!
//! Publishing and consuming use separate connections: a broker that is short of memory or disk
//! stops reading from connections that publish, which would also delay acknowledgements. Both
//! connections are opened in the background and reopened after a loss, so servers and programs may
//! start in any order.

mod backlog;
mod connection;
mod consumer;
mod dead_letter_headers;
mod dead_letters;
mod deliveries;
mod fair_rate;
mod journal;
mod management;
mod message;
mod notifications;
mod owner;
mod publish;
mod received;
mod stall_detector;
mod stream_limits;
mod take_over;
mod topology;
mod topology_check;

pub use dead_letters::{DeadLetter, DeadLetterFilter};

use crate::batcher::{BatchPermits, Batcher};
use crate::identity::Identity;
use admission::Pool;
use async_trait::async_trait;
use connection::{Broker, Link};
use deliveries::{Commands, Isolation};
use fair_rate::PublishRate;
use management::Management;
use model::command::{Command, Queue};
use model::endpoint::{Endpoint, JournalLimits};
use model::error::{Error, Result};
use model::{Partitions, PoolKind};
use notifications::Notifications;
use ports::{Backlog, Deliveries, Subscriber};
use publish::{Channels, PublishOutcome, SLOTS, batcher};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::time::timeout;
use tokio_util::sync::{CancellationToken, DropGuard};
use topology::{Limits, TopologyProblem};
use topology_check::TopologyCheck;

/// How long `declare` and `check` wait for a connection.
const CONNECTION_WAIT: Duration = Duration::from_secs(10);

/// How this program uses RabbitMQ.
#[derive(Clone, Debug)]
pub struct RabbitSettings {
    /// `amqps://user:password@host:port/vhost`, or with several hosts, separated by commas.
    pub endpoint: Endpoint,
    /// The system that this program belongs to. It connects once the id is known, and uses only a
    /// virtual host of this system.
    pub identity: Identity,
    /// `https://user:password@host:port` of the management API. Without it the program cannot find
    /// out whether the queues are replicated, nor change the limits of the journal.
    pub management: Option<Endpoint>,
    /// Whether this program declares missing exchanges and queues. Workers do, the API does not.
    pub declares: bool,
    /// The size at which a queue rejects further messages, in bytes. Existing queues keep the value
    /// they were declared with, and declaring them with another value fails.
    pub max_queue_bytes: u64,
    /// `None` if the journal is off.
    pub journal: Option<JournalLimits>,
    pub partitions: Partitions,
}

impl RabbitSettings {
    pub const MAX_QUEUE_BYTES: u64 = 8 << 30;
}

/// The queue of a cluster. Clones share everything.
#[derive(Clone)]
pub struct RabbitQueue {
    inner: Arc<Inner>,
}

struct Inner {
    broker: Broker,
    publishing: Link,
    channels: Arc<Channels>,
    /// By the name of the queue. Commands that wait at the same time are published as one message.
    batchers: HashMap<&'static str, Batcher<Vec<u8>, PublishOutcome>>,
    fair_rate: PublishRate,
    slots: Pool,
    /// Made with the first consumer.
    consuming: OnceLock<Link>,
    topology: TopologyCheck,
    management: Option<Management>,
    notifications: Notifications,
    /// Shared by the consumers of all partitions.
    isolation: Arc<Isolation>,
    stop: CancellationToken,
    _stops_when_dropped: DropGuard,
}

impl RabbitQueue {
    /// Starts to connect in the background and returns at once. Must be called inside a tokio
    /// runtime. Fails only for settings that cannot work. The connections are closed when the last
    /// clone, consumer and delivery are dropped.
    pub fn open(settings: RabbitSettings) -> Result<Self> {
        let broker = Broker::new(&settings.endpoint, settings.identity)?;
        let management = settings.management.as_ref();
        let management = management.map(|endpoint| Management::new(endpoint, broker.vhost()));
        let stop = CancellationToken::new();
        let management = management.transpose()?;
        let publishing = Link::supervise(broker.clone(), "chatsystem publishing", stop.clone());
        let topology = TopologyCheck::start(
            publishing.clone(),
            settings.declares,
            Limits {
                max_queue_bytes: settings.max_queue_bytes,
                journal: settings.journal,
                partitions: settings.partitions,
            },
            stop.clone(),
        );
        let channels = Arc::new(Channels::new(publishing.clone(), topology.clone()));
        let queues = topology::queues(settings.partitions).into_iter();
        let permits = BatchPermits::default();
        let batchers =
            queues.map(|queue| (queue, batcher(queue, channels.clone(), permits.clone())));
        let inner = Inner {
            broker,
            batchers: batchers.collect(),
            fair_rate: PublishRate::default(),
            slots: Pool::new(PoolKind::Commands, SLOTS),
            channels,
            publishing,
            consuming: OnceLock::new(),
            topology,
            management,
            notifications: Notifications::default(),
            isolation: Arc::default(),
            _stops_when_dropped: stop.clone().drop_guard(),
            stop,
        };
        Ok(Self {
            inner: Arc::new(inner),
        })
    }

    /// Declares missing exchanges and queues, now and whenever one is found missing later. Safe to
    /// repeat. The error names an exchange or queue that exists with other arguments.
    pub async fn declare(&self) -> Result<()> {
        let connection = self.connection().await?;
        let declared = self.inner.topology.declare(&connection).await;
        declared.map_err(|problem| self.inner.not_set_up(&problem))
    }

    /// Looks whether all exchanges and queues are there; the error names what is not. If this
    /// program declares them, it then does so in the background.
    pub async fn check(&self) -> Result<()> {
        let connection = self.connection().await?;
        let checked = self.inner.topology.check(&connection).await;
        checked.map_err(|problem| self.inner.not_set_up(&problem))
    }

    /// How many more members the cluster could give each queue and stream. Empty without a
    /// management API.
    pub async fn missing_members(&self) -> Result<BTreeMap<String, usize>> {
        match &self.inner.management {
            Some(management) => management.missing_members().await,
            None => Ok(BTreeMap::new()),
        }
    }

    async fn connection(&self) -> Result<Arc<lapin::Connection>> {
        self.connection_of(self.inner.publishing.clone()).await
    }

    async fn connection_of(&self, mut link: Link) -> Result<Arc<lapin::Connection>> {
        if let Ok(connection) = timeout(CONNECTION_WAIT, link.wait_for_connection()).await {
            return Ok(connection);
        }
        let why = match link.connection() {
            Ok(_) => "the connection was lost".to_owned(),
            Err(why) => why.to_string(),
        };
        Err(self.inner.unavailable(why))
    }
}

impl Inner {
    fn partitions(&self) -> Partitions {
        self.topology.limits.partitions
    }

    fn consuming(&self) -> Link {
        let link = self.consuming.get_or_init(|| {
            Link::supervise(
                self.broker.clone(),
                "chatsystem consuming",
                self.stop.clone(),
            )
        });
        link.clone()
    }

    fn unavailable(&self, why: String) -> Error {
        let address = &self.broker.address;
        Error::unavailable(
            "queue",
            format!(
                "RabbitMQ at {address}: {why}; check that it runs there and that CHAT_RABBITMQ_URL is right"
            ),
        )
    }

    fn not_set_up(&self, problem: &TopologyProblem) -> Error {
        let address = &self.broker.address;
        Error::unavailable(
            "queue",
            format!("RabbitMQ at {address} is not set up: {}", problem.text()),
        )
    }
}

#[async_trait]
impl Subscriber for RabbitQueue {
    fn partitions(&self) -> Partitions {
        self.inner.partitions()
    }

    fn consume(&self, queue: Queue, partition: u32) -> Box<dyn Deliveries> {
        Box::new(Commands::consume(&self.inner, queue, partition))
    }

    async fn backlog(&self) -> Result<Backlog> {
        self.read_backlog().await
    }

    async fn dead_commands(&self) -> Result<Vec<(String, Command)>> {
        let letters = self.dead_letters(usize::MAX).await?.into_iter();
        Ok(letters
            .filter_map(|letter| Some((letter.id, letter.envelope.ok()?.command)))
            .collect())
    }

    async fn drop_dead_commands(&self, ids: BTreeSet<String>) -> Result<()> {
        self.drop_dead_letters(&DeadLetterFilter::Ids(ids))
            .await
            .map(drop)
    }
}

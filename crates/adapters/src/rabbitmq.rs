//! `Publisher` (in `publish`) and `Subscriber` on RabbitMQ quorum queues, and `Journal` on a
//! stream.
//!
//! Publishing and consuming use separate connections: a broker that is short of memory or disk
//! stops reading from connections that publish, which would also delay acknowledgements. Both
//! connections are opened in the background and reopened after a loss, so servers and programs may
//! start in any order.

mod connection;
mod consumer;
mod dead_letter_headers;
mod dead_letters;
mod deliveries;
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
pub use management::Depth;

use crate::batcher::Batcher;
use crate::identity::Identity;
use admission::Pool;
use async_trait::async_trait;
use connection::{Broker, Link};
use deliveries::Commands;
use management::Management;
use model::command::Queue;
use model::endpoint::{Endpoint, JournalLimits};
use model::error::{Error, Result};
use model::{Millis, PoolKind, clock};
use notifications::Notifications;
use ports::{Deliveries, Subscriber};
use publish::{Channels, PublishOutcome, SLOTS, batcher};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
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
    /// out whether the queues are idle, and numbers that were never stored stay unexplained.
    pub management: Option<Endpoint>,
    /// Whether this program declares missing exchanges and queues. Workers do, the API does not.
    pub declares: bool,
    /// The size at which a queue rejects further messages, in bytes. Existing queues keep the value
    /// they were declared with, and declaring them with another value fails.
    pub max_queue_bytes: u64,
    /// `None` if the journal is off.
    pub journal: Option<JournalLimits>,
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
    /// By `Queue`, in the order of `Queue::ALL`. Commands that wait at the same time are published
    /// as one message.
    batchers: [Batcher<Vec<u8>, PublishOutcome>; Queue::ALL.len()],
    slots: Pool,
    /// Made with the first consumer.
    consuming: OnceLock<Link>,
    topology: TopologyCheck,
    management: Option<Management>,
    notifications: Notifications,
    /// The latest time at which all queues are known to have been idle.
    last_idle: AtomicI64,
    warned: AtomicBool,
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
            },
            stop.clone(),
        );
        let channels = Arc::new(Channels::new(publishing.clone(), topology.clone()));
        let inner = Inner {
            broker,
            batchers: Queue::ALL.map(|queue| batcher(queue, channels.clone())),
            slots: Pool::new(PoolKind::Commands, SLOTS),
            channels,
            publishing,
            consuming: OnceLock::new(),
            topology,
            management,
            notifications: Notifications::default(),
            last_idle: AtomicI64::new(i64::MIN),
            warned: AtomicBool::new(false),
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

    /// The number of messages in each queue, some seconds old. `None` without a management API.
    pub async fn depths(&self) -> Result<Option<Vec<Depth>>> {
        match &self.inner.management {
            Some(management) => management.depths().await.map(Some),
            None => Ok(None),
        }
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
    fn consume(&self, queue: Queue) -> Box<dyn Deliveries> {
        Box::new(Commands::consume(&self.inner, queue))
    }

    async fn was_idle_since(&self, moment: Millis) -> Result<bool> {
        let inner = &self.inner;
        let was_idle = || inner.last_idle.load(Ordering::Relaxed) >= moment.get();
        let Some(management) = &inner.management else {
            if !inner.warned.swap(true, Ordering::Relaxed) {
                tracing::warn!(
                    "CHAT_RABBITMQ_MANAGEMENT_URL is not set, so gaps (numbers that were never stored) stay unexplained"
                );
            }
            return Ok(false);
        };
        if was_idle() {
            return Ok(true);
        }
        let now = clock::now();
        if let Some(at) = management::last_idle(&management.depths().await?, now) {
            inner.last_idle.fetch_max(at.get(), Ordering::Relaxed);
        }
        Ok(was_idle())
    }
}

//! Starts all tasks of a worker in one process, and stops them in order.

use crate::alternating::AlternatingDeliveries;
use crate::batch::{BatchLimits, StorePermits};
use crate::consume::consume;
use crate::journal::check_journal;
use crate::supervise::supervise;
use crate::upkeep;
use model::command::Queue;
use model::error::Error;
use model::{Lifetimes, Partitions, clock};
use ops::gaps;
use ports::WorkerPorts;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// Commands that arrive during one commit are stored together in the next.
const STORE_BATCH: BatchLimits = BatchLimits {
    size: 500,
    bytes: 128 << 10,
    linger: Duration::from_millis(3),
    pause: Duration::ZERO,
    max_concurrent: 1,
};
/// Most of the time of a batch is spent waiting for the broker or the database, so others can be
/// processed meanwhile (docs/benchmarks.md).
const REMOTE_STORE_BATCH: BatchLimits = BatchLimits {
    bytes: 4 << 20,
    max_concurrent: 3,
    ..STORE_BATCH
};
/// The pause lets a steady stream of messages share index commits. A new message may wait for
/// one batch of bulk work.
const INDEX_BATCH: BatchLimits = BatchLimits {
    size: 10_000,
    bytes: 1 << 20,
    linger: Duration::ZERO,
    pause: Duration::from_millis(500),
    max_concurrent: 1,
};
/// More bytes than `INDEX_BATCH`, because one request to Elasticsearch can carry more rows.
const REMOTE_INDEX_BATCH: BatchLimits = BatchLimits {
    size: 50,
    bytes: 4 << 20,
    linger: Duration::ZERO,
    pause: Duration::from_millis(100),
    max_concurrent: 1,
};

type Task = JoinHandle<Result<(), Error>>;

/// The tasks of one process's worker.
pub struct WorkerTasks {
    stop_indexing: CancellationToken,
    stop: CancellationToken,
    storing: Vec<Task>,
    background: Vec<Task>,
    indexing: Vec<Task>,
}

/// Starts all tasks of a process that has the store for itself: consuming, folding, purging,
/// indexing and comparing. Before that, it records the numbers that a crash left unused as gaps, so
/// it must be called before the first request is accepted. `take_overflow` says whether the queue
/// for indexing has dropped rows since its last call. Counts are folded and deleted data is purged
/// every `fold_interval`.
pub async fn start(
    ports: &WorkerPorts,
    take_overflow: impl Fn() -> bool + Clone + Send + Sync + 'static,
    fold_interval: Duration,
    lifetimes: Lifetimes,
) -> Result<WorkerTasks, Error> {
    let explained = gaps::explain_all_at_start(&*ports.store, clock::now()).await?;
    if explained > 0 {
        tracing::warn!(
            numbers = explained,
            "the last run did not shut down cleanly; its unused numbers are now gaps"
        );
    }
    let (stop, stop_indexing) = (CancellationToken::new(), CancellationToken::new());
    let storing = [Queue::Chats, Queue::Messages].into_iter();
    let storing = storing.flat_map(|queue| spawn_consumers(ports, queue, STORE_BATCH, &stop));
    let storing = storing.collect();
    let background = vec![
        spawn_task("fold_and_purge", ports, &stop, move |ports, stop| {
            upkeep::fold_and_purge(ports, fold_interval, stop)
        }),
        spawn_task("remove_due_data", ports, &stop, move |ports, stop| {
            upkeep::remove_due_data(ports, fold_interval, stop)
        }),
        spawn_task("explain_gaps", ports, &stop, upkeep::explain_gaps),
        spawn_task("remove_old_changes", ports, &stop, move |ports, stop| {
            upkeep::remove_old_changes(ports, lifetimes.events, stop)
        }),
        spawn_task("expunge", ports, &stop, move |ports, stop| {
            upkeep::expunge(ports, lifetimes.expunge_interval, stop)
        }),
        spawn_task("audit_counts", ports, &stop, upkeep::audit_counts),
        spawn_task("compare_index", ports, &stop, move |ports, stop| {
            upkeep::compare_index(ports, take_overflow.clone(), stop)
        }),
    ];
    // The index has one writer, so both of its queues share batches.
    let queue = Queue::Indexing;
    let indexing = spawn_task(queue.name(), ports, &stop_indexing, move |ports, stop| {
        let [regular, bulk] =
            [queue, Queue::BulkIndexing].map(|one| ports.subscriber.consume(one, 0));
        let both = Box::new(AlternatingDeliveries::new(regular, bulk));
        consume(
            ports,
            queue,
            both,
            INDEX_BATCH,
            StorePermits::new(INDEX_BATCH),
            stop,
        )
    });
    Ok(WorkerTasks {
        stop_indexing,
        stop,
        storing,
        background,
        indexing: vec![indexing],
    })
}

/// Starts consuming `queues` from a broker. Any number of processes can do the same concurrently.
/// Those that consume messages also check the journal.
pub fn start_consumers(ports: &WorkerPorts, queues: &[Queue]) -> WorkerTasks {
    let (stop, stop_indexing) = (CancellationToken::new(), CancellationToken::new());
    let storing = queues.iter().filter(|queue| !queue.is_for_index());
    let storing =
        storing.flat_map(|queue| spawn_consumers(ports, *queue, REMOTE_STORE_BATCH, &stop));
    let storing = storing.collect();
    let indexing = queues.iter().filter(|queue| queue.is_for_index());
    let indexing = indexing
        .flat_map(|queue| spawn_consumers(ports, *queue, REMOTE_INDEX_BATCH, &stop_indexing));
    let indexing = indexing.collect();
    let journal = ports.journal.clone();
    let checking = journal
        .filter(|_| queues.contains(&Queue::Messages))
        .map(|journal| {
            spawn_task("check_journal", ports, &stop, move |ports, stop| {
                check_journal(ports, journal.clone(), stop)
            })
        });
    WorkerTasks {
        stop_indexing,
        stop,
        storing,
        background: checking.into_iter().collect(),
        indexing,
    }
}

/// One for each partition of the queue, so that a batch has applications of only one.
fn spawn_consumers(
    ports: &WorkerPorts,
    queue: Queue,
    limits: BatchLimits,
    stop: &CancellationToken,
) -> Vec<Task> {
    let partitions = match queue {
        Queue::Messages => ports.subscriber.partitions(),
        _ => Partitions::ONE,
    };
    let permits = StorePermits::new(limits);
    let spawn = |partition| {
        let permits = permits.clone();
        spawn_task(queue.name(), ports, stop, move |ports, stop| {
            let deliveries = ports.subscriber.consume(queue, partition);
            consume(ports, queue, deliveries, limits, permits.clone(), stop)
        })
    };
    partitions.all().map(spawn).collect()
}

fn spawn_task<F>(
    name: &'static str,
    ports: &WorkerPorts,
    stop: &CancellationToken,
    task: impl Fn(WorkerPorts, CancellationToken) -> F + Send + Sync + 'static,
) -> Task
where
    F: Future<Output = ()> + Send + 'static,
{
    let (ports, stop) = (ports.clone(), stop.clone());
    tokio::spawn(async move {
        let start = || task(ports.clone(), stop.clone());
        supervise(name, stop.clone(), start).await
    })
}

impl WorkerTasks {
    /// Finishes everything already delivered, then stops. Indexing stops last, because storing rows
    /// creates commands to index them. Requests must have ended before.
    pub async fn stop(self) -> Result<(), Error> {
        self.stop.cancel();
        let mut result = Ok(());
        for task in self.storing.into_iter().chain(self.background) {
            result = result.and(join(task).await);
        }
        self.stop_indexing.cancel();
        for task in self.indexing {
            result = result.and(join(task).await);
        }
        result
    }
}

async fn join(task: Task) -> Result<(), Error> {
    task.await.map_err(Error::internal)?
}

//! Collects deliveries into batches: those that are waiting, and those that are expected soon.

use futures::FutureExt;
use ports::{Deliveries, Delivery};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchLimits {
    /// Maximum number of deliveries in one batch.
    pub size: usize,
    /// A batch ends with the delivery that reaches this sum of `Command::bytes`.
    pub bytes: usize,
    /// How long a batch waits at most for further deliveries that are expected soon. Zero: it takes
    /// only what is there.
    pub linger: Duration,
    /// Pause after a batch, so that more deliveries of a steady stream share a commit.
    pub pause: Duration,
    /// Maximum number of batches processed concurrently, at least one. While one batch is being
    /// committed, others can be read, planned and published for indexing. Only a full batch starts
    /// before the previous one is committed.
    pub max_concurrent: usize,
}

/// Lets `BatchLimits::max_concurrent` batches of all partitions of a queue be stored at the same
/// time, first come, first served. The others grow meanwhile. Clones share the permits.
#[derive(Clone)]
#[expect(
    clippy::disallowed_types,
    reason = "only partitions share it, and each waits with one batch"
)]
pub struct StorePermits(Arc<tokio::sync::Semaphore>);

impl StorePermits {
    #[expect(clippy::disallowed_types, reason = "see the type")]
    pub fn new(limits: BatchLimits) -> Self {
        Self(Arc::new(tokio::sync::Semaphore::new(limits.max_concurrent)))
    }

    /// The permit ends when it is dropped, or after `MAX_PERMIT_TIME`.
    pub async fn acquire(&self) -> StorePermit {
        let permit = self.0.clone().acquire_owned().await;
        let holding = tokio::spawn(async move {
            tokio::time::sleep(MAX_PERMIT_TIME).await;
            drop(permit);
        });
        StorePermit {
            _holding: AbortOnDropHandle::new(holding),
        }
    }
}

pub struct StorePermit {
    _holding: AbortOnDropHandle<()>,
}

/// So that partitions which wait for a lock or for their shard do not stop the others.
const MAX_PERMIT_TIME: Duration = Duration::from_secs(2);

#[derive(Default)]
pub struct Batch {
    pub deliveries: Vec<Delivery>,
    bytes: usize,
}

impl Batch {
    fn len(&self) -> usize {
        self.deliveries.len()
    }

    fn is_full(&self, limits: BatchLimits) -> bool {
        self.len() >= limits.size || self.bytes >= limits.bytes
    }

    fn push(&mut self, delivery: Delivery) {
        self.bytes += bytes(&delivery);
        self.deliveries.push(delivery);
    }
}

pub(crate) fn bytes(delivery: &Delivery) -> usize {
    let envelope = delivery.envelope.as_ref();
    envelope.map_or(0, |envelope| envelope.command.bytes())
}

/// Size and duration of a processed batch. The clients whose commands it contained have just been
/// answered and will probably send again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BatchStats {
    pub size: usize,
    pub duration: Duration,
}

/// Fills `batch`, which stays empty only if the deliveries have ended. If the future is dropped,
/// `batch` keeps what it already contains.
///
/// Clients would otherwise split into two groups that take turns forever, in batches of half the
/// size: one group waits while the other is answered. So this function waits until the batch is as
/// large as the waiting deliveries and the previous batch together, but for at most a quarter of
/// the time that the previous batch took. A single client never waits.
pub async fn collect(
    deliveries: &mut dyn Deliveries,
    limits: BatchLimits,
    previous: BatchStats,
    batch: &mut Batch,
) {
    take_waiting(deliveries, limits, batch);
    let expected = batch.len() + previous.size;
    if batch.deliveries.is_empty() {
        match deliveries.next().await {
            Some(first) => batch.push(first),
            None => return,
        }
    }
    let deadline = Instant::now() + (previous.duration / 4).min(limits.linger);
    loop {
        take_waiting(deliveries, limits, batch);
        if batch.len() >= expected || batch.is_full(limits) {
            return;
        }
        match tokio::time::timeout_at(deadline, deliveries.next()).await {
            Ok(Some(delivery)) => batch.push(delivery),
            Ok(None) | Err(_) => return,
        }
    }
}

/// Fills `batch` completely, or until the deliveries have ended. Used while other batches are being
/// processed. If the future is dropped, `batch` keeps what it already contains.
pub async fn collect_full(deliveries: &mut dyn Deliveries, limits: BatchLimits, batch: &mut Batch) {
    while !batch.is_full(limits) {
        match deliveries.next().await {
            Some(delivery) => batch.push(delivery),
            None => return,
        }
    }
}

/// Adds the deliveries that are there.
pub fn take_waiting(deliveries: &mut dyn Deliveries, limits: BatchLimits, batch: &mut Batch) {
    while !batch.is_full(limits) {
        match deliveries.next().now_or_never().flatten() {
            Some(delivery) => batch.push(delivery),
            None => return,
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use async_trait::async_trait;
    use model::Millis;
    use model::command::DeadLetterReason;
    use model::command::{Command, Envelope, IndexRows, Origin, VERSION};
    use model::error::{Error, Result};
    use ports::Settle;
    use tokio::sync::mpsc;

    const LIMITS: BatchLimits = BatchLimits {
        size: 10,
        bytes: 1_000,
        linger: Duration::from_secs(60),
        pause: Duration::ZERO,
        max_concurrent: 1,
    };

    struct NoSettlement;

    #[async_trait]
    impl Settle for NoSettlement {
        async fn ack(self: Box<Self>) {}
        async fn nack(self: Box<Self>, _why: Error) {}
        async fn dead_letter(
            self: Box<Self>,
            _reason: DeadLetterReason,
            _detail: String,
        ) -> Result<()> {
            Ok(())
        }
        fn abandoned(self: Box<Self>) {}
    }

    struct Channel(mpsc::UnboundedReceiver<Delivery>);

    #[async_trait]
    impl Deliveries for Channel {
        async fn next(&mut self) -> Option<Delivery> {
            self.0.recv().await
        }
        async fn cancel(&mut self) {
            self.0.close();
        }
    }

    /// A queue that ends after deliveries of these sizes.
    pub(crate) fn waiting(sizes: &[usize]) -> Box<dyn Deliveries> {
        let (sender, receiver) = mpsc::unbounded_channel();
        assert!(
            sizes
                .iter()
                .all(|size| sender.send(delivery(*size)).is_ok())
        );
        Box::new(Channel(receiver))
    }

    fn delivery(bytes: usize) -> Delivery {
        let command = IndexRows {
            rows: Vec::new(),
            bytes,
            is_bulk: false,
            accepted_at: Millis::new(0),
        };
        let envelope = Envelope {
            version: VERSION,
            command: Command::IndexRows(command),
            origin: Origin::default(),
        };
        Delivery::new(Ok(envelope), 0, Box::new(NoSettlement))
    }

    /// The size of a batch if `waiting` deliveries are there at the start and `later` more arrive
    /// while it is collected.
    async fn collected(waiting: usize, later: usize, previous: BatchStats) -> usize {
        let (sender, receiver) = mpsc::unbounded_channel();
        let send = |sender: &mpsc::UnboundedSender<Delivery>| sender.send(delivery(10)).is_ok();
        for _ in 0..waiting {
            send(&sender);
        }
        let later_sender = sender.clone();
        tokio::spawn(async move {
            for _ in 0..later {
                tokio::task::yield_now().await;
                send(&later_sender);
            }
        });
        let mut batch = Batch::default();
        collect(&mut Channel(receiver), LIMITS, previous, &mut batch).await;
        batch.len()
    }

    fn previous(size: usize) -> BatchStats {
        BatchStats {
            size,
            duration: Duration::from_secs(60),
        }
    }

    #[tokio::test]
    async fn a_batch_waits_for_the_clients_of_the_previous_batch() {
        assert_eq!(collected(3, 2, previous(2)).await, 5);
        assert_eq!(
            collected(0, 4, previous(2)).await,
            2,
            "no delivery waited at the start"
        );
        assert_eq!(collected(3, 20, previous(20)).await, LIMITS.size);
    }

    #[tokio::test]
    async fn a_batch_ends_with_the_delivery_that_reaches_its_bytes() {
        let (sender, receiver) = mpsc::unbounded_channel();
        for _ in 0..5 {
            assert!(sender.send(delivery(10)).is_ok());
        }
        let limits = BatchLimits {
            bytes: 25,
            ..LIMITS
        };
        let mut batch = Batch::default();
        collect(&mut Channel(receiver), limits, previous(5), &mut batch).await;
        assert_eq!(batch.len(), 3);
    }

    #[tokio::test]
    async fn a_single_client_never_waits() {
        let batch =
            tokio::time::timeout(Duration::from_secs(10), collected(0, 1, previous(1))).await;
        assert_eq!(batch, Ok(1));
    }

    #[tokio::test]
    async fn a_concurrent_batch_is_filled_completely() {
        let (sender, receiver) = mpsc::unbounded_channel();
        let mut channel = Channel(receiver);
        let mut batch = Batch::default();
        for _ in 1..LIMITS.size {
            assert!(sender.send(delivery(10)).is_ok());
        }
        let filling = collect_full(&mut channel, LIMITS, &mut batch);
        assert!(filling.now_or_never().is_none(), "one place is left");
        assert!(sender.send(delivery(10)).is_ok());
        collect_full(&mut channel, LIMITS, &mut batch).await;
        assert_eq!(batch.len(), LIMITS.size);
    }

    #[tokio::test]
    async fn a_cancelled_collection_keeps_its_deliveries() {
        let (sender, receiver) = mpsc::unbounded_channel();
        assert!(sender.send(delivery(10)).is_ok());
        let mut channel = Channel(receiver);
        let mut batch = Batch::default();
        let collecting = collect(&mut channel, LIMITS, previous(5), &mut batch);
        let cancelled = tokio::time::timeout(Duration::from_millis(1), collecting).await;
        assert!(cancelled.is_err(), "it waits for four more");
        assert_eq!(batch.len(), 1);
    }

    #[tokio::test]
    async fn an_absent_client_delays_a_batch_by_at_most_a_quarter() {
        let quick = BatchStats {
            size: 5,
            duration: Duration::from_millis(4),
        };
        assert_eq!(collected(2, 0, quick).await, 2);
    }

    #[tokio::test(start_paused = true)]
    async fn a_batch_that_hangs_keeps_its_permit_for_two_seconds() {
        let permits = StorePermits::new(LIMITS);
        let start = tokio::time::Instant::now();
        drop(permits.acquire().await);
        let _hanging = permits.acquire().await;
        assert_eq!(start.elapsed(), Duration::ZERO);
        permits.acquire().await;
        assert_eq!(start.elapsed(), MAX_PERMIT_TIME);
    }
}

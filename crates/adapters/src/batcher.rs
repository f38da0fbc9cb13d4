//! Group commit: requests that arrive while a batch is being processed form the next one. The
//! busier a server is, the more requests share a call, and a request alone never waits for others.

use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::task::yield_now;

/// Batches processed at the same time. A second one starts only if it is full, because two half
/// batches cost more than waiting for one.
const MAX_CONCURRENT: usize = 2;
const MAX_REQUESTS: usize = 128;
/// A larger request is processed alone.
const MAX_BYTES: usize = 64 * 1024;

/// After this time a batch no longer counts for `BatchPermits`, so that one queue that hangs does
/// not delay the others.
const MAX_PERMIT_TIME: Duration = Duration::from_millis(10);

/// Processes requests in batches. Clones share the batches.
pub(crate) struct Batcher<Q, R>(Arc<Shared<Q, R>>);

struct Shared<Q, R> {
    process: Box<dyn Fn(Vec<Q>) -> BoxFuture<'static, Vec<R>> + Send + Sync>,
    queue: Mutex<Queue<Q, R>>,
    permits: Option<BatchPermits>,
}

/// Lets only `MAX_CONCURRENT` batches of several batchers start at a time, so that the others grow
/// meanwhile. Otherwise the same load would be spread over many small batches.
#[derive(Clone)]
#[expect(clippy::disallowed_types, reason = "no callers share this semaphore")]
pub(crate) struct BatchPermits(Arc<tokio::sync::Semaphore>);

impl Default for BatchPermits {
    #[expect(clippy::disallowed_types, reason = "no callers share this semaphore")]
    fn default() -> Self {
        Self(Arc::new(tokio::sync::Semaphore::new(MAX_CONCURRENT)))
    }
}

struct Queue<Q, R> {
    waiting: VecDeque<Waiting<Q, R>>,
    bytes: usize,
    /// The number of running tasks, each of which processes one batch after the other.
    tasks: usize,
}

struct Waiting<Q, R> {
    request: Q,
    bytes: usize,
    reply: oneshot::Sender<R>,
}

impl<Q, R> Clone for Batcher<Q, R> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<Q: Send + 'static, R: Send + 'static> Batcher<Q, R> {
    /// `process` receives one or more requests and returns a result for each, in their order.
    pub(crate) fn new<F>(process: impl Fn(Vec<Q>) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Vec<R>> + Send + 'static,
    {
        Self::with_permits(None, process)
    }

    /// The same for one of several batchers that share a server.
    pub(crate) fn with_permits<F>(
        permits: Option<BatchPermits>,
        process: impl Fn(Vec<Q>) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Vec<R>> + Send + 'static,
    {
        Self(Arc::new(Shared {
            permits,
            process: Box::new(move |requests| process(requests).boxed()),
            queue: Mutex::new(Queue {
                waiting: VecDeque::new(),
                bytes: 0,
                tasks: 0,
            }),
        }))
    }

    /// Adds a request of this size to the next batch and returns its result. A request whose future
    /// is dropped before its batch starts is left out; after that, it is processed all the same.
    /// `None` if `process` panicked.
    pub(crate) async fn submit(&self, request: Q, bytes: usize) -> Option<R> {
        let (reply, result) = oneshot::channel();
        if self.0.add(Waiting {
            request,
            bytes,
            reply,
        }) {
            tokio::spawn(run(self.0.clone()));
        }
        result.await.ok()
    }
}

async fn run<Q, R>(shared: Arc<Shared<Q, R>>) {
    loop {
        // Tasks that are ready to run may submit requests too. Otherwise the first one would get a
        // batch of its own.
        yield_now().await;
        let permit = match &shared.permits {
            Some(BatchPermits(permits)) => permits.acquire().await.ok(),
            None => None,
        };
        let Some(batch) = shared.next_batch() else {
            return;
        };
        let (requests, replies): (Vec<Q>, Vec<_>) = batch
            .into_iter()
            .map(|waiting| (waiting.request, waiting.reply))
            .unzip();
        let processing = AssertUnwindSafe(async { (shared.process)(requests).await });
        let mut processing = std::pin::pin!(processing.catch_unwind());
        let results = tokio::select! {
            results = &mut processing => results,
            () = async { tokio::time::sleep(MAX_PERMIT_TIME).await }, if permit.is_some() => {
                drop(permit);
                processing.await
            }
        };
        let results = results.unwrap_or_default();
        for (reply, result) in replies.into_iter().zip(results) {
            // This fails if the caller has stopped waiting.
            let _ = reply.send(result);
        }
    }
}

impl<Q, R> Shared<Q, R> {
    /// Returns whether a further task has to be started.
    fn add(&self, waiting: Waiting<Q, R>) -> bool {
        let mut queue = self.queue.lock();
        queue.bytes += waiting.bytes;
        queue.waiting.push_back(waiting);
        let starts = queue.tasks == 0 || queue.tasks < MAX_CONCURRENT && queue.has_full_batch();
        queue.tasks += usize::from(starts);
        starts
    }

    /// `None` if the task that asks has to end.
    fn next_batch(&self) -> Option<Vec<Waiting<Q, R>>> {
        let mut queue = self.queue.lock();
        let mut batch = Vec::new();
        let mut bytes = 0;
        if queue.tasks == 1 || queue.has_full_batch() {
            while batch.len() < MAX_REQUESTS
                && let Some(next) = queue.waiting.pop_front()
            {
                if next.reply.is_closed() {
                    queue.bytes -= next.bytes;
                } else if !batch.is_empty() && bytes + next.bytes > MAX_BYTES {
                    queue.waiting.push_front(next);
                    break;
                } else {
                    queue.bytes -= next.bytes;
                    bytes += next.bytes;
                    batch.push(next);
                }
            }
        }
        if batch.is_empty() {
            queue.tasks -= 1;
            return None;
        }
        Some(batch)
    }
}

impl<Q, R> Queue<Q, R> {
    fn has_full_batch(&self) -> bool {
        self.waiting.len() >= MAX_REQUESTS || self.bytes >= MAX_BYTES
    }
}

/// The distinct requests in order of arrival, each with its number of occurrences, and for each
/// request the index of its distinct one.
#[cfg(feature = "cluster")]
pub(crate) fn group<Q: Clone + Eq + std::hash::Hash>(
    requests: Vec<Q>,
) -> (Vec<(Q, usize)>, Vec<usize>) {
    let mut distinct = Vec::new();
    let mut index_of = std::collections::HashMap::new();
    let indices = requests
        .into_iter()
        .map(|request| {
            let index = *index_of.entry(request.clone()).or_insert_with(|| {
                distinct.push((request, 0));
                distinct.len() - 1
            });
            distinct[index].1 += 1;
            index
        })
        .collect();
    (distinct, indices)
}

#[cfg(test)]
#[expect(clippy::disallowed_types, reason = "no callers share these semaphores")]
mod tests {
    use super::*;
    use futures::future::join_all;
    use tokio::sync::Semaphore;
    use tokio::time::timeout;

    /// Waits for a permit of `gate`, then returns each request with the size of its batch.
    fn echo(gate: &Arc<Semaphore>) -> Batcher<u32, (u32, usize)> {
        let gate = gate.clone();
        Batcher::new(move |requests: Vec<u32>| {
            let gate = gate.clone();
            async move {
                gate.acquire().await.expect("it is never closed").forget();
                let size = requests.len();
                requests
                    .into_iter()
                    .map(|request| (request, size))
                    .collect()
            }
        })
    }

    /// Waits until all requests so far are part of a batch.
    async fn until_processing(batcher: &Batcher<u32, (u32, usize)>) {
        while !batcher.0.queue.lock().waiting.is_empty() {
            yield_now().await;
        }
    }

    #[tokio::test]
    async fn requests_that_arrive_during_a_batch_form_the_next_one() {
        let gate = Arc::new(Semaphore::new(0));
        let batcher = echo(&gate);
        let mut first = Box::pin(batcher.submit(1, 1));
        assert!(futures::poll!(&mut first).is_pending());
        until_processing(&batcher).await;
        let mut others = Box::pin(join_all((2..=5).map(|n| batcher.submit(n, 1))));
        assert!(futures::poll!(&mut others).is_pending());
        gate.add_permits(2);
        assert_eq!(first.await, Some((1, 1)));
        let others: Vec<_> = others.await.into_iter().flatten().collect();
        assert_eq!(others, [(2, 4), (3, 4), (4, 4), (5, 4)]);
    }

    /// A thread of this runtime polls a task that was just spawned before those that have been
    /// ready for longer.
    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn the_requests_of_tasks_that_are_ready_share_a_batch() {
        let batcher = echo(&Arc::new(Semaphore::new(3)));
        let submit = move |n| {
            let batcher = batcher.clone();
            async move { batcher.submit(n, 1).await }
        };
        let all = async move { join_all((1..=3).map(|n| tokio::spawn(submit(n)))).await };
        let results = tokio::spawn(all).await.unwrap();
        let results: Vec<_> = results.into_iter().map(Result::unwrap).collect();
        assert_eq!(results, [Some((1, 3)), Some((2, 3)), Some((3, 3))]);
    }

    #[tokio::test]
    async fn a_second_batch_starts_beside_the_first_only_if_it_is_full() {
        let gate = Arc::new(Semaphore::new(0));
        let batcher = echo(&gate);
        let mut first = Box::pin(batcher.submit(0, 1));
        assert!(futures::poll!(&mut first).is_pending());
        until_processing(&batcher).await;
        let running = || batcher.0.queue.lock().tasks;
        let mut others = Box::pin(join_all((1..MAX_REQUESTS).map(|_| batcher.submit(0, 1))));
        assert!(futures::poll!(&mut others).is_pending());
        assert_eq!(running(), 1);
        let mut last = Box::pin(batcher.submit(0, 1));
        assert!(futures::poll!(&mut last).is_pending());
        assert_eq!(running(), 2);
        gate.add_permits(2);
        assert_eq!(last.await, Some((0, MAX_REQUESTS)));
        assert_eq!(first.await, Some((0, 1)));
        others.await;
        let all_end = async {
            while running() > 0 {
                yield_now().await;
            }
        };
        let ended = timeout(Duration::from_secs(10), all_end).await;
        ended.expect("a task without requests ends");
    }

    #[tokio::test(start_paused = true)]
    async fn batchers_take_turns_and_one_that_hangs_loses_its_turn() {
        let (permits, start) = (BatchPermits::default(), tokio::time::Instant::now());
        let submit = |hangs| {
            let batcher =
                Batcher::with_permits(Some(permits.clone()), move |_: Vec<()>| async move {
                    if hangs {
                        std::future::pending::<()>().await;
                    }
                    vec![start.elapsed()]
                });
            tokio::spawn(async move { batcher.submit((), 0).await })
        };
        let _hanging = [true; MAX_CONCURRENT].map(submit);
        tokio::time::sleep(Duration::from_millis(1)).await;
        assert_eq!(submit(false).await.unwrap(), Some(MAX_PERMIT_TIME));
    }

    #[tokio::test]
    async fn a_batch_has_a_maximum_size_and_a_larger_request_is_processed_alone() {
        let gate = Arc::new(Semaphore::new(0));
        let batcher = echo(&gate);
        let sizes = [1, MAX_BYTES / 2, MAX_BYTES / 2, MAX_BYTES * 2, 1];
        let mut all = Box::pin(join_all(sizes.map(|bytes| batcher.submit(0, bytes))));
        assert!(futures::poll!(&mut all).is_pending());
        gate.add_permits(sizes.len());
        let batches: Vec<usize> = all
            .await
            .into_iter()
            .flatten()
            .map(|(_, size)| size)
            .collect();
        assert_eq!(batches, [2, 2, 1, 1, 1]);
    }

    #[tokio::test]
    async fn a_caller_that_gives_up_does_not_affect_others() {
        let gate = Arc::new(Semaphore::new(0));
        let batcher = echo(&gate);
        let mut first = Box::pin(batcher.submit(1, 1));
        assert!(futures::poll!(&mut first).is_pending());
        until_processing(&batcher).await;
        let mut second = Box::pin(batcher.submit(2, 1));
        let mut third = Box::pin(batcher.submit(3, 1));
        assert!(
            futures::poll!(&mut second).is_pending() && futures::poll!(&mut third).is_pending()
        );
        drop(first);
        drop(second);
        gate.add_permits(2);
        assert_eq!(third.await, Some((3, 1)));
    }

    #[tokio::test]
    async fn after_a_panic_the_next_batch_is_processed() {
        let batcher = Batcher::new(|requests: Vec<u32>| async move {
            assert!(!requests.contains(&1), "a bug");
            requests
        });
        assert_eq!(batcher.submit(1, 1).await, None);
        assert_eq!(batcher.submit(2, 1).await, Some(2));
    }

    #[cfg(feature = "cluster")]
    #[test]
    fn equal_requests_are_grouped() {
        let (distinct, indices) = group(vec!['b', 'a', 'b']);
        assert_eq!(distinct, [('b', 2), ('a', 1)]);
        assert_eq!(indices, [0, 1, 0]);
    }
}
